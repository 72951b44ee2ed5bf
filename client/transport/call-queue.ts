/**
 * Limits the calls in progress, so that a burst waits in the client, before its timeouts start, instead of timing out at the store.
 *
 * Calls wait in lanes, each first in, first out. The lanes share the slots, and a free slot goes to the first lane that has a call for it,
 * so work that has begun finishes before more begins:
 *
 *     renew        Renewals of leases and of taken messages. They leave most slots to releases that are queued
 *     release      Releases, acknowledgements and guarded transactions
 *     renewPoll    Long polls that continue a wait, such as for a lock
 *     releasePoll  Long polls that also release or acknowledge
 *     default      All other calls, such as reads and writes
 *     acquire      Grants of leases, and acquisitions and takes that do not wait
 *     acquirePoll  All other long polls
 *
 * No lane starves, because each may have a few calls in progress even if no slot is free. A long poll may only be waiting, so it counts
 * against its own lane alone, and only until it is known to wait. That limits the rate at which polls start, but not their number.
 *
 * A Worker drops the fetches and timers of a request that has ended, so its requests must not share slots. There, only calls that start
 * together share a queue: they always belong to one request.
 */
import { errUnreachable } from "../../core/errors.ts";
import type { Host } from "../../core/recipes/client-port.ts";
import { type Scope, openScope } from "../../core/recipes/scope.ts";
import { whenAborted } from "../../core/recipes/when-aborted.ts";
import type { Call } from "../wire/wire.ts";
import { isWorker } from "./request-context.ts";

/** In order of priority. */
const LANES = ["renew", "release", "renewPoll", "releasePoll", "default", "acquire", "acquirePoll"] as const;
/** Enough for 4,000 requests a second at 30 ms, and few enough for a store that serves 30 a second to meet the default timeout. */
const SLOTS = 128;
/** In a Worker, the calls that follow those of a burst, such as the commits under its locks, are not counted and need the other half. */
const WORKER_SLOTS = SLOTS / 2;
/** For renewals while releases are queued. A release saves all later renewals of its lease, so renewals must not starve releases. */
const CONTESTED_RENEWALS_MAX = SLOTS / 4;
/** Calls that a lane may have in progress regardless of the others. */
const LANE_CALLS_MIN = 8;
/**
 * A long poll counts as waiting once the store has served a call that was sent this much later. Its age alone could also mean
 * that the store is overloaded.
 */
const POLL_SLOT_MS = 500;
/** Interval of the queue's timer, which runs only while calls are queued. */
const CHECK_MS = POLL_SLOT_MS / 2;

/** The right to send one call, including its retries. */
export interface Slot {
  /**
   * Set if the call must wait. Resolves with the milliseconds that it has been queued since the store last served a call. Rejects with
   * `unreachable` if the store stops responding, or with the signal's reason.
   */
  readonly ready: Promise<number> | undefined;
  /** Must always be called. @param hasResponse whether the store has served the call */
  release(hasResponse: boolean): void;
}

/** Requests a slot. @param silenceMs how long the call stays queued while no call gets a response */
export type CallQueue = (call: Call<unknown>, silenceMs: number, signal?: AbortSignal) => Slot;

interface CallQueueOptions {
  readonly url: string;
  readonly attemptMs: number;
  /** Makes a cheap call. Its response shows that earlier long polls are waiting. */
  readonly probe: (signal: AbortSignal) => Promise<unknown>;
}

/** A call. Its times are on the monotonic clock. */
interface Entry {
  readonly queuedMs: number;
  readonly silenceMs: number;
  readonly probe: CallQueueOptions["probe"];
  sentMs?: number;
  /** Set if the call had to wait. */
  resolve?: (stalledMs: number) => void;
  reject?: (reason: unknown) => void;
}

interface Lane {
  readonly name: (typeof LANES)[number];
  readonly polls: boolean;
  /** Both oldest first. */
  readonly active: Set<Entry>;
  readonly queued: Set<Entry>;
}

type SharedQueue = (...call: [...Parameters<CallQueue>, probe: Entry["probe"]]) => Slot;

/** At module level, because many programs create a client for each call. */
const queuesByOwner = /* @__PURE__ */ new WeakMap<object, Record<string, SharedQueue>>();

/** Returns the queue that the clients with the same owner, URL and timeout share. They must have the same clock. */
export function callQueue(host: Host, owner: object, { url, attemptMs, probe }: CallQueueOptions): CallQueue {
  const name = `${attemptMs} ${url}`;
  return (call, silenceMs, signal) => (queuesOf(owner)[name] ??= sharedQueue(host, url, attemptMs))(call, silenceMs, signal, probe);
}

function queuesOf(owner: object): Record<string, SharedQueue> {
  let queues = queuesByOwner.get(owner);
  if (queues === undefined) {
    queuesByOwner.set(owner, (queues = {}));
    if (isWorker()) queueMicrotask(() => queuesByOwner.delete(owner));
  }
  return queues;
}

