/**
 * The `grpc-timeout` header of the JSON gateway, such as `5S` or `300m`. At the deadline, a request waiting for a lock or an election
 * leaves the wait queue, and watches and other streams are closed. All other requests are short. Source: grpc-gateway 1.9,
 * runtime/context.go.
 */
import { QuorateError } from "../../../errors.ts";
import { v3ErrorReply } from "./error-reply.ts";
import type { ApiReply, ApiRequest, Handler, ReplySink, Route } from "../../http/exchange.ts";
import { Cancellation } from "../services/cancellation.ts";
import { streamError } from "./stream.ts";
import type { Every } from "../watch/watch.ts";

const DEADLINE_EXCEEDED = new QuorateError("deadlineExceeded", "timeout", "context deadline exceeded");
const TIMEOUT_REPLY = v3ErrorReply(DEADLINE_EXCEEDED.code, DEADLINE_EXCEEDED.message);
const TIMEOUT_LINE = streamError(DEADLINE_EXCEEDED, () => {}, {});

/** Milliseconds of each unit of `grpc-timeout`, here and over gRPC. */
export const TIMEOUT_UNIT_MS: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 1e-3, n: 1e-6 };
const INT64_MAX = 2n ** 63n - 1n;
/** The longest delay that host timers support, about 25 days. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** Parses the header as the gateway does, with signs and more digits than gRPC allows. @returns undefined if it is malformed */
function timeoutMs(text: string): number | undefined {
  const [, digits, unit] = /^([+-]?\d+)([HMSmun])$/.exec(text) ?? [];
  return digits === undefined || Math.abs(Number(digits)) > INT64_MAX ? undefined : Number(digits) * TIMEOUT_UNIT_MS[unit!]!;
}

/** Wraps a handler so that it respects the header. @param kind of the route. @param every starts a repeating timer */
export function withTimeout(handle: Handler, kind: Route["kind"], every: Every): Handler {
  return (request) => {
    const text = request.header("grpc-timeout");
    if (text === undefined || text === "") return handle(request);
    const ms = timeoutMs(text);
    if (ms === undefined) return v3ErrorReply("invalidArgument", `invalid grpc-timeout: ${text}`);
    if (ms < 0) return TIMEOUT_REPLY;
    if (ms === 0) return handle(request); // no limit
    const limit: Limit = (onTimeout) => every(Math.min(ms, TIMER_MS_MAX), onTimeout);
    return kind === "waiting" ? replyWithin(request, handle, limit) : streamWithin(request, handle, limit);
  };
}

/** Starts the timer. @returns a function that stops it */
type Limit = (onTimeout: () => void) => () => void;

/** At the deadline, cancels the handler as if the client had disconnected. */
async function replyWithin(request: ApiRequest, handle: Handler, limit: Limit): Promise<ApiReply> {
  const { method, path, query, body, certificateName, act, source } = request;
  const cancellation = new Cancellation();
  request.onHangUp?.(() => cancellation.cancel());
  let timedOut = false;
  const stop = limit(() => {
    timedOut = true;
    cancellation.cancel();
  });
  try {
    const header = (name: string): string | undefined => request.header(name);
    const onHangUp = (listener: () => void): void => void cancellation.onCancel(listener);
    const reply = await handle({ method, path, query, body, certificateName, act, source, header, onHangUp });
    return timedOut && reply.status !== 200 ? TIMEOUT_REPLY : reply;
  } finally {
    stop();
  }
}

async function streamWithin(request: ApiRequest, handle: Handler, limit: Limit): Promise<ApiReply> {
  const reply = await handle(request);
  const { body } = reply;
  return typeof body !== "function" ? reply : { ...reply, body: (sink) => body(endingSink(sink, limit)) };
}

function endingSink(sink: ReplySink, limit: Limit): ReplySink {
  const end = (): void => {
    stop();
    sink.end();
  };
  const stop = limit(() => {
    sink.write(TIMEOUT_LINE);
    end();
  });
  return {
    write: (chunk, lineBytes) => sink.write(chunk, lineBytes),
    onDrain: (resume) => sink.onDrain(resume),
    onClose: (closed) =>
      sink.onClose(() => {
        stop();
        closed();
      }),
    end,
  };
}
