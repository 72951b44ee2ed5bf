/** The conditions under which the sum of a counter's shards is still correct. See counter.ts. */
import type { Compare, KeyRange, KeyValue } from "../../store/command.ts";
import { createdAt } from "../requests.ts";

/** The revision of the newest key; 0 without any. */
export function lastChangeOf(kvs: readonly KeyValue[]): number {
  return Math.max(0, ...kvs.map(({ modRevision }) => modRevision));
}

/** No existing key of the range was written after this revision. */
export function notWrittenAfter(range: KeyRange, revision: number): Compare {
  return { ...range, target: "mod", operator: "less", value: revision + 1 };
}

/** The shards still exist. They are only deleted together, so one comparison is enough. */
export function notDeleted([shard]: readonly KeyValue[]): Compare[] {
  return shard === undefined ? [] : [createdAt(shard.key, shard.createRevision)];
}