function sharedQueue(host: Host, url: string, attemptMs: number): SharedQueue {
  const lanes = LANES.map((name): Lane => ({ name, polls: name.endsWith("Poll"), active: new Set(), queued: new Set() }));
  const [renewals, releases] = lanes as [Lane, Lane];
  const slots = isWorker() ? WORKER_SLOTS : SLOTS;
  /** When the last response arrived, and when the newest call with a response was sent. */
  let respondedMs = -Infinity;
  let servedMs = -Infinity;
  /** Calls that were aborted after they were sent. The store may still be working on them, so they keep their slots for a while. */
  const aborted = new Set<Entry>();
  let timer: Scope | undefined;

  const served = (sentMs: number): void => {
    respondedMs = host.monotonicMs();
    servedMs = Math.max(servedMs, sentMs);
  };

  const stalledMs = ({ queuedMs }: Entry, nowMs: number): number => nowMs - Math.max(queuedMs, respondedMs);

  /** Gives the free slots to queued calls, and starts or stops the timer. */
  const admit = (): void => {
    const now = host.monotonicMs();
    for (const entry of aborted) if (entry.sentMs! <= Math.max(now - attemptMs, servedMs)) aborted.delete(entry);
    let shared = aborted.size;
    for (const { polls, active } of lanes) {
      for (const entry of active) {
        // Other calls expire too, so that a `fetch` that ignores its signal cannot keep a slot forever.
        const expiredMs = polls ? Math.max(now - attemptMs, servedMs) - POLL_SLOT_MS : now - entry.silenceMs;
        if (entry.sentMs! > expiredMs) break;
        active.delete(entry);
      }
      if (!polls) shared += active.size;
    }
    for (const { polls, active, queued } of lanes) {
      for (const entry of queued) {
        if (active.size >= LANE_CALLS_MIN && shared + (polls ? active.size : 0) >= slots) break;
        if (active === renewals.active && releases.queued.size > 0 && active.size >= CONTESTED_RENEWALS_MAX) break;
        queued.delete(entry);
        active.add(entry);
        if (!polls) shared++;
        entry.sentMs = now;
        entry.resolve?.(stalledMs(entry, now));
      }
    }
    if (lanes.some(({ queued }) => queued.size > 0)) {
      if (timer === undefined) checkQueued((timer = openScope(host, [])).signal).catch(() => {}); // rejects when the timer stops
    } else {
      timer?.close();
      timer = undefined;
    }
  };

  /** Fails the queued calls if the store is silent, and finds out whether long polls are waiting. */
  const checkQueued = async (signal: AbortSignal): Promise<never> => {
    for (;;) {
      await host.sleep(Math.min(CHECK_MS, attemptMs / 2), signal);
      const now = host.monotonicMs();
      // Every `silenceMs` is longer than this, so long queues are not scanned while the store responds.
      if (now - respondedMs >= attemptMs) {
        for (const { queued } of lanes) {
          for (const entry of queued) {
            if (stalledMs(entry, now) < entry.silenceMs) continue;
            queued.delete(entry);
            entry.reject!(errUnreachable(url, "earlier calls got no response, so this one was not sent"));
          }
        }
      }
      admit();
      // The response to any other call serves the same purpose as a probe.
      if (lanes.some(({ polls, active }) => !polls && active.size > 0)) continue;
      const [poll] = lanes.find(({ queued }) => queued.size > 0)?.queued ?? [];
      // In a Worker, the probe has its own queue, so its response is also recorded here.
      poll?.probe(signal).then(
        () => (served(now), admit()),
        () => {},
      );
    }
  };

  return ({ waitMs, lane: kind = waitMs === undefined ? "default" : "acquire" }, silenceMs, signal, probe) => {
    const laneName = waitMs ? `${kind}Poll` : kind;
    const { active, queued } = lanes.find(({ name }) => name === laneName)!;
    const entry: Entry = { queuedMs: host.monotonicMs(), silenceMs, probe };
    let unlink: (() => void) | undefined;
    // The timer runs while any call is queued.
    if (timer === undefined && aborted.size === 0 && active.size < LANE_CALLS_MIN) {
      entry.sentMs = entry.queuedMs;
      active.add(entry);
    } else {
      queued.add(entry);
      admit();
    }
    return {
      ready: active.has(entry)
        ? undefined
        : new Promise((resolve, reject) => {
            entry.resolve = resolve;
            entry.reject = reject;
            unlink = whenAborted(signal, () => reject(signal!.reason as Error));
          }),
      release: (hasResponse) => {
        unlink?.();
        if (hasResponse) served(entry.sentMs!);
        if (active.delete(entry) && !hasResponse && !waitMs && signal?.aborted) aborted.add(entry);
        queued.delete(entry);
        if (timer) admit();
      },
    };
  };
}
