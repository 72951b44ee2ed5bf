/**
 * Ends a long poll or a stream when waiting has become wrong: its token is revoked, the server stops, or the member has no leader and so
 * receives no changes. The first two are only watched once the handler asks for its signal, so a call that need not wait does not pay for
 * them. A missing leader also blocks the reads and writes that precede the wait.
 */
import { type Bytes, ascii } from "../../../bytes/bytes.ts";
import { type QuorateError, errInvalidAuthToken, errNoLeader, errWaitCanceled } from "../../../errors.ts";
import type { Eventually } from "../../../flow/eventually.ts";
import type { OnRevoked } from "../../../replica/member.ts";
import type { ApiReply, ReplySink } from "../../http/exchange.ts";
import { problemOf } from "../../http/problem.ts";
import type { Call } from "./operation.ts";
import { STREAM_HEADERS } from "./waiting.ts";

/** One run of a handler that may wait or stream. */
export class LongCall {
  readonly #call: Call;
  readonly #isPoll: boolean;
  /** Answers the client before the handler has ended, because its cleanup may need a leader. Set while it runs. */
  #reject: ((error: QuorateError) => void) | undefined;
  #ended: AbortController | undefined;
  readonly #subscriptions: ((() => void) | undefined)[] = [];

  /** @param isPoll false for a stream, which reports a stop or a missing leader as its last event */
  constructor(call: Call, isPoll: boolean) {
    this.#call = call;
    this.#isPoll = isPoll;
  }

  /** @throws QuorateError invalidAuthToken; stopped; noLeader, with an unknown outcome if the handler has proposed a write */
  async run(handle: (call: Call) => Eventually<ApiReply>): Promise<ApiReply> {
    try {
      const reply = await new Promise<ApiReply>((resolve, reject) => {
        this.#reject = reject;
        if (this.#isPoll) this.#subscriptions.push(this.#call.services.member.onLeaderless?.(() => this.#failWithoutLeader()));
        if (this.#ended?.signal.aborted !== true) Promise.resolve(handle(this.#call)).then(resolve, reject);
      });
      const { body, headers } = reply;
      if (typeof body !== "function" || headers["content-type"] !== STREAM_HEADERS["content-type"]) return reply;
      const { onRevoked } = this.#call.member;
      return onRevoked === undefined ? reply : { ...reply, body: (sink) => body(endingOnRevocation(sink, onRevoked)) };
    } finally {
      this.#reject = undefined;
      for (const unsubscribe of this.#subscriptions) unsubscribe?.();
    }
  }

  /** See `Call.signal`. */
  get signal(): AbortSignal {
    if (this.#ended === undefined) this.#watch();
    return this.#ended!.signal;
  }

  #fail(error: QuorateError): void {
    this.#reject?.(error);
    (this.#ended ??= new AbortController()).abort(error);
  }

  #failWithoutLeader(): void {
    this.#fail(errNoLeader(this.#call.store.hasProposed ? { outcome: "unknown" } : {}));
  }

  #watch(): void {
    const { request, member, services } = this.#call;
    const ended = (this.#ended = new AbortController());
    request.onHangUp?.((why = errWaitCanceled()) => ended.abort(why));
    if (this.#reject === undefined) return;
    this.#subscriptions.push(member.onRevoked?.(() => this.#fail(errInvalidAuthToken())));
    if (!this.#isPoll) return;
    // A handler that writes answers by itself, because it may have just claimed something.
    const isRead = request.method === "GET" || request.method === "HEAD";
    this.#subscriptions.push(services.waits?.add((error) => (isRead ? this.#fail(error) : ended.abort(error))));
  }
}

/** To the producer of the events, a revocation looks like a client that has disconnected. */
function endingOnRevocation(sink: ReplySink, onRevoked: OnRevoked): ReplySink {
  let isOver = false;
  let isBetweenEvents = true;
  let onClose: (() => void) | undefined;
  const close = (): void => {
    isOver = true;
    unsubscribe();
    onClose?.();
    onClose = undefined;
  };
  const unsubscribe: () => void = onRevoked(() => {
    // Clients discard an event that is cut short.
    if (isBetweenEvents) sink.write(ascii(`event: error\ndata: ${JSON.stringify(problemOf(errInvalidAuthToken()))}\n\n`));
    sink.end();
    close(); // at once, even if the client does not read
  });
  sink.onClose(close);
  return {
    write: (chunk: Bytes) => {
      isBetweenEvents = chunk.endsWith("\n\n");
      return isOver || sink.write(chunk);
    },
    onDrain: (resume) => sink.onDrain(resume),
    onClose: (listener) => (isOver ? listener() : void (onClose = listener)),
    end: () => {
      unsubscribe();
      if (!isOver) sink.end();
    },
    closeIfUnacknowledged: (timeoutMs) => sink.closeIfUnacknowledged?.(timeoutMs),
  };
}
