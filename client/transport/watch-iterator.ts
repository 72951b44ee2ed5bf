/**
 * A watch that survives its connections. When a connection ends, breaks or goes silent, or its member has no leader, the watch is opened
 * again, preferably at another endpoint, from the revision after the last one delivered.
 */
import { type QuorateError, errCompacted, errConnectionLost, isQuorateError } from "../../core/errors.ts";
import type { Host, WatchBatch, WatchRequest } from "../../core/recipes/client-port.ts";
import { hasLostRevision, isOutOfSubrequests, isTransient, jittered } from "../../core/recipes/retry.ts";
import { type Scope, openScope } from "../../core/recipes/scope.ts";
import type { Endpoint, Endpoints } from "./endpoints.ts";
import { linesOf } from "./lines.ts";
import { isPrerenderInterrupt } from "./uncached.ts";
import type { WatchCall, WatchForm } from "../wire/wire.ts";
import { isOverloaded } from "./retry-policy.ts";
import { SilenceTimer, type Wait } from "./silence-timer.ts";
import type { StoreStatus } from "./store-status.ts";
import { type WatchConnection, WatchPolicy, hasFailed } from "./watch-policy.ts";
import { errTimedOut, withSubrequestLimit } from "./worker-limits.ts";
import { callListener } from "../../core/recipes/callbacks.ts";

/** A new connection counts as caught up after this time, in which missed changes or an error arrive. */
const SETTLE_MS = 250;
/** A timer that is later than this was held up by the process, which could not read its connection either. */
const FROZEN_MS = 250;

export interface Watched {
  readonly endpoints: Endpoints;
  readonly status: StoreStatus;
  /** The transports to use, best first. */
  forms(): readonly WatchForm[];
  /** How to watch from this revision on. */
  callFor(startRevision: number, form: WatchForm): WatchCall;
  /** @returns for a poll without changes, the revision that it has reached, or 0 @throws QuorateError if the store rejects it */
  open(endpoint: Endpoint, call: WatchCall, form: WatchForm, signal: AbortSignal): Promise<ReadableStream<Uint8Array> | number>;
  /** Reads the revision of the store linearizably. */
  readRevision(signal: AbortSignal): Promise<number>;
  /** Whether the next request has a new token, which may help after this error. An etcd refuses a token only in the stream. */
  renews(error: QuorateError): boolean;
}

/** A parsed line, of any wire. */
type Read = Partial<WatchBatch & { readonly kind: string; readonly memberRevision: number; readonly error: QuorateError }>;

/** Begins a watch. Nothing is sent before its first `next`. */
export function watchIterator(host: Host, request: WatchRequest, watched: Watched): AsyncIterator<WatchBatch, void> {
  const left = new AbortController();
  const steps = new ReconnectingWatch(host, request, watched).batches(left.signal);
  return {
    next: () => steps.next(),
    return: async () => {
      left.abort(); // `return()` cannot interrupt a waiting generator
      void steps.return();
      return { done: true, value: undefined };
    },
  };
}

class ReconnectingWatch {
  readonly #host: Host;
  readonly #request: WatchRequest;
  readonly #watched: Watched;
  readonly #policy: WatchPolicy;
  #nextRevision: number;
  /** Whether the token has been replaced since the store last sent something. */
  #hasRenewed = false;
  /** Whether it has continued before its `startRevision`, because the v1 API does not wait for a future one. */
  #hasBegunEarly = false;
  /** When the current connection was requested. */
  #openedMs = 0;
  #isFollowing: boolean | undefined;
  /** Whether a silence is still unexplained. etcd confirms a watch even without a leader, so only a read shows that it was idle. */
  #needsRead = false;

  constructor(host: Host, request: WatchRequest, watched: Watched) {
    this.#host = host;
    this.#request = request;
    this.#watched = watched;
    this.#policy = new WatchPolicy(watched.endpoints);
    this.#nextRevision = request.startRevision;
  }

