/** Errors in the format of etcd's JSON gateway. */
import type { Bytes } from "../../../bytes/bytes.ts";
import { CODES, type ErrorCode } from "../../../errors.ts";
import { type OnInternalError, type Sourced, asQuorateError, statusOf } from "../../http/error-table.ts";
import type { ApiReply } from "../../http/exchange.ts";
import { quoteText } from "../codec/json-codec.ts";

const JSON_TYPE = Object.freeze({ "content-type": "application/json" });

/** The reply of etcd's gateway to a failed request: `{"error", "message", "code"}`, with the message twice. */
export function v3Error(error: unknown, onInternalError: OnInternalError, request: Sourced): ApiReply {
  const { code, message } = asQuorateError(error, onInternalError, request);
  return v3ErrorReply(code, message);
}

/** The same for a code and a message. */
export function v3ErrorReply(code: ErrorCode, message: string): ApiReply {
  const text = quoteText(message);
  const body = `{"error":${text},"message":${text},"code":${CODES[code]}}` as Bytes;
  return { status: statusOf(code), headers: JSON_TYPE, body };
}
