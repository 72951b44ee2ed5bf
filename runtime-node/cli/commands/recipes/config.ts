/** `quorate config`: reads and publishes the values of a configuration. */
import type { Command } from "commander";
import type { Bytes } from "../../../../core/bytes/bytes.ts";
import { utf8Decode } from "../../../../core/bytes/utf8.ts";
import { type ConfigSnapshot, readConfig, subscribeConfig } from "../../../../core/recipes/config/config.ts";
import { parseExactly } from "../../../../core/exact-json.ts";
import { newCommand, onCluster, wholeOf } from "../../client-command.ts";
import { printOutages } from "../../connection/outage-log.ts";
import { CommandError, EXIT } from "../../exit-codes.ts";
import { shutdownSignal } from "./hold-command.ts";
import type { Shown } from "../../output/printer.ts";

/** Description of the argument `<namespace>`. */
const NAMESPACE = "name of the configuration";

export function command(): Command {
  const group = newCommand("config", "read, publish and watch configuration values", [
    "config publish shop color='\"blue\"' limit=10 old=     # one revision; deletes old",
    "config get shop",
    "config get shop --rev 42        # the values at revision 42",
    "config rollback shop 42",
    "config watch shop",
  ]);
  for (const part of [get(), publish(), rollBack(), watch()]) group.addCommand(part);
  return group;
}

function shown({ entries, revision }: ConfigSnapshot): Shown {
  const all = [...entries];
  return {
    simple: () => all.map(([key, { value }]) => `${key}=${value}\n`).join("") as Bytes,
    json: () => ({ revision, values: Object.fromEntries(all.map(([key, { value }]) => [key, utf8Decode(value)])) }),
    table: () => ({
      heads: ["KEY", "VALUE", "REVISION"],
      rows: all.map(([key, one]) => [key, utf8Decode(one.value), String(one.revision)]),
    }),
  };
}

function get(): Command {
  const command = newCommand("get", "print the values of a configuration").argument("<namespace>", NAMESPACE);
  command.option("--rev <N>", "the values at this revision (default: the latest)");
  return onCluster<{ rev?: string }>(command, async ({ cluster, print }, [namespace], { rev }) => {
    print.show(shown(await readConfig(cluster.client(), namespace!, { revision: rev === undefined ? undefined : wholeOf(rev, "--rev") })));
  });
}

/** Sends the values to the v1 API, since the member checks the schema of the namespace. */
function publish(): Command {
  const command = newCommand("publish", "set and delete values in one revision")
    .argument("<namespace>", NAMESPACE)
    .argument("<key=value...>", "values as JSON or plain text (1.10 stays text, because JSON would drop the zero); KEY= deletes the key");
  return onCluster(command, async ({ cluster, print }, [namespace, ...pairs]) => {
    const change = { set: Object.create(null) as Record<string, unknown>, delete: [] as string[] };
    for (const pair of pairs) {
      const at = pair.indexOf("=");
      if (at < 1) throw new CommandError(`invalid argument ${JSON.stringify(pair)}; expected KEY=VALUE`, EXIT.usage);
      const [key, value] = [pair.slice(0, at), pair.slice(at + 1)];
      if (Object.hasOwn(change.set, key) || change.delete.includes(key))
        throw new CommandError(`${key} is given twice: leave one of them out`, EXIT.usage);
      if (value === "") change.delete.push(key);
      else change.set[key] = jsonOr(value);
    }
    const { revision } = await cluster.v1<{ revision: number }>("PATCH", `/v1/config/${encodeURIComponent(namespace!)}`, change);
    print.show({ simple: () => `published at revision ${revision}\n`, json: () => ({ revision }) });
  });
}

function rollBack(): Command {
  const command = newCommand("rollback", "publish the values of an earlier revision again")
    .argument("<namespace>", NAMESPACE)
    .argument("<revision>", "revision whose values to restore");
  return onCluster(command, async ({ cluster, print }, [namespace, to]) => {
    const path = `/v1/config/${encodeURIComponent(namespace!)}/rollback`;
    const { revision } = await cluster.v1<{ revision: number }>("POST", path, { to: wholeOf(to!, "the revision") });
    print.show({ simple: () => `published at revision ${revision}\n`, json: () => ({ revision }) });
  });
}

function watch(): Command {
  return onCluster(
    newCommand("watch", "print the values now and after each change").argument("<namespace>", NAMESPACE),
    async (run, [namespace]) => {
      printOutages();
      for await (const step of subscribeConfig(run.cluster.client(), namespace!, { signal: shutdownSignal() })) {
        run.print.show(shown(step));
        if (run.print.format === "simple") run.print.write("\n");
      }
    },
  );
}

/** Parses JSON. Anything else is text, and so is a number that would change when printed: version 1.10 is not 1.1. */
function jsonOr(text: string): unknown {
  try {
    const value = JSON.parse(text) as unknown;
    return typeof value !== "number" ? parseExactly(text) : String(value) === text ? value : text;
  } catch {
    return text;
  }
}
