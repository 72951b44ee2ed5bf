/**
 * A watch that survives its connections. When a connection ends, breaks or goes silent, or its member has no leader, the watch is opened
 * again, preferably at another endpoint, from the revision after the last one delivered.
 */
import { type QuorateError, isQuorateError } from "../../core/errors.ts";
import type { Host, WatchBatch, WatchRequest } from "../../core/recipes/client-port.ts";
import { isTransient, jittered } from "../../core/recipes/retry.ts";
import { openScope } from "../../core/recipes/scope.ts";
import type { Endpoint, Endpoints } from "./endpoints.ts";
import { linesOf } from "./lines.ts";
import { isPrerenderInterrupt } from "./uncached.ts";
import type { WatchCall, WatchForm } from "../wire/wire.ts";

/** Timeout for the beginning of the response. */
const OPEN_MS = 10_000;
/** The same while there are other endpoints to try. */
const FAILOVER_OPEN_MS = 3_000;
/** Limit of the factor by which timeouts grow, for a link on which one message takes longer than they allow. */
const BACKOFF_MAX = 8;
/** A new connection counts as caught up after this time, in which missed changes or an error arrive. */
const SETTLE_MS = 250;
const RETRY_MS = 100;
/** Low, so that a watch resumes soon after an outage. */
const RETRY_MS_MAX = 1_000;
/** Mean delay before an overloaded store is asked again. */
const OVERLOADED_MS = 5_000;

/** Number of polls before a better transport is tried again. */
const POLLS_MAX = 64;

export interface Watched {
  readonly endpoints: Endpoints;
  /** The transports to use, best first. */
  forms(): readonly WatchForm[];
  /** How to watch from this revision on. */
  callFor(startRevision: number, form: WatchForm): WatchCall;
  /** @returns for a poll without changes, the revision that it has reached, or 0 @throws QuorateError if the store rejects it */
  open(endpoint: Endpoint, call: WatchCall, form: WatchForm, signal: AbortSignal): Promise<ReadableStream<Uint8Array> | number>;
  /** Whether the next request has a new token, which may help after this error. An etcd refuses a token only in the stream. */
  renews(error: QuorateError): boolean;
}

/** A parsed line, of any wire. */
type Read = Partial<WatchBatch & { readonly kind: string; readonly error: QuorateError }>;

/** Whether the Durable Object of a hosted store has too much work. */
export const isOverloaded = (error: unknown): boolean => isQuorateError(error) && error.details["overloaded"] === true;

/** Begins a watch. Nothing is sent before its first `next`. */
export function watchIterator(
  host: Host,
  { startRevision, signal: given, onFollowing }: WatchRequest,
  { endpoints, forms, callFor, open, renews }: Watched,
): AsyncIterator<WatchBatch, void> {
  const left = new AbortController();

  async function* batches(): AsyncGenerator<WatchBatch, void, void> {
    const { signal, close } = openScope(host, [given, left.signal]);
    let next = startRevision;
    /** Number of transports that have delivered nothing, because an intermediary blocks them. */
    let skipped = 0;
    let polls = 0;
    /** Whether the token has been replaced since the store last sent something. */
    let renewed = false;
    /** Endpoints that have failed since the watch last worked. */
    const tried = new Set<Endpoint>();
    /** Number of consecutive attempts that got no response. */
    let unanswered = 0;
    let backoff = 1;
    let wasFollowing: boolean | undefined;
    const report = (isFollowing: boolean): void => {
      if (isFollowing !== wasFollowing && !signal.aborted) onFollowing?.((wasFollowing = isFollowing));
    };
    try {
      for (let retryMs = RETRY_MS; ; retryMs = Math.min(2 * retryMs, RETRY_MS_MAX)) {
        signal.throwIfAborted();
        const all = forms();
        const form = all[skipped % all.length]!;
        const call = callFor(next, form);
        const endpoint = endpoints.choose(tried);
        const connection = openScope(host, [signal]);
        const openedMs = host.monotonicMs();
        const streamOpenMs = endpoints.count > Math.max(1, unanswered) ? FAILOVER_OPEN_MS : OPEN_MS;
        const openMs = form === "poll" ? Math.min(OPEN_MS, backoff * call.silenceMs) : streamOpenMs;
        let hasReceived = false;
        let failed = false;
        let overloaded = false;
        const settled = (): void => {
          if (form !== "poll") retryMs = RETRY_MS; // a wire may poll without waiting
          tried.clear();
          report(true);
        };
        let silent = false;
        const inTime = async <T>(work: Promise<T>): Promise<T> => {
          const timer = new AbortController();
          const expired = (): void => {
            silent = true;
            connection.close();
          };
          host.sleep(hasReceived ? backoff * call.silenceMs : openMs, timer.signal).then(expired, () => {}); // rejects if the work was done in time
          try {
            return await work;
          } finally {
            timer.abort();
          }
        };
        try {
          const body = await inTime(open(endpoint, call, form, connection.signal));
          // The response may be the first to say that the store prefers a WebSocket.
          if (form === "stream" && forms()[0] !== all[0]) continue;
          if (form === "poll" && ++polls % POLLS_MAX === 0) skipped = 0;
          const isEmpty = typeof body === "number";
          hasReceived = isEmpty;
          if (isEmpty && body >= next) next = body + 1;
          const lines = isEmpty ? null : linesOf(body, inTime);
          while (lines !== null) {
            const line = await lines.next();
            if (line.done) break;
            if (!hasReceived) host.sleep(SETTLE_MS, connection.signal).then(settled, () => {}); // rejects if it has ended before
            hasReceived = true;
            if (host.monotonicMs() - openedMs > call.silenceMs) backoff = 1;
            const step: Read | undefined = call.read(line.value);
            if (step?.error) throw step.error;
            renewed = false;
            signal.throwIfAborted();
            if (!step?.events) continue;
            retryMs = RETRY_MS;
            next = step.revision! + 1;
            if (step.events.length > 0) yield step as WatchBatch;
          }
        } catch (error) {
          // Errors that do not come from the store mean that the connection broke, or was silent for too long.
          if (signal.aborted || isPrerenderInterrupt(error)) throw error;
          failed = isTransient(error);
          overloaded = isOverloaded(error);
          report(false);
          if (isQuorateError(error) && !isTransient(error) && !connection.signal.aborted && (renewed || !(renewed = renews(error))))
            throw error;
        } finally {
          connection.close();
        }
        failed ||= silent || !hasReceived;
        if (form === "poll" && !failed) settled();
        else report(false);
        if (failed) {
          endpoints.failed(endpoint);
          if (tried.add(endpoint).size === endpoints.count) tried.clear();
        }
        if (silent && (hasReceived || form === "poll")) backoff = Math.min(2 * backoff, BACKOFF_MAX);
        // One unresponsive member does not show that a transport is blocked. A WebSocket does not report why it failed to open.
        if (hasReceived) unanswered = 0;
        else if (!overloaded && (silent || form === "socket") && ++unanswered % endpoints.count === 0) skipped++;
        await host.sleep(jittered(host, overloaded ? OVERLOADED_MS : retryMs), signal);
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      close();
    }
  }

  const steps = batches();
  return {
    next: () => steps.next(),
    return: async () => {
      left.abort(); // `return()` cannot interrupt a waiting generator
      void steps.return();
      return { done: true, value: undefined };
    },
  };
}
