/**
 * Limits the calls in progress, so that a burst waits in the client, before its timeouts start, instead of timing out at the store.
 *
 * Each lane has its own slots and its own first-in, first-out queue, so renewals and releases never wait for a burst of other calls. Long
 * polls have separate lanes, and keep a slot only until they are waiting: that limits the rate at which they start, but not their number.
 *
 * A Worker drops the fetches and timers of a request that has ended. Slots therefore expire, each queued call has its own timer, and a
 * call whose timer is overdue is skipped.
 */
import { errUnreachable } from "../../core/errors.ts";
import type { Host } from "../../core/recipes/client-port.ts";
import { jittered } from "../../core/recipes/retry.ts";
import { openScope } from "../../core/recipes/scope.ts";
import type { Call } from "../wire.ts";

/** Per lane. Enough for 4,000 requests a second at 30 ms, and few enough for a store that serves 30 a second to meet the default timeout. */
const SLOTS = 128;
/** For acquisitions while other calls are queued. Otherwise locks would be acquired faster than their holders can finish. */
const THROTTLED_SLOTS = 8;
/**
 * A long poll counts as waiting once the store has served a call that was sent this much later. Its age alone could also mean
 * that the store is overloaded.
 */
const POLL_SLOT_MS = 500;
/** Shortest interval at which a queued call looks for expired slots. It grows with the queue, which keeps the timers cheap. */
const CHECK_MS = 100;

interface Entry {
  /** When it loses its slot, or its position in the queue, on the monotonic clock. */
  expiresMs: number;
  sentMs?: number;
  wake?: () => void;
}

interface Lane {
  readonly acquires: boolean;
  readonly polls: boolean;
  /** Both oldest first. */
  readonly active: Set<Entry>;
  readonly queued: Set<Entry>;
  /** When the last response arrived, and when the newest call with a response was sent. */
  respondedMs: number;
  servedMs: number;
  probedMs: number;
}

/** The right to send one call, including its retries. */
export interface Slot {
  /** Set if the call must wait. Rejects with `unreachable` if the store stops responding, or with the signal's reason. */
  readonly ready: Promise<void> | undefined;
  /** Must always be called. @param hasResponse whether the store has served the call */
  release(hasResponse: boolean): void;
}

/** Requests a slot. @param silenceMs how long the call stays queued while no call of its lane gets a response */
export type CallQueue = (call: Call<unknown>, silenceMs: number, signal?: AbortSignal) => Slot;

interface CallQueueOptions {
  readonly url: string;
  readonly attemptMs: number;
  /** Makes a cheap call through this queue. Its response shows that earlier long polls are waiting. */
  readonly probe: (signal: AbortSignal) => Promise<unknown>;
}

interface WorkerGlobals {
  readonly Cloudflare?: { readonly compatibilityFlags?: { readonly handle_cross_request_promise_resolution?: boolean } };
}

/** At module level, because many programs create a client for each call. */
const lanesByOwner = /* @__PURE__ */ new WeakMap<object, Record<string, Record<string, Lane>>>();

/** Returns the queue that the clients with the same owner, URL and timeout share. They must have the same clock. */
export function callQueue(host: Host, owner: object, { url, attemptMs, probe }: CallQueueOptions): CallQueue {
  // Before the compatibility date 2024-10-14, a call that another request wakes would continue in that request, and fail.
  if ((globalThis as WorkerGlobals).Cloudflare?.compatibilityFlags?.handle_cross_request_promise_resolution === false)
    return () => ({ ready: undefined, release: () => {} });
  const byStore = lanesByOwner.get(owner) ?? {};
  lanesByOwner.set(owner, byStore);
  const lanes = (byStore[attemptMs + url] ??= {});

  /** Gives the free slots to the oldest calls. */
  const admit = ({ acquires, polls, active, queued }: Lane): void => {
    const now = host.monotonicMs();
    const all = Object.values(lanes);
    const isThrottled = acquires && all.some((other) => !other.acquires && hasQueued(other, now));
    dropExpired(active, polls ? Math.max(now - attemptMs, ...all.map(({ servedMs }) => servedMs)) : now);
    for (const entry of queued) {
      if (active.size >= (isThrottled ? THROTTLED_SLOTS : SLOTS)) break;
      queued.delete(entry);
      if (entry.expiresMs <= now) continue;
      entry.sentMs = now;
      entry.expiresMs = now + (polls ? POLL_SLOT_MS : attemptMs);
      active.add(entry);
      entry.wake?.();
    }
  };

  const untilAdmitted = async (lane: Lane, entry: Entry, silenceMs: number, signal?: AbortSignal): Promise<void> => {
    const sinceMs = host.monotonicMs();
    const scope = openScope(host, [signal]);
    const admitted = new Promise<true>((resolve) => (entry.wake = () => resolve(true)));
    try {
      while (!lane.active.has(entry)) {
        const now = host.monotonicMs();
        if (now - Math.max(sinceMs, lane.respondedMs) >= silenceMs)
          throw errUnreachable(url, "earlier calls got no response, so this one was not sent");
        entry.expiresMs = now + attemptMs;
        if (lane.polls && now - Math.max(sinceMs, lane.probedMs) > POLL_SLOT_MS / 2) {
          lane.probedMs = now;
          probe(scope.signal).catch(() => {}); // only the time of its response matters
        }
        const checkMs = jittered(host, Math.min(CHECK_MS + lane.queued.size, attemptMs / 2));
        if ((await Promise.race([admitted, host.sleep(checkMs, scope.signal)])) || lane.active.has(entry)) return;
        // After a stall of the process, the call may have been skipped.
        entry.expiresMs = Infinity;
        lane.queued.add(entry);
        admit(lane);
      }
    } finally {
      scope.close();
    }
  };

  return ({ waitMs, lane: name = waitMs === undefined ? undefined : "acquire" }, silenceMs, signal) => {
    const lane = (lanes[`${name} ${!waitMs}`] ??= {
      acquires: name === "acquire",
      polls: Boolean(waitMs),
      active: new Set(),
      queued: new Set(),
      respondedMs: -Infinity,
      servedMs: -Infinity,
      probedMs: -Infinity,
    });
    const entry: Entry = { expiresMs: Infinity };
    lane.queued.add(entry);
    admit(lane);
    return {
      ready: lane.active.has(entry) ? undefined : untilAdmitted(lane, entry, silenceMs, signal),
      release: (hasResponse) => {
        if (hasResponse) {
          lane.respondedMs = host.monotonicMs();
          lane.servedMs = Math.max(lane.servedMs, entry.sentMs!);
        }
        lane.active.delete(entry);
        lane.queued.delete(entry);
        // A response can also free the slots of long polls, or end the throttling.
        for (const one of Object.values(lanes)) if (one.queued.size > 0) admit(one);
      },
    };
  };
}

function hasQueued({ queued }: Lane, now: number): boolean {
  dropExpired(queued, now);
  return queued.size > 0;
}

/** Removes the oldest entries, up to the first that has not expired. */
function dropExpired(entries: Set<Entry>, now: number): void {
  for (const entry of entries) {
    if (entry.expiresMs > now) break;
    entries.delete(entry);
  }
}
