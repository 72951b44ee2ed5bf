/** Hints for a store that queues calls when too many are in progress: see client/transport/call-queue.ts. Other stores ignore them. */
import type { CallOptions } from "./client-port.ts";

/** How a call is queued. */
export interface Queueing {
  /** What the call does to a lease or to a taken message. Renewals and releases go first, acquisitions last. Default: none of these. */
  lane?: "acquire" | "renew" | "release" | undefined;
  /** @internal Whether the call gives up early during an outage, because its caller retries it in the background: see clean-up.ts. */
  isCleanUp?: boolean | undefined;
  /** Called before a call is sent that was queued or had no connection. If it throws, the call fails with that error and is not sent. */
  onDequeue?: (() => void) | undefined;
}

/** Options of a call, with the hints. */
export interface QueuedCallOptions extends CallOptions, Queueing {}
