/** Reads of a member's own store. They wait for no read barrier, so they can be behind the leader. */
import { type Bytes, successor } from "../bytes/bytes.ts";
import { oneKey, readOf } from "../recipes/requests.ts";
import type { KeyRange, KeyValue, RangeRequest, RangeResult } from "../store/command.ts";
import { ReadBudget } from "../store/mvcc/read-budget.ts";
import type { StoreView } from "../store/store-view.ts";
import { isQuorateError } from "../errors.ts";

type Readable = Pick<StoreView, "range">;

/** Returns undefined if the key does not exist. */
export function readKey(store: Readable, key: Bytes, options?: Partial<RangeRequest>): KeyValue | undefined {
  return store.range(readOf(oneKey(key), options)).kvs[0];
}

/** Whether a range has a key that passes the filter. Loads no value, and does not count. */
export function hasKeys(store: Readable, { key, end }: KeyRange, filter?: Partial<RangeRequest>): boolean {
  return store.range(readOf({ key, end }, { limit: 1, keysOnly: true, skipCount: true, ...filter })).kvs.length > 0;
}

/** A page of large values ends early at this size. */
const PAGE_BYTES = 256 * 1024;

/** Reads the first keys of a range: at most `limit`, and at least one if there is any. */
export function readPage(store: Readable, range: KeyRange, options: Partial<RangeRequest> & { readonly limit: number }): RangeResult {
  return store.range(readOf(range, { ...options, skipCount: true }), new ReadBudget(PAGE_BYTES));
}

/** Reads a range with `readPage`, and yields to the event loop between pages. By default, each page is of the latest revision. */
export async function* scanKeys(
  { member, scheduler }: { readonly member: { readonly store: Readable }; readonly scheduler: { pause(): Promise<void> } },
  range: KeyRange,
  options: { readonly limit: number; readonly keysOnly?: boolean; readonly revision?: number },
): AsyncGenerator<RangeResult, undefined> {
  for (let rest = range; ; await scheduler.pause()) {
    const page = readPage(member.store, rest, options);
    yield page;
    if (!page.more) return;
    rest = { ...rest, key: successor(page.kvs.at(-1)!.key) };
  }
}

/** When a revision was written. @returns undefined if that is no longer known */
export function writtenAt(store: Pick<StoreView, "origin">, of: number): number | undefined {
  try {
    return store.origin(of).time || undefined; // 0: imported from etcd
  } catch (error) {
    if (isQuorateError(error) && error.reason === "compacted") return undefined;
    throw error;
  }
}
