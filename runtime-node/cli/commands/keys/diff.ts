/** `quorate diff`: shows the keys that changed since an earlier state. */
import type { Command } from "commander";
import { structuredPatch } from "diff";
import type { ItemOf, ReplyOf } from "../../../../core/api/v1/reply-types.ts";
import { utf8Encode } from "../../../../core/bytes/utf8.ts";
import { isQuorateError } from "../../../../core/errors.ts";
import { visible } from "../../../visible-text.ts";
import type { Cluster } from "../../../connection/cluster.ts";
import { newCommand, onCluster } from "../../client-command.ts";
import { noteOmitted } from "../../whole-cluster.ts";
import { timeIn, whoIn } from "./history.ts";
import { type PastFlags, type Text, requestFields, lineOf, stateOf, warnIfOldest, withPast } from "./past.ts";

type Diff = ReplyOf<"GET /v1/diff">;

type Changed = ItemOf<Diff["changes"]>;

interface DiffFlags extends PastFlags {
  readonly until?: string;
  readonly keysOnly?: boolean;
}

export function command(): Command {
  const command = newCommand("diff", "show which keys have changed, and who changed them", [
    "diff --since 10m",
    "diff app/ --prefix --since 'yesterday 22:00' --until 8:30",
    "diff app/color --since 41         # since revision 41",
  ]).withNotes("quorate undo restores the previous values.");
  withPast(command).option("--until <STATE>", "the later state, in the same form (default: now)").option("--keys-only", "print no values");
  return onCluster<DiffFlags>(command, async ({ cluster, print }, [key], flags) => {
    const { until, keysOnly } = flags;
    const query = new URLSearchParams({
      ...requestFields(key, flags),
      ...(until === undefined ? {} : { until: stateOf("--until", until) }),
      ...(keysOnly === true ? { keysOnly: "" } : {}),
    });
    const path = `/v1/diff?${query.toString().replaceAll("+", "%20")}`;
    const found = await readDiff(cluster, path, key !== undefined);
    warnIfOldest(found.since);
    const head = (one: Changed): readonly string[] => [one.change, lineOf(one.key), String(one.revision), timeIn(one), whoIn(one)];
    print.show({
      simple: () => utf8Encode(found.changes.map((one) => [head(one).join(" "), ...valuesOf(one), ""].join("\n")).join("")),
      json: () => found,
      isEmpty: key !== undefined && found.changes.length === 0,
      table: () => ({ heads: ["CHANGE", "KEY", "REVISION", "TIME", "BY"], rows: found.changes.map(head) }),
    });
    if (key === undefined) await noteOmitted(cluster, "these are the changes of");
  });
}

/** Reads the diff. If it is too large, retries without recipe keys, which dominate in a busy store. */
async function readDiff(cluster: Pick<Cluster, "readV1">, path: string, hasKey: boolean): Promise<Diff> {
  try {
    return await cluster.readV1<Diff>(path);
  } catch (error) {
    if (hasKey || !isQuorateError(error) || error.details["field"] !== "prefix") throw error;
    const found = await cluster.readV1<Diff>(`${path}&plain`);
    console.error("Very many keys have changed: those of locks, queues, services and the like are left out.");
    return found;
  }
}

/** Maximum edit distance in lines. A diff with thousands would take minutes. */
const LINES_MAX = 1_000;

/** Removed and added lines with context. Beyond `LINES_MAX`, both values in full. */
function valuesOf({ before, after }: Changed): readonly string[] {
  if (before === undefined && after === undefined) return [];
  const [old, fresh] = [contentOf(before), contentOf(after)];
  const patch = structuredPatch("", "", old, fresh, undefined, undefined, { context: 2, maxEditLength: LINES_MAX });
  if (patch === undefined)
    return [...linesOf(old).map((line) => `-${visible(line)}`), ...linesOf(fresh).map((line) => `+${visible(line)}`)];
  return patch.hunks.flatMap(({ lines }, at) => [...(at > 0 ? ["…"] : []), ...lines.filter((line) => !line.startsWith("\\")).map(visible)]);
}

/** A value that is not text is one line. */
const contentOf = (value: Text | undefined): string => (value === undefined ? "" : typeof value === "string" ? value : lineOf(value));

const linesOf = (text: string): readonly string[] => (text === "" ? [] : text.replace(/\n$/, "").split("\n"));
