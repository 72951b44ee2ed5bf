/**
 * `fetch` drops a connection that is still being opened when its request times out. If that always takes longer than an attempt, no call
 * ever succeeds. So a timeout starts a probe with more time, whose connection serves later calls. node/new-connections.ts needs no probe.
 */
import type { Host } from "../../core/recipes/client-port.ts";
import { within } from "../../core/recipes/scope.ts";
import type { Endpoint } from "./endpoints.ts";
import { mayBypassFetch } from "./node/untouched-fetch.ts";
import { isWorker } from "./request-context.ts";

/** The longest that `fetch` waits for a connection on Node. */
const CONNECT_MS = 10_000;

/** The endpoints with such a probe in progress, and when it ends at the latest, on the monotonic clock. */
const probedUntilMs = /* @__PURE__ */ new WeakMap<Endpoint, number>();

/** Call it when a request of the runtime's own `fetch` has timed out. */
export function connectInBackground(host: Host, endpoint: Endpoint, probe: (signal: AbortSignal) => Promise<unknown>): void {
  // A Worker keeps no connections of its own, and each probe would use up a subrequest.
  if (isWorker() || mayBypassFetch()) return;
  const nowMs = host.monotonicMs();
  if (nowMs < (probedUntilMs.get(endpoint) ?? -Infinity)) return;
  probedUntilMs.set(endpoint, nowMs + CONNECT_MS);
  const probed = within(host, [], CONNECT_MS, probe).then(
    () => void probedUntilMs.delete(endpoint),
    () => {}, // the calls report the outage
  );
  host.background(probed);
}
