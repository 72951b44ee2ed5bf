/** Ends long polls and event streams when their scoped token is revoked, whatever they are waiting for. */
import { type Bytes, ascii } from "../../../bytes/bytes.ts";
import { errInvalidAuthToken } from "../../../errors.ts";
import { whenAborted } from "../../../recipes/when-aborted.ts";
import type { Member, OnRevoked } from "../../../replica/member.ts";
import type { ApiReply, ReplySink } from "../../http/exchange.ts";
import { problemOf } from "../../http/problem.ts";
import { STREAM_HEADERS } from "./waiting.ts";

interface LongCall {
  readonly member: Pick<Member, "onRevoked">;
  readonly signal: AbortSignal;
}

/** Wraps the handler of an operation that may wait or stream. The handler then fails with `invalidAuthToken`. */
export function untilRevoked<C extends LongCall>(
  handle: (call: C) => Promise<ApiReply> | ApiReply,
): (call: C) => Promise<ApiReply> | ApiReply {
  const handleRevocable = async (call: C, onRevoked: OnRevoked): Promise<ApiReply> => {
    const ended = new AbortController();
    let unsubscribe = (): void => {};
    try {
      const reply = await new Promise<ApiReply>((resolve, reject) => {
        unsubscribe = onRevoked(() => {
          const error = errInvalidAuthToken();
          reject(error);
          ended.abort(error);
        });
        whenAborted(call.signal, () => ended.abort(call.signal.reason));
        Promise.resolve(handle({ ...call, signal: ended.signal })).then(resolve, reject);
      });
      const { body, headers } = reply;
      if (typeof body !== "function" || headers["content-type"] !== STREAM_HEADERS["content-type"]) return reply;
      return { ...reply, body: (sink) => body(endingOnRevocation(sink, onRevoked)) };
    } finally {
      unsubscribe();
    }
  };
  return (call) => {
    const { onRevoked } = call.member;
    return onRevoked === undefined ? handle(call) : handleRevocable(call, onRevoked);
  };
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
