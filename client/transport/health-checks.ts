/**
 * Detects a member that has stopped serving while a request waits for it.
 *
 * A timeout cannot distinguish such a member from a slow request, a long poll, a slow network or an election. So when a response is
 * overdue, the member is probed with a quorum read. It is suspended only if it does not respond while another member does. Only a
 * successful background probe lifts the suspension, so that no call is delayed by testing it.
 *
 * A wait needs no probes while it receives heartbeats. On Workers, each probe would use up a subrequest.
 *
 * Calls share timestamps but no promises: in a Worker, a promise never settles once the request that created it has ended.
 */
import { type QuorateError, errConnectionLost, isQuorateError } from "../../core/errors.ts";
import { isAggregateError } from "../../core/is-error.ts";
import type { Host } from "../../core/recipes/client-port.ts";
import { isTimeout, within } from "../../core/recipes/scope.ts";
import { HEARTBEAT_OVERDUE_MS } from "./early-headers.ts";
import type { Endpoint } from "./endpoints.ts";
import type { KnownStore } from "./known-stores.ts";
import type { Call } from "../wire/wire.ts";
import { errTimedOut } from "./worker-limits.ts";

/** Time until a response is overdue, and the minimum wait for a probe. Short enough to renew a 2 s lease at another member. */
export const OVERDUE_MS = 200;
const CHECK_INTERVAL_MS = 2_000;
const PROBE_TIMEOUT_MS = 3_000;
/** With one endpoint, the silence after which a waiting call probes the store, and its timeout. Together they stay below ten seconds. */
const IDLE_PROBE_MS = 6_000;
const IDLE_PROBE_TIMEOUT_MS = 3_500;
const OUTAGE_PROBE_MS = 1_000;

/** Resolves if the member serves requests. Rejects if it does not, or when the signal fires. */
export type Probe = (endpoint: Endpoint, signal: AbortSignal) => Promise<unknown>;

type Timing = Pick<Call<unknown>, "waitMs" | "checkMs">;

/** When a request has shown signs of life, on the monotonic clock. */
export interface Heartbeat {
  readonly sentMs: number;
  /** When it has last received a heartbeat; -Infinity if it has not. */
  atMs: number;
}

/** The health checks of one client. Their results belong to all clients of the store. */
export interface HealthChecks {
  /**
   * Resolves when another member is known to serve and this one does not. Call it when the response is overdue.
   * @param signal fires when the request is over @throws the signal's reason
   */
  untilUnresponsive(endpoint: Endpoint, call: Timing, heartbeat: Heartbeat, signal: AbortSignal): Promise<void>;
  /** Checks a member in the background after a cancelled request. A caller with a short timeout never has an overdue response. */
  cancelled(endpoint: Endpoint, call: Timing): void;
  /** Probes the suspended endpoints that are due, in the background. */
  recheck(): void;
}

