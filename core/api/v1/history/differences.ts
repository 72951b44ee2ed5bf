/** Compares a range of keys at two revisions. The later one defaults to the current revision. */
import { type Bytes, successor } from "../../../bytes/bytes.ts";
import { errBadField, errCompacted } from "../../../errors.ts";
import { readOf } from "../../../recipes/requests.ts";
import type { KeyRange, KeyValue } from "../../../store/command.ts";
import { KeyMap } from "../../../store/mvcc/key-map.ts";
import { KeySlices } from "../../../store/mvcc/read-budget.ts";
import { sortInSlices } from "../../../store/mvcc/sliced-sort.ts";
import { type Reader, scanHistory, mayRead } from "./past-changes.ts";
import { type PastState, stateAt } from "./since.ts";

/** Maximum number of keys that are compared. */
export const KEYS_MAX = 10_000;
/** Changed keys collected per time slice. One revision can change all keys. */
const SLICE_KEYS = 10_000;
/** Keys, and bytes of keys and values, read per time slice. */
const STEP = { keys: 64, bytes: 1024 * 1024 };

/** A key that differs between the two revisions. */
export interface Difference {
  readonly key: Bytes;
  /** undefined: it did not exist. */
  readonly before: KeyValue | undefined;
  /** undefined: it does not exist. */
  readonly after: KeyValue | undefined;
  /** Revision of the last change. */
  readonly revision: number;
}

export interface Period {
  /** See `stateAt`. */
  readonly since: string;
  /** See `stateAt`. Default: the current state. */
  readonly until?: string | undefined;
  readonly nowMs: number;
  /** Compare only these keys. Default: all. */
  readonly isWanted?: ((key: Bytes) => boolean) | undefined;
  /** If more than `KEYS_MAX` keys have changed, only these are compared. Default: all. */
  readonly isNeeded?: ((key: Bytes) => boolean) | undefined;
}

export interface Differences<T> {
  readonly since: PastState;
  /** The results of `convert`, in key order. */
  readonly keys: readonly T[];
  /** Revision of the later state. */
  readonly revision: number;
}

/**
 * Compares two states. A key that was changed back to its former value counts as unchanged.
 * @param convert returns the part of a difference to retain, because all values together may not fit in memory
 * @throws QuorateError badField, compacted, permissionDenied
 */
export async function differences<T>(
  call: Reader,
  range: KeyRange,
  { since, until, nowMs, isWanted = () => true, isNeeded = () => true }: Period,
  convert: (one: Difference) => T,
): Promise<Differences<T>> {
  await mayRead(call, range);
  const { store } = call.member;
  const state = stateAt(store, since, nowMs);
  const revision = until === undefined ? store.revision : stateAt(store, until, nowMs, "until").revision;
  if (revision < state.revision) throw errBadField("until", "until: must not be before since");
  const yieldOrAbort = async (): Promise<void> => {
    await call.services.scheduler.pause();
    call.signal.throwIfAborted();
  };
  const slices = new KeySlices(SLICE_KEYS);
  const changed = new KeyMap<number>();
  let isCompared = isWanted;
  const isComplete = await scanHistory(call, { ...range, noPut: false, after: state.revision, revision }, async (events) => {
    for (const { kv } of events) {
      if (slices.endsWith(kv.key.length)) await yieldOrAbort();
      if (!isCompared(kv.key) || changed.set(kv.key, kv.modRevision).size <= KEYS_MAX) continue;
      isCompared = (key) => isWanted(key) && isNeeded(key);
      for (const key of changed.keys()) if (!isCompared(key)) changed.delete(key);
      if (changed.size > KEYS_MAX)
        throw errBadField("prefix", `prefix: more than ${KEYS_MAX} keys have changed since then; choose a longer prefix or a later time`);
    }
  });
  if (!isComplete) throw errCompacted({ wanted: state.revision, compactRevision: store.compactedRevision });
  const keys: T[] = [];
  // As a range, a secret that the caller may not see has an empty value. As a single key, it would be refused.
  const at = (key: Bytes, when: number): KeyValue | undefined =>
    store.range(readOf({ key, end: successor(key) }, { revision: when })).kvs[0];
  let read = { keys: 0, bytes: 0 };
  const entries = [...changed];
  const bytesEach = entries.reduce((bytes, [key]) => bytes + key.length, 0) / Math.max(1, entries.length);
  const sorting = sortInSlices(entries, ([a], [b]) => (a < b ? -1 : 1), bytesEach);
  let sorted = sorting.next();
  for (; sorted.done !== true; sorted = sorting.next()) await yieldOrAbort();
  for (const [key, last] of sorted.value) {
    const [before, after] = [at(key, state.revision), at(key, revision)];
    if (!isSame(before, after)) keys.push(convert({ key, before, after, revision: last }));
    read = { keys: read.keys + 1, bytes: read.bytes + key.length + lengthOf(before) + lengthOf(after) };
    if (read.keys < STEP.keys && read.bytes < STEP.bytes) continue;
    read = { keys: 0, bytes: 0 };
    await yieldOrAbort();
  }
  return { since: state, keys, revision };
}

function isSame(before: KeyValue | undefined, after: KeyValue | undefined): boolean {
  if (before === undefined || after === undefined) return before === after;
  return before.value === after.value && before.contentType === after.contentType && before.lease === after.lease;
}

/** Size of a value; 0 if there is none. */
export const lengthOf = (kv: KeyValue | undefined): number => kv?.value.length ?? 0;
