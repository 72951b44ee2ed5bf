/**
 * Shows keys as they change: reads them, and again after a change. The watch starts at the revision that was read, so that no change is missed
 * between the two.
 */
import { useEffect, useRef, useState } from "preact/hooks";
import { type Bytes, ZERO, successor } from "../../../core/bytes/bytes.ts";
import { isQuorateError } from "../../../core/errors.ts";
import type { WatchBatch } from "../../../core/recipes/client-port.ts";
import { keysUnder, readOf } from "../../../core/recipes/requests.ts";
import { ask, endpoints, send, theStore } from "../../api.ts";
import { type RangeMessage, rangeUnder } from "../../key-value.ts";
import { token } from "../../state.ts";
import { readableUnder } from "./own-ranges.ts";
import { type Polled, usePoll } from "../poll.ts";
import type { Range } from "./ranges.ts";

/** Changes within this time are reported together. */
const TOGETHER_MS = 150;
/** Time between two reads while keys change all the time. */
const PACE_MS = 1_000;
const AGAIN_MS = 2_000;

/** A single key, all keys with a prefix, or a range. */
export type Watched = { readonly key: Bytes } | { readonly prefix: Bytes } | Range;

/** What was read, and the revision of the store at that time. */
export interface Seen {
  readonly asOf: number;
}

export interface LiveOptions {
  /** What `load` depends on, besides the keys. */
  readonly key?: string;
  /** Pause between two reads if nothing changes, for what also depends on the time. Default: no further read. */
  readonly everyMs?: number;
  /** Minimum time between two reads. */
  readonly paceMs?: number;
  /** When it grows, something else has changed. */
  readonly changes?: number;
}

/**
 * The member sends one change, which is enough to know that the page is outdated, and the next one after the page has read the keys again. So
 * a page costs little, however many changes there are.
 * @param load reads what the page shows of the keys
 */
export function useLive<T extends Seen>(keys: Watched, load: (signal: AbortSignal) => Promise<T>, options: LiveOptions = {}): Polled<T> {
  const { key = "", everyMs = Infinity, paceMs = PACE_MS, changes: more = 0 } = options;
  const [changes, setChanges] = useState(0);
  const begun = useRef({ changes, ms: -Infinity });
  const of = JSON.stringify([keys, key]);
  const timed = async (signal: AbortSignal) => {
    const now = (begun.current = { changes: newest.current, ms: performance.now() });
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
      const pauseMs = Math.max(TOGETHER_MS, begun.current.ms + paceMs - performance.now());
      timer ??= setTimeout(() => setChanges((before) => before + 1), pauseMs);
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
  after: number,
): () => void {
  if (!("prefix" in keys)) return follow(keys, onBatch, onGap, after);
  const over = new AbortController();
  const begin = async (): Promise<void> => {
    const ranges = await readableUnder(keys.prefix);
    if (over.signal.aborted) return;
    for (const range of ranges) over.signal.addEventListener("abort", follow(range, onBatch, onGap, after));
  };
  begin().catch(onGap);
  return () => over.abort();
}

/** The revision of the store, for what is read afterwards from an API that does not say it. */
export async function revisionNow(prefix: Bytes, signal: AbortSignal): Promise<number> {
  const { header } = await send<RangeMessage>(ask("kv/range", { ...rangeUnder(prefix), count_only: true }), signal);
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
  const over = new AbortController();
  const { signal } = over;
  const range = rangeOf(keys);
  /** Fires when other members respond than before. The one that is watched may be gone without having said so. */
  let moved = new AbortController();
  const stop = endpoints.subscribe(() => moved.abort());
  const run = async (): Promise<void> => {
    let from = after;
    let [hasFailed, gap] = [false, undefined as unknown];
    while (!signal.aborted) {
      moved = new AbortController();
      const turn = AbortSignal.any([signal, moved.signal]);
      try {
        if (from === undefined || hasFailed) {
          const now = await theStore().range(readOf(range, { limit: 1, keysOnly: true }), { signal: turn, serializable: true });
          from ??= now.revision;
        }
        hasFailed = false;
        onState(undefined);
        if (gap !== undefined) onGap(gap);
        gap = undefined;
        for await (const batch of theStore().watch({ ...range, startRevision: from + 1, signal: turn })) {
          onBatch(batch);
          from = batch.revision;
        }
      } catch (error) {
        if (turn.aborted) continue;
        onState(error);
        hasFailed = true;
        // After any other error, the watch goes on where it was.
        if (isQuorateError(error) && error.reason === "compacted") [from, gap] = [undefined, error];
      }
      if (!turn.aborted) await new Promise((resolve) => setTimeout(resolve, AGAIN_MS));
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
