/** `quorate undo`: restores keys to an earlier state. */
import { randomUUID } from "node:crypto";
import type { Command } from "commander";
import type { ReplyOf } from "../../../../core/api/v1/reply-types.ts";
import { utf8Encode } from "../../../../core/bytes/utf8.ts";
import { newCommand, onCluster, wholeOf } from "../../client-command.ts";
import { type PastFlags, requestFields, bytesIn, lineOf, warnIfOldest, withPast } from "./past.ts";

interface UndoFlags extends PastFlags {
  readonly yes?: boolean;
  readonly seen?: string;
}

type Undone = ReplyOf<"POST /v1/undo">;

const ACTIONS = {
  write: "write",
  delete: "delete",
  keepNewer: "keep (newer)",
  keepLeased: "keep (belongs to a lease)",
  keepRecipe: "keep (belongs to a lock, a queue or the like)",
} as const;
const CONFIG = "/quorate/config/";

export function command(): Command {
  const command = newCommand("undo", "restore keys to an earlier state", [
    "undo app/ --prefix --since 10m           # dry run",
    "undo app/ --prefix --since 41 --seen 57 --yes",
    "undo app/color --since '2026-01-31 08:00' --yes",
  ]).withNotes(
    "Writes the former values and deletes what did not exist, at one revision unless the values exceed the size limit of a request. Configuration must match its current schema. Keys with a lease stay as they are, and so do those of locks, queues and the like, unless the key begins with /quorate/.",
  );
  withPast(command)
    .option("--yes", "apply the changes (default: dry run)")
    .option("--seen <N>", "fail if a key has changed after revision N");
  return onCluster<UndoFlags>(command, async ({ cluster, print }, [key], flags) => {
    const { yes = false, seen } = flags;
    const revision = seen === undefined ? {} : { revision: wholeOf(seen, "--seen") };
    const done = await cluster.v1<Undone>("POST", "/v1/undo", { ...requestFields(key, flags), ...revision, dryRun: !yes }, randomUUID());
    warnIfOldest(done.since);
    const isConfig = (one: Undone["keys"][number]): boolean => one.action === "keepRecipe" && bytesIn(one.key).startsWith(CONFIG);
    const rows = done.keys.map((one) => [isConfig(one) ? "keep (configuration)" : ACTIONS[one.action], lineOf(one.key)]);
    print.show({
      simple: () => utf8Encode(rows.map((row) => `${row.join(" ")}\n`).join("")),
      json: () => done,
      isEmpty: rows.length === 0,
      table: () => ({ heads: ["ACTION", "KEY"], rows }),
    });
    if (done.keys.some(isConfig))
      console.error(`To bring configuration back: quorate undo ${CONFIG} --prefix --since ${done.since.revision}`);
    const changes = done.keys.filter(({ action }) => action === "write" || action === "delete").length;
    if (done.transactions > 1)
      console.error(`The values are too large for one transaction, so they ${yes ? "were" : "will be"} written in ${done.transactions}.`);
    if (changes === 0) console.error("Nothing to bring back.");
    else if (yes) console.error(`${changes} ${changes === 1 ? "change" : "changes"} at revision ${done.revision}.`);
    else console.error(`Nothing is changed yet. To do this, repeat it with --since ${done.since.revision} --seen ${done.revision} --yes`);
  });
}
