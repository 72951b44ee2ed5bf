/** `quorate config`: reads and publishes the values of a configuration. */
import type { Command } from "commander";
import { utf8Decode, utf8Encode } from "../../../../core/bytes/utf8.ts";
import { type ConfigSnapshot, readConfig } from "../../../../core/recipes/config/config.ts";
import { subscribeConfig } from "../../../../core/recipes/config/config-changes.ts";
import { printedJson, printedLines } from "../../../import/printed-config.ts";
import { inOneLine } from "../../../visible-text.ts";
import { newCommand, onCluster, wholeOf } from "../../client-command.ts";
import { printOutages } from "../../../connection/outage-log.ts";
import { historyCommand } from "./config-history.ts";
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
    "config history shop",
    "config rollback shop            # undoes the last publication",
    "config rollback shop 42",
    "config watch shop",
  ]);
  for (const part of [get(), publishCommand(), historyCommand(), rollBack(), watch()]) group.addCommand(part);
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
  const command = newCommand("rollback", "publish the previous values again, or those of an earlier revision")
    .argument("<name>", NAME)
    .argument("[revision]", "revision whose values to restore (default: the one before the last publication)");
  return onCluster(command, async ({ cluster, print, hintAtNamespaces }, [name, to]) => {
    hintAtNamespaces();
    const path = `/v1/config/${encodeURIComponent(name!)}/rollback`;
    const body = { to: to === undefined ? undefined : wholeOf(to, "the revision") };
    const { revision, changed } = await cluster.v1<{ revision: number; changed: string[] }>("POST", path, body);
    const text =
      changed.length === 0
        ? "nothing has changed: the configuration already has these values"
        : `published at revision ${revision}, which changes ${changed.toSorted().join(", ")}`;
    print.show({ simple: () => utf8Encode(`${inOneLine(text)}\n`), json: () => ({ revision, changed }) });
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
