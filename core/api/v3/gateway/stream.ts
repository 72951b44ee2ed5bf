/**
 * Formats streaming replies like etcd's gateway: one JSON object `{"result": …}` per line, and at most one `{"error": …}`, which comes last
 * and has no line break.
 * Source: grpc-gateway 1.9, ForwardResponseStream.
 */
import type { Bytes } from "../../../bytes/bytes.ts";
import { CODES, isQuorateError } from "../../../errors.ts";
import { type OnInternalError, asQuorateError, statusOf, statusText } from "../../http/error-table.ts";
import { v3Error, v3ErrorReply } from "./error-reply.ts";
import type { ApiReply } from "../../http/exchange.ts";
import type { Credentials } from "../../../access/credentials.ts";
import { quoteText } from "../codec/json-codec.ts";

export const STREAM_HEADERS = Object.freeze({ "content-type": "application/json" });

/** The prefix and suffix of each message. */
export const AROUND_MESSAGE = ['{"result":', "}\n"] as const;

/** @param message a message as JSON */
export function streamMessage(message: Bytes): Bytes {
  return (AROUND_MESSAGE[0] + message + AROUND_MESSAGE[1]) as Bytes;
}

/** The last line of a stream that fails. */
export function streamError(error: unknown, onInternalError: OnInternalError, request: Pick<Credentials, "source">): Bytes {
  const { code, message } = asQuorateError(error, onInternalError, request);
  const status = statusOf(code);
  const text = quoteText(message);
  return `{"error":{"grpc_code":${CODES[code]},"http_code":${status},"message":${text},"http_status":"${statusText(status)}"}}` as Bytes;
}

/** The reply if a stream cannot be started. Most errors are reported as for other requests, but this one as in a stream. */
export function refusedStream(error: unknown, onInternalError: OnInternalError, request: Pick<Credentials, "source">): ApiReply {
  if (!isQuorateError(error) || error.reason !== "notForLearner") return v3Error(error, onInternalError, request);
  return { status: statusOf(error.code), headers: STREAM_HEADERS, body: streamError(error, onInternalError, request) };
}

/** The reply to a streaming request whose first message is invalid. etcd's gateway reports code 2 here, not 3 as for other requests. */
export function unreadableStream(error: unknown, onInternalError: OnInternalError, request: Pick<Credentials, "source">): ApiReply {
  const { reason, code, message } = asQuorateError(error, onInternalError, request);
  return v3ErrorReply(reason === "badJson" ? "unknown" : code, message);
}
