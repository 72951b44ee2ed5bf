/** `quorate history`: shows who changed a key, and when. */
import type { Command } from "commander";
import type { ItemOf, ReplyOf } from "../../../../core/api/v1/reply-types.ts";
import { utf8Encode } from "../../../../core/bytes/utf8.ts";
import { newCommand, onCluster, wholeOf } from "../../client-command.ts";
import { lineOf } from "./past.ts";
import type { Shown } from "../../output/printer.ts";

interface HistoryFlags {
  readonly prefix?: boolean;
  readonly limit?: string;
}

type History = ReplyOf<"GET /v1/history">;

type Change = ItemOf<History["changes"]>;

export function command(): Command {
  const command = newCommand("history", "show who has changed a key, and when", [
    "history app/color",
    "history --prefix app/ --limit 20",
    "get app/color --rev 41           # the value before the change at revision 42",
  ]).withNotes(
    "Shows the latest changes first, back to the last compaction. With authentication, only administrators see tokens and addresses.",
  );
  command.argument("<key>", "key whose changes to show");
  command.option("--prefix", "all keys that start with the key");
  command.option("--limit <N>", "number of changes, up to 1000 (default: 100)");
  return onCluster<HistoryFlags>(command, async ({ cluster, print }, [key], { prefix, limit }) => {
    const query = `${prefix === true ? "prefix" : "key"}=${encodeURIComponent(key!)}`;
    const most = limit === undefined ? "" : `&limit=${wholeOf(limit, "--limit")}`;
    print.show(shown(await cluster.readV1<History>(`/v1/history?${query}${most}`)));
  });
}

function shown(history: History): Shown {
  const rows = history.changes.map((change) => [String(change.revision), timeIn(change), change.type, lineOf(change.key), whoIn(change)]);
  return {
    simple: () => utf8Encode(rows.map((row) => `${row.join(" ")}\n`).join("")),
    json: () => history,
    isEmpty: rows.length === 0,
    table: () => ({ heads: ["REVISION", "TIME", "CHANGE", "KEY", "BY"], rows }),
  };
}

/** Time of a change. etcd stores no timestamps. */
export const timeIn = ({ time }: { readonly time: number }): string => (time === 0 ? "in etcd" : new Date(time).toISOString());

export function whoIn({ by }: Pick<Change, "by">): string {
  if (by === undefined) return "-";
  const { user, token, address, requestId } = by;
  const known = [user, token && `token ${token}`, address && `from ${address}`, requestId && `request ${requestId}`];
  return known.filter(Boolean).join(" ");
}