/** Creates the health checks for a cluster with several endpoints. */
export function healthChecks(host: Host, { endpoints, status }: KnownStore, probe: Probe): HealthChecks {
  const timedProbe = async (endpoint: Endpoint, signal: AbortSignal): Promise<number> => {
    const sentMs = host.monotonicMs();
    await probe(endpoint, signal);
    const ms = host.monotonicMs() - sentMs;
    endpoints.responded(endpoint, ms);
    return ms;
  };

  /** @throws if no member responds */
  const isSilent = (endpoint: Endpoint, graceMs: number, signal: AbortSignal): Promise<boolean> => {
    const anotherAnswers = async (): Promise<true> => {
      await host.sleep(graceMs, signal);
      const others = endpoints.all.filter((other) => other !== endpoint);
      const ms = await Promise.any(others.map((other) => timedProbe(other, signal)));
      // After an election or a stall of this process, all responses arrive at about the same time.
      await host.sleep(Math.min(ms, OVERDUE_MS), signal);
      return true;
    };
    return Promise.any([probe(endpoint, signal).then(() => false), anotherAnswers()]);
  };

  /** Checks a member, unless a check has begun within the interval and after `sinceMs`. */
  const check = async (endpoint: Endpoint, { waitMs = 0, checkMs = Infinity }: Timing, sinceMs = -Infinity): Promise<void> => {
    const now = host.monotonicMs();
    const intervalMs = Math.min(checkMs, CHECK_INTERVAL_MS);
    if (endpoint.checkedAt > Math.max(sinceMs, now - intervalMs)) return;
    endpoint.checkedAt = now;
    // A long poll is not urgent, and should not be abandoned because of a GC pause.
    const graceMs = Math.max(OVERDUE_MS, Math.min(waitMs, intervalMs) / 2) + Math.min(endpoint.latencyMs, OVERDUE_MS);
    // Outlives the request: other requests rely on this check, and so does the next call of a caller that cancels early.
    const done = within(host, [], PROBE_TIMEOUT_MS, async (over) => {
      if (!(await isSilent(endpoint, graceMs, over))) return;
      endpoint.silentAt = host.monotonicMs();
      endpoints.suspend(endpoint);
    }).catch((error: unknown) => status.failed(failureOf(endpoint.url, error), now)); // no member is better
    host.background(done);
    await done;
  };

  return {
    untilUnresponsive: async (endpoint, call, heartbeat, signal) => {
      const { sentMs } = heartbeat;
      for (;;) {
        if (heartbeat.atMs >= sentMs) await untilSilentFor(host, heartbeat, HEARTBEAT_OVERDUE_MS, signal);
        if (endpoint.silentAt <= sentMs) await check(endpoint, call, sentMs);
        if (endpoint.silentAt > sentMs) return;
        await host.sleep(OVERDUE_MS, signal);
      }
    },
    cancelled: (endpoint, call) => void check(endpoint, call),
    recheck: () => {
      for (const endpoint of endpoints.all) {
        if (!endpoint.isSuspended || endpoint.bannedUntil > host.monotonicMs()) continue;
        endpoints.failed(endpoint); // postpones the next probe
        host.background(within(host, [], PROBE_TIMEOUT_MS, (signal) => timedProbe(endpoint, signal)).catch(() => {}));
      }
    },
  };
}

/** Resolves when the latest heartbeat is this old. @throws the signal's reason */
export async function untilSilentFor(host: Host, heartbeat: Heartbeat, ms: number, signal: AbortSignal): Promise<void> {
  for (let leftMs; (leftMs = heartbeat.atMs + ms - host.monotonicMs()) >= 1;) await host.sleep(leftMs, signal);
}

/**
 * With one endpoint, finds out whether a long poll is waiting or the store is silent. All waiting calls of a process share the probes.
 * @param signal fires when the request is over
 * @throws the signal's reason
 */
export async function probeWhileWaiting(
  host: Host,
  known: KnownStore,
  probe: Probe,
  heartbeat: Heartbeat,
  signal: AbortSignal,
): Promise<void> {
  const { status, endpoints } = known;
  const { sentMs } = heartbeat;
  // Each request to a Durable Object is billed, so it is only asked whether an outage has ended.
  while (!known.isHosted || status.failure) {
    const nowMs = host.monotonicMs();
    const intervalMs = status.failure ? OUTAGE_PROBE_MS : IDLE_PROBE_MS;
    // Only a response ends an outage.
    const heardMs = status.failure ? sentMs : Math.max(sentMs, heartbeat.atMs);
    const leftMs = Math.max(heardMs, status.respondedMs, known.probedMs) + intervalMs - nowMs;
    if (leftMs >= 1) {
      await host.sleep(leftMs, signal);
      continue;
    }
    known.probedMs = nowMs;
    try {
      await within(host, [signal], IDLE_PROBE_TIMEOUT_MS, (over) => probe(endpoints.all[0]!, over));
    } catch (error) {
      signal.throwIfAborted();
      status.failed(failureOf(status.url, error), nowMs);
    }
  }
}

/** Why a probe, or the first of several, has failed. */
function failureOf(url: string, error: unknown): QuorateError {
  if (isAggregateError(error)) return failureOf(url, error.errors[0]);
  if (isTimeout(error)) return errTimedOut(url);
  return isQuorateError(error) ? error : errConnectionLost(url, error);
}
