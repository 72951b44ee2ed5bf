/**
 * The hash that etcd computes of its history, by which the members of a cluster are compared (`HashKV`). It is equal for a Quorate and an etcd
 * with the same history.
 *
 * It covers the versions up to a revision, as they are in the database. Of those before the compaction, only the ones that were still the
 * newest of their keys at that revision count, because etcd deletes the others later, each member in its own time.
 * Source: etcd, server/storage/mvcc/hash.go.
 */
import { ascii, toUint8Array } from "../../bytes/bytes.ts";
import { crc32c } from "../../bytes/crc32.ts";
import type { FrozenVersions } from "../../store/mvcc/frozen-versions.ts";
import { KeyMap } from "../../store/mvcc/key-map.ts";
import { KeySlices } from "../../store/mvcc/read-budget.ts";
import type { HistoryVersion } from "../../store/mvcc/version-in-block.ts";
import type { Unwritten } from "./bolt-writer.ts";
import { versionsOf } from "./etcd-snapshot.ts";

/** Number of bytes that are hashed at once. */
const SLICE_BYTES = 1024 * 1024;
/** What a version costs besides its bytes. */
const VERSION_COST = 1_000;
/** Number of changed keys that are visited at once. */
const SLICE_KEYS = 5_000;

/**
 * Computes the hash in slices.
 * @param revision not compacted
 * @param isEmpty whether there were no keys at that revision. etcd then counts all versions
 */
export function* historyHash(versions: FrozenVersions, revision: number, isEmpty: boolean): Generator<undefined, number, void> {
  const { compactedRevision } = versions;
  const replaced = new KeyMap<null>();
  const slices = new KeySlices(SLICE_KEYS);
  // Without a compaction, all versions count.
  const isAll = isEmpty || compactedRevision < 1;
  for (let at = Math.max(compactedRevision + 1, versions.firstRecord); at <= revision && !isAll; at++) {
    const record = versions.record(at);
    for (let place = 0; place < record.length; place++) {
      const key = record.key(place);
      replaced.set(key, null);
      if (slices.endsWith(key.length)) yield undefined;
    }
  }
  const counts = (version: HistoryVersion): boolean =>
    version.modRevision <= revision && (version.modRevision > compactedRevision || !replaced.has(version.key));
  let [hash, cost] = [crc32c(toUint8Array(ascii("key"))), 0];
  for (const element of versionsOf(versions, counts)) {
    if (element !== undefined) {
      hash = hashOf(element.value, hashOf(element.key, hash));
      cost += element.value.length + VERSION_COST;
      if (cost < SLICE_BYTES) continue;
    }
    cost = 0;
    yield undefined;
  }
  return hash;
}

/** Only used within a call. */
let scratch = new DataView(new ArrayBuffer(4096));

function hashOf(bytes: Unwritten, before: number): number {
  if (bytes.length > scratch.byteLength) scratch = new DataView(new ArrayBuffer(2 * bytes.length));
  bytes.write(scratch, 0);
  return crc32c(new Uint8Array(scratch.buffer), before, 0, bytes.length);
}