  /** Whether a store that is behind the watch may only not have reached its start yet. */
  get #isWaitingForStart(): boolean {
    return this.#request.resumes !== true && this.#nextRevision <= this.#request.startRevision;
  }

  async *batches(left: AbortSignal): AsyncGenerator<WatchBatch, void, void> {
    const host = this.#host;
    const { signal, close } = openScope(host, [this.#request.signal, left]);
    try {
      while (!signal.aborted) {
        const connection = this.#policy.choose(this.#watched.forms());
        const scope = openScope(host, [signal]);
        try {
          const ending = yield* this.#receive(connection, scope, signal);
          if (ending === "upgrade") continue;
        } catch (thrown) {
          const error = withSubrequestLimit(thrown); // from a WebSocket
          if (signal.aborted || isPrerenderInterrupt(error)) throw error;
          if (this.#beginEarly(error)) continue;
          this.#report(false, signal);
          this.#handleError(connection, error);
        } finally {
          scope.close();
        }
        if (connection.form === "poll" && !hasFailed(connection)) this.#caughtUp(connection, signal);
        else this.#report(false, signal);
        await host.sleep(jittered(host, this.#policy.onEnded(connection)), signal);
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      close();
    }
  }

  /** Yields the changes that one connection delivers. @param signal of the whole watch */
  async *#receive(connection: WatchConnection, scope: Scope, signal: AbortSignal): AsyncGenerator<WatchBatch, "upgrade" | "end", void> {
    const { forms, callFor, open, readRevision } = this.#watched;
    if (this.#needsRead) await readRevision(scope.signal);
    this.#needsRead = false;
    const { endpoint, form } = connection;
    const [preferred] = forms();
    const call = callFor(this.#nextRevision, form);
    this.#openedMs = this.#host.monotonicMs();
    const timer = new SilenceTimer(this.#host, scope.signal, (wait) => this.#timeOut(wait, connection, call, scope));
    const inTime = <T>(work: Promise<T>): Promise<T> => timer.limit(work, this.#policy.timeoutMs(connection, call.silenceMs));
    const body = await inTime(open(endpoint, call, form, scope.signal));
    // The response may be the first to say that the store prefers a WebSocket.
    if (form === "stream" && forms()[0] !== preferred) return "upgrade";
    this.#policy.onOpened(connection);
    if (typeof body === "number") {
      connection.hasReceived = true;
      this.#hasRenewed = false;
      if (body >= this.#nextRevision) this.#nextRevision = body + 1;
      return "end";
    }
    const caughtUp = (): void => this.#caughtUp(connection, signal);
    const lines = linesOf(body, inTime);
    for (let line = await lines.next(); !line.done; line = await lines.next()) {
      if (!connection.hasReceived) this.#host.sleep(SETTLE_MS, scope.signal).then(caughtUp, () => {}); // rejects if it has ended before
      connection.hasReceived = true;
      if (this.#host.monotonicMs() - this.#openedMs > call.silenceMs) this.#policy.onStable();
      const step: Read | undefined = call.read(line.value);
      if (step?.error) throw step.error;
      this.#hasRenewed = false;
      if (this.#isFollowing) this.#watched.status.responded(this.#openedMs);
      signal.throwIfAborted();
      if (step?.memberRevision !== undefined) await this.#checkRevision(step.memberRevision, scope.signal);
      if (!step?.events) continue;
      this.#policy.onProgress();
      this.#nextRevision = step.revision! + 1;
      const { startRevision } = this.#request;
      const events = this.#hasBegunEarly ? step.events.filter(({ kv }) => kv.modRevision >= startRevision) : step.events;
      if (events.length > 0) yield { ...step, events } as WatchBatch;
    }
    return "end";
  }

  /**
   * etcd's watch waits for a revision that the store does not have, whereas the v1 API reports it.
   * @throws QuorateError `compacted` if the store has lost its data, and not if the member only lags
   */
  async #checkRevision(memberRevision: number, signal: AbortSignal): Promise<void> {
    const known = this.#nextRevision - 1;
    if (memberRevision >= known || this.#isWaitingForStart) return;
    const revision = await this.#watched.readRevision(signal);
    if (revision < known) throw errCompacted({ compactRevision: revision });
  }

  /** Closes a silent connection. If that may not be the store's fault, the next requests decide. */
  #timeOut({ beganMs, timeoutMs }: Wait, connection: WatchConnection, call: WatchCall, scope: Scope): void {
    const { status, endpoints } = this.#watched;
    const mayBeIdle = connection.hasReceived && call.lacksHeartbeats === true;
    this.#needsRead = connection.mayBeIdle = mayBeIdle;
    const wasFrozen = this.#host.monotonicMs() - beganMs > timeoutMs + FROZEN_MS;
    // The silence of one member says nothing about the others.
    const dueMs = endpoints.count === 1 ? beganMs : Infinity;
    if (!mayBeIdle && !wasFrozen) status.failed(errTimedOut(connection.endpoint.url), dueMs);
    connection.hasTimedOut = true;
    scope.close();
  }

  /** Moves the watch back to the store's revision, if that has not reached the start yet. @returns whether it has */
  #beginEarly(error: unknown): boolean {
    const isAhead = this.#isWaitingForStart && isQuorateError(error) && hasLostRevision(error, this.#request.startRevision - 1);
    if (!isAhead) return false;
    const nextRevision = Number(error.details["compactRevision"]) + 1;
    if (nextRevision === this.#nextRevision) return false;
    this.#nextRevision = nextRevision;
    this.#hasBegunEarly = true;
    return true;
  }

  /** @throws the error if it ends the watch */
  #handleError(connection: WatchConnection, error: unknown): void {
    if (isOutOfSubrequests(error)) throw error;
    connection.isUnavailable = isTransient(error);
    connection.isOverloaded = isOverloaded(error);
    if (connection.hasTimedOut) return;
    const { status } = this.#watched;
    // Errors that do not come from the store mean that the connection broke.
    if (!isQuorateError(error)) return status.failed(errConnectionLost(connection.endpoint.url, error));
    if (connection.isUnavailable) {
      this.#hasRenewed = false; // the new token may expire during the outage
      return status.failed(error);
    }
    status.responded(this.#openedMs);
    if (hasLostRevision(error, this.#nextRevision - 1)) {
      const message = `the store at ${status.url} is behind a revision that a reader knows, so it may have lost its data: reading it again`;
      this.#host.warn?.(message, message);
      // The reader may know only the revision of its last event, which the new store can have passed.
      throw errCompacted({ ...error.details, lostRevision: this.#nextRevision - 1 });
    }
    if (this.#hasRenewed || !this.#watched.renews(error)) throw error;
    this.#hasRenewed = true;
  }

  #caughtUp(connection: WatchConnection, signal: AbortSignal): void {
    this.#watched.status.responded(this.#openedMs);
    this.#policy.onCaughtUp(connection);
    this.#report(true, signal);
  }

  #report(isFollowing: boolean, signal: AbortSignal): void {
    if (signal.aborted) return;
    if (!isFollowing) this.#request.onInterrupted?.();
    if (isFollowing === this.#isFollowing) return;
    this.#isFollowing = isFollowing;
    callListener(this.#host, "onFollowing", () => this.#request.onFollowing?.(isFollowing));
  }
}
