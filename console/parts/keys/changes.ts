/** Live views of keys, which reload after each change. The watch starts at the revision that was read, so that no change is missed. */
import { useEffect, useRef, useState } from "preact/hooks";
import { type Bytes, ZERO, successor } from "../../../core/bytes/bytes.ts";
import { isQuorateError } from "../../../core/errors.ts";
import type { WatchBatch } from "../../../core/recipes/client-port.ts";
import { kindPrefix } from "../../../core/recipes/names.ts";
import { keysUnder, readOf } from "../../../core/recipes/requests.ts";
import { v3Read, endpoints, send, watchStore } from "../../api.ts";
import { type RangeMessage, rangeUnder } from "../../key-value.ts";
import { token } from "../../state.ts";
import { readableUnder } from "./readable-ranges.ts";
import { type Polled, usePoll } from "../poll.ts";
import { type Range, under } from "./ranges.ts";

/** Changes within this time are reported together. */
const BATCH_MS = 150;
/** Minimum interval between reads while keys change continuously. */
const PACE_MS = 1_000;
const RETRY_MS = 2_000;

/** A single key, all keys with a prefix, or a range. */
export type Watched = { readonly key: Bytes } | { readonly prefix: Bytes } | Range;

/** A result with the revision at which it was read. */
export interface Seen {
  readonly asOf: number;
}

export interface LiveOptions {
  /** Dependencies of `load` besides the keys. */
  readonly key?: string;
  /** Polling interval for data that also depends on the time. Default: no polling. */
  readonly everyMs?: number;
  /** Minimum time between two reads. */
  readonly paceMs?: number;
  /** Increment it to force a reload. */
  readonly changes?: number;
}

/**
 * The watch closes after the first change and reopens after the reload, so the cost of a page does not depend on the write rate.
 * @param load reads the page's data
 */
export function useLive<T extends Seen>(keys: Watched, load: (signal: AbortSignal) => Promise<T>, options: LiveOptions = {}): Polled<T> {
  const { key = "", everyMs = Infinity, paceMs = PACE_MS, changes: more = 0 } = options;
  const [changes, setChanges] = useState(0);
  const lastLoad = useRef({ changes, ms: -Infinity });
  const of = JSON.stringify([keys, key]);
  const timed = async (signal: AbortSignal) => {
    const now = (lastLoad.current = { changes: newest.current, ms: performance.now() });
    return { read: await load(signal), changes: now.changes };
  };
  const newest = useRef(changes);
  newest.current = changes;
  const { value, last, error } = usePoll(timed, everyMs, of, changes + more);
  const bearer = token.value;
  useEffect(() => {
    if (value === undefined) return;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const changed = (): void => {
      end();
      const delayMs = Math.max(BATCH_MS, lastLoad.current.ms + paceMs - performance.now());
      timer ??= setTimeout(() => setChanges((before) => before + 1), delayMs);
    };
    const end = followReadable(keys, changed, changed, value.read.asOf);
    return () => {
      end();
      clearTimeout(timer);
    };
  }, [of, bearer, value?.changes]);
  return {
    ...(value === undefined ? {} : { value: value.read }),
    ...(last === undefined ? {} : { last: last.read }),
    ...(error === undefined ? {} : { error }),
  };
}

/** Like `follow`, for the keys that the user may read. */
export function followReadable(
  keys: Watched,
  onBatch: (batch: WatchBatch) => void,
  onGap: (error: unknown) => void,
  after?: number,
  onState?: (error: unknown) => void,
): () => void {
  if (!("prefix" in keys)) return follow(keys, onBatch, onGap, after, onState);
  const over = new AbortController();
  const begin = async (): Promise<void> => {
    // Without the ranges, the watch of the whole prefix reports what is wrong, and retries.
    const ranges = await readableUnder(keys.prefix).catch(() => [under(keys.prefix)]);
    if (over.signal.aborted) return;
    for (const range of ranges) over.signal.addEventListener("abort", follow(range, onBatch, onGap, after, onState));
  };
  void begin();
  return () => over.abort();
}

/** The current revision, for a subsequent read from an API that does not report one. */
export async function revisionNow(prefix: Bytes, signal: AbortSignal): Promise<number> {
  const { header } = await send<RangeMessage>(v3Read("kv/range", { ...rangeUnder(prefix), count_only: true }), signal);
  return Number(header.revision);
}

/**
 * Reports every change after a revision, or from now on.
 * @param onGap called when the watch was restarted and changes may have been missed
 * @param onState called with the error if there is no watch, and with undefined once it works again
 * @returns a function that stops the watch
 */
export function follow(
  keys: Watched,
  onBatch: (batch: WatchBatch) => void,
  onGap: (error: unknown) => void,
  after?: number,
  onState: (error: unknown) => void = () => {},
): () => void {
  const range = rangeOf(keys);
  if (!isOneService(range)) return followRange(range, onBatch, onGap, after, onState);
  // The store takes a watch of exactly this range for a caller, so looking at a retired service would make it an outage.
  const [first, others] = [rangeOf({ key: range.key }), { ...range, key: successor(range.key) }];
  const ends = [followRange(first, onBatch, ignore, after, ignore), followRange(others, onBatch, onGap, after, onState)];
  return () => {
    for (const end of ends) end();
  };
}

const ignore = (): void => {};

/** As `serviceOfRange` in core/local-store/service-requests.ts. */
function isOneService({ key, end }: Range): boolean {
  const prefix = kindPrefix("services");
  return key.startsWith(prefix) && key.indexOf("/", prefix.length) === key.length - 1 && end === keysUnder(key).end;
}

function followRange(
  range: Range,
  onBatch: (batch: WatchBatch) => void,
  onGap: (error: unknown) => void,
  after: number | undefined,
  onState: (error: unknown) => void,
): () => void {
  const over = new AbortController();
  const { signal } = over;
  /** Aborts when the set of reachable members changes: the watched member may have died without closing the connection. */
  let moved = new AbortController();
  const stop = endpoints.subscribe(() => moved.abort());
  const run = async (): Promise<void> => {
    let from = after;
    let [hasFailed, gap] = [false, undefined as unknown];
    while (!signal.aborted) {
      moved = new AbortController();
      const attempt = AbortSignal.any([signal, moved.signal]);
      try {
        if (from === undefined || hasFailed) {
          const now = await watchStore().range(readOf(range, { limit: 1, keysOnly: true }), { signal: attempt, serializable: true });
          from ??= now.revision;
        }
        hasFailed = false;
        onState(undefined);
        if (gap !== undefined) onGap(gap);
        gap = undefined;
        for await (const batch of watchStore().watch({ ...range, startRevision: from + 1, resumes: true, signal: attempt })) {
          onBatch(batch);
          from = batch.revision;
        }
      } catch (error) {
        if (attempt.aborted) continue;
        onState(error);
        hasFailed = true;
        // After any other error, the watch resumes from its last revision.
        if (isQuorateError(error) && error.reason === "compacted") [from, gap] = [undefined, error];
      }
      if (!attempt.aborted) await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
    stop();
  };
  void run();
  return () => over.abort();
}

function rangeOf(keys: Watched): ReturnType<typeof keysUnder> {
  if ("end" in keys) return keys;
  if ("key" in keys) return { key: keys.key, end: successor(keys.key) };
  return keys.prefix === "" ? { key: ZERO, end: ZERO } : keysUnder(keys.prefix);
}
