/** `quorate compact`: deletes the history before a revision. */
import type { Command } from "commander";
import { newCommand, onCluster } from "../../client-command.ts";
import { CommandError } from "../../../exit-codes.ts";
import type { Cluster, Header } from "../../../connection/cluster.ts";
import { base64Of } from "../../output/printer.ts";
import { noteOmitted } from "../../whole-cluster.ts";

export function command(): Command {
  const command = newCommand("compact", "delete the history before a revision", ["compact 1000", "compact --physical"]);
  command
    .argument("[revision]", "oldest revision to keep (default: the latest, which deletes all history)")
    .option("--physical", "wait until the space has been freed");
  return onCluster<{ readonly physical?: boolean }>(command, async ({ cluster, print }, [given], { physical = false }) => {
    const revision = given ?? (await latestRevision(cluster));
    if (!/^[0-9]+$/.test(revision)) throw new CommandError(`the revision ${JSON.stringify(revision)} is not a whole number`);
    await cluster.call("kv/compaction", { revision, physical });
    print.write(`compacted revision ${BigInt(revision)}\n`);
    await noteOmitted(cluster, "this has compacted");
  });
}

/** Uses a linearizable read, because the status of a stalled member has an old revision. */
async function latestRevision(cluster: Cluster): Promise<string> {
  const read = { key: base64Of("\0"), count_only: true };
  return (await cluster.call<{ readonly header?: Header }>("kv/range", read, { repeatable: true })).header?.revision ?? "0";
}
