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
/** A probe keeps the process alive, so it ends when no attempt has been made for this long. */
const UNUSED_MS = 1_000;

/** The endpoints with a probe in progress. Each has its newest attempt. */
const newestAttempts = /* @__PURE__ */ new WeakMap<Endpoint, { isOver: boolean } | undefined>();

/** Call it at the start of each attempt. @returns what to call at its end */
export function noteAttempt(endpoint: Endpoint): (() => void) | undefined {
  if (!newestAttempts.has(endpoint)) return undefined;
  const attempt = { isOver: false };
  newestAttempts.set(endpoint, attempt);
  return () => void (attempt.isOver = true);
}

/** Call it when a request of the runtime's own `fetch` has timed out. */
export function connectInBackground(host: Host, endpoint: Endpoint, probe: (signal: AbortSignal) => Promise<unknown>): void {
  // A Worker keeps no connections of its own, and each probe would use up a subrequest.
  if (isWorker() || mayBypassFetch() || newestAttempts.has(endpoint)) return;
  newestAttempts.set(endpoint, undefined);
  const probed = within(host, [], CONNECT_MS, (over) => Promise.race([probe(over), untilUnused(host, endpoint, over)]));
  const forget = (): void => void newestAttempts.delete(endpoint);
  host.background(probed.then(forget, forget)); // the calls report an outage
}

async function untilUnused(host: Host, endpoint: Endpoint, signal: AbortSignal): Promise<void> {
  for (;;) {
    const before = newestAttempts.get(endpoint);
    const wasIdle = before === undefined || before.isOver;
    await host.sleep(UNUSED_MS, signal);
    if (wasIdle && newestAttempts.get(endpoint) === before) return;
  }
}
