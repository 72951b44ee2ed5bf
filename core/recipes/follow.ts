/** Follows the keys under a prefix from revision to revision. */
import type { Bytes } from "../bytes/bytes.ts";
import { isReason } from "../errors.ts";
import type { KeyRange, KeyValue } from "../store/command.ts";
import type { WatchEvent } from "../store/watch/watcher.ts";
import type { AsOf, CallOptions, ReadOptions, RecipeContext, WatchRequest } from "./client-port.ts";
import { type RecipeRetryOptions, isCompacted, readKeys } from "./retry.ts";
import { keysUnder, readOf } from "./requests.ts";

export interface FollowOptions extends CallOptions, Pick<WatchRequest, "onFollowing"> {
  /**
   * Revision as of which the caller already knows the keys. They are then yielded first, marked as known, if the history goes back that
   * far.
   */
  after?: number | undefined;
  /** @internal See `WatchRequest`. */
  onInterrupted?: (() => void) | undefined;
}

/** All keys, or the changes of one revision. */
export interface Followed {
  readonly revision: number;
  /** All keys as of the revision; null: nothing but `events` has changed. */
  readonly kvs: readonly KeyValue[] | null;
  /** Whether these are the keys that the caller already knew. */
  readonly isKnown: boolean;
  readonly events: readonly WatchEvent[];
}

/** All keys under a prefix as of a revision. */
export interface KeysAsOf extends AsOf {
  readonly kvs: readonly KeyValue[];
}

/** @param keys a prefix, or any range */
const rangeOf = (keys: Bytes | KeyRange): KeyRange => (typeof keys === "string" ? keysUnder(keys) : keys);

/**
 * Reads all keys under a prefix. @param options.revision read them as of this revision; default: now @throws QuorateError `compacted`,
 * `futureRevision`
 */
export async function readUnder(
  context: RecipeContext,
  keys: Bytes | KeyRange,
  options: ReadOptions & RecipeRetryOptions & { readonly revision?: number | undefined } = {},
): Promise<KeysAsOf> {
  const { revision: at = 0, ...rest } = options;
  const { kvs, revision } = await readKeys(context, readOf(rangeOf(keys), { revision: at }), rest);
  return { kvs, revision: at === 0 ? revision : at };
}

/**
 * Yields the current keys, and then the changes of each revision, in order. Temporary errors are retried. If the history that it needs has
 * been compacted, it yields all keys again. Ends without an error when the signal fires.
 * @param first the current keys, if the caller has just read them. They are yielded first
 */
export async function* follow(
  context: RecipeContext,
  keys: Bytes | KeyRange,
  { after, signal, onFollowing, onInterrupted }: FollowOptions = {},
  first?: KeysAsOf,
): AsyncGenerator<Followed, void, void> {
  let from = after;
  let read = first;
  try {
    while (!signal?.aborted) {
      let seen: KeysAsOf;
      try {
        seen = read ?? (await readUnder(context, keys, { revision: from, until: Infinity, signal }));
        read = undefined;
      } catch (error) {
        if (from === undefined || !isHistoryGone(error)) throw error;
        from = undefined;
        continue;
      }
      yield { ...seen, isKnown: from !== undefined, events: [] };
      from = undefined;
      try {
        const listeners = { onFollowing, onInterrupted };
        const request = { ...rangeOf(keys), startRevision: seen.revision + 1, resumes: true, prevKv: true, signal, ...listeners };
        for await (const { events } of context.store.watch(request)) yield* byRevision(events);
      } catch (error) {
        if (!isCompacted(error)) throw error;
      }
    }
  } catch (error) {
    if (!signal?.aborted) throw error;
  }
}

/** The revision has been compacted, or this store never had it. */
export function isHistoryGone(error: unknown): boolean {
  return isCompacted(error) || isReason(error, "futureRevision");
}

/** Divides the events of a watch by their revisions. */
export function* byRevision(events: readonly WatchEvent[]): Generator<Followed> {
  for (let from = 0, to = 0; from < events.length; from = to) {
    const revision = events[from]!.kv.modRevision;
    while (to < events.length && events[to]!.kv.modRevision === revision) to++;
    yield { revision, kvs: null, isKnown: false, events: events.slice(from, to) };
  }
}

/** The ETag of a list, which changes whenever the list does. */
export function tagOf(entries: Iterable<{ readonly revision: number }>): string {
  let newest = 0;
  let count = 0;
  // An entry that is added or changed has a newer revision than all others; when one is removed, fewer are left.
  for (const { revision } of entries) {
    newest = Math.max(newest, revision);
    count++;
  }
  return formatTag(newest, count);
}

/** The ETag of a list with `count` entries, of which the newest has this revision. */
export function formatTag(newest: number, count: number): string {
  return `"${newest}-${count}"`;
}
