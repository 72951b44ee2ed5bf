/** `quorate config`: reads and publishes the values of a configuration. */
import type { Command } from "commander";
import { utf8Decode } from "../../../../core/bytes/utf8.ts";
import { type ConfigSnapshot, readConfig, subscribeConfig } from "../../../../core/recipes/config/config.ts";
import { printedJson, printedLines } from "../../../import/printed-config.ts";
import { newCommand, onCluster, wholeOf } from "../../client-command.ts";
import { printOutages } from "../../../connection/outage-log.ts";
import { publishCommand } from "./config-publish.ts";
import { shutdownSignal } from "./hold-command.ts";
import type { Shown } from "../../output/printer.ts";

/** Description of the argument `<name>`. */
const NAME = "name of the configuration";

export function command(): Command {
  const group = newCommand("config", "read, publish and watch configuration values", [
    "config publish shop color='\"blue\"' limit=10 old=     # one revision; deletes old",
    "config publish shop settings.yaml --dry-run          # prints the difference",
    "config get shop",
    "config get shop --rev 42        # the values at revision 42",
    "config get staging | quorate config publish shop -   # copies the values",
    "config rollback shop 42",
    "config watch shop",
  ]);
  for (const part of [get(), publishCommand(), rollBack(), watch()]) group.addCommand(part);
  return group;
}

function shown({ entries, revision }: ConfigSnapshot): Shown {
  const all = [...entries];
  const values = new Map(all.map(([key, { value }]) => [key, value]));
  return {
    simple: () => printedLines(values),
    json: () => printedJson(values, revision),
    isEmpty: all.length === 0,
    table: () => ({
      heads: ["KEY", "VALUE", "REVISION"],
      rows: all.map(([key, one]) => [key, utf8Decode(one.value), String(one.revision)]),
    }),
  };
}

function get(): Command {
  const command = newCommand("get", "print the values of a configuration").argument("<name>", NAME);
  command.option("--rev <N>", "the values at this revision (default: the latest)");
  return onCluster<{ rev?: string }>(command, async ({ cluster, print }, [name], { rev }) => {
    print.show(shown(await readConfig(cluster.client(), name!, { revision: rev === undefined ? undefined : wholeOf(rev, "--rev") })));
  });
}

function rollBack(): Command {
  const command = newCommand("rollback", "publish the values of an earlier revision again")
    .argument("<name>", NAME)
    .argument("<revision>", "revision whose values to restore");
  return onCluster(command, async ({ cluster, print, hintAtNamespaces }, [name, to]) => {
    hintAtNamespaces();
    const path = `/v1/config/${encodeURIComponent(name!)}/rollback`;
    const { revision } = await cluster.v1<{ revision: number }>("POST", path, { to: wholeOf(to!, "the revision") });
    print.show({ simple: () => `published at revision ${revision}\n`, json: () => ({ revision }) });
  });
}

function watch(): Command {
  return onCluster(newCommand("watch", "print the values now and after each change").argument("<name>", NAME), async (run, [name]) => {
    printOutages();
    for await (const step of subscribeConfig(run.cluster.client(), name!, { signal: shutdownSignal() })) {
      run.print.show(shown(step));
      if (run.print.format === "simple") run.print.write("\n");
    }
  });
}
