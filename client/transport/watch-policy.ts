/** Decides where, how and when a watch connects next, from how its earlier connections have ended. */
import type { WatchForm } from "../wire/wire.ts";
import type { Endpoint, Endpoints } from "./endpoints.ts";

/** Timeout for the beginning of the response. */
const OPEN_MS = 10_000;
/** The same while there are other endpoints to try. */
const FAILOVER_OPEN_MS = 3_000;
/** Limit of the factor by which timeouts grow, for a link on which one message takes longer than they allow. */
const TIMEOUT_FACTOR_MAX = 8;
const RETRY_MS = 100;
/** Low, so that a watch resumes soon after an outage. */
const RETRY_MS_MAX = 1_000;
/** Mean delay before an overloaded store is asked again. */
const OVERLOADED_MS = 5_000;
/** Number of polls before a better transport is tried again. */
const POLLS_MAX = 64;

/** One connection of a watch, and what has happened to it. */
export interface WatchConnection {
  readonly endpoint: Endpoint;
  readonly form: WatchForm;
  hasReceived: boolean;
  hasTimedOut: boolean;
  /** Whether it has timed out on a wire without heartbeats, where silence is normal. */
  mayBeIdle: boolean;
  /** Whether the store has reported a transient error. */
  isUnavailable: boolean;
  isOverloaded: boolean;
}

/** Whether the end of a connection counts against its endpoint. */
export const hasFailed = (one: WatchConnection): boolean => one.isUnavailable || one.hasTimedOut || !one.hasReceived;

export class WatchPolicy {
  readonly #endpoints: Endpoints;
  /** Endpoints that have failed since the watch last worked. */
  readonly #tried = new Set<Endpoint>();
  /** Number of transports that have delivered nothing, because an intermediary blocks them. */
  #skipped = 0;
  #polls = 0;
  /** Number of consecutive connections that got no response. */
  #unanswered = 0;
  #timeoutFactor = 1;
  #retryMs = RETRY_MS;

  constructor(endpoints: Endpoints) {
    this.#endpoints = endpoints;
  }

  /** Chooses the next connection. @param forms the available transports, best first */
  choose(forms: readonly WatchForm[]): WatchConnection {
    const endpoint = this.#endpoints.choose(this.#tried);
    const form = forms[this.#skipped % forms.length]!;
    return { endpoint, form, hasReceived: false, hasTimedOut: false, mayBeIdle: false, isUnavailable: false, isOverloaded: false };
  }

  /** How long to wait for the next data. @param silenceMs what the wire allows */
  timeoutMs({ form, hasReceived }: WatchConnection, silenceMs: number): number {
    if (hasReceived) return this.#timeoutFactor * silenceMs;
    if (form === "poll") return Math.min(OPEN_MS, this.#timeoutFactor * silenceMs);
    const hasOthers = this.#endpoints.count > Math.max(1, this.#unanswered);
    return hasOthers ? FAILOVER_OPEN_MS : OPEN_MS;
  }

  onOpened({ form }: WatchConnection): void {
    if (form === "poll" && ++this.#polls % POLLS_MAX === 0) this.#skipped = 0;
  }

  onCaughtUp({ form }: WatchConnection): void {
    if (form !== "poll") this.#retryMs = RETRY_MS; // a wire may poll without waiting
    this.#tried.clear();
  }

  /** A connection has lasted longer than the usual timeout. */
  onStable(): void {
    this.#timeoutFactor = 1;
  }

  onProgress(): void {
    this.#retryMs = RETRY_MS;
  }

  /** @returns the delay before the next connection, in milliseconds */
  onEnded(connection: WatchConnection): number {
    const { endpoint, form, hasReceived, hasTimedOut, mayBeIdle, isOverloaded } = connection;
    const { count } = this.#endpoints;
    if (hasFailed(connection)) {
      this.#endpoints.failed(endpoint);
      this.#tried.add(endpoint);
      if (this.#tried.size === count) this.#tried.clear();
    }
    const mayBeSlowLink = hasTimedOut && !mayBeIdle && (hasReceived || form === "poll");
    if (mayBeSlowLink) this.#timeoutFactor = Math.min(2 * this.#timeoutFactor, TIMEOUT_FACTOR_MAX);
    // A WebSocket does not report why it failed to open.
    const mayBeBlocked = !isOverloaded && (hasTimedOut || form === "socket");
    if (hasReceived) this.#unanswered = 0;
    else if (mayBeBlocked) {
      this.#unanswered++;
      // One unresponsive member does not show that a transport is blocked.
      if (this.#unanswered % count === 0) this.#skipped++;
    }
    const delayMs = isOverloaded ? OVERLOADED_MS : this.#retryMs;
    this.#retryMs = Math.min(2 * this.#retryMs, RETRY_MS_MAX);
    return delayMs;
  }
}
