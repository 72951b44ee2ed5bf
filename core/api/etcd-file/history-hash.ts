/**
 * etcd's history hash (`HashKV`), used to compare the members of a cluster. Quorate and etcd give the same hash for the same history.
 *
 * It covers the stored versions up to a revision. Below the compaction revision, a version only counts if it was still its key's newest at
 * that revision, because each etcd member deletes the others asynchronously. Source: etcd, server/storage/mvcc/hash.go.
 */
import { ascii, toUint8Array } from "../../bytes/bytes.ts";
import { crc32c } from "../../bytes/crc32.ts";
import type { FrozenVersions } from "../../store/mvcc/frozen-versions.ts";
import { KeyMap } from "../../store/mvcc/key-map.ts";
import { KeySlices } from "../../store/mvcc/read-budget.ts";
import type { HistoryVersion } from "../../store/mvcc/version-in-block.ts";
import type { LazyBytes } from "./bolt-writer.ts";
import { versionsOf } from "./etcd-snapshot.ts";

/** Bytes hashed per time slice. */
const SLICE_BYTES = 1024 * 1024;
/** Fixed cost of a version, added to its size. */
const VERSION_COST = 1_000;
/** Changed keys visited per time slice. */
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
    for (let index = 0; index < record.length; index++) {
      const key = record.key(index);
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

function hashOf(bytes: LazyBytes, before: number): number {
  if (bytes.length > scratch.byteLength) scratch = new DataView(new ArrayBuffer(2 * bytes.length));
  bytes.write(scratch, 0);
  return crc32c(new Uint8Array(scratch.buffer), before, 0, bytes.length);
}
