/**
 * How etcd's gateway reports an error. The HTTP status follows from the code as in etcd 3.4's gateway
 * (grpc-gateway 1.9: FailedPrecondition is 412 there, 400 from etcd 3.5 on). The v2 view has its own numbers and statuses, next to its replies.
 */
import { type ErrorCode, QuorateError, isQuorateError } from "../../errors.ts";
import type { Credentials, RequestSource } from "../../access/credentials.ts";

const STATUS: Readonly<Record<ErrorCode, number>> = {
  canceled: 408,
  unknown: 500,
  invalidArgument: 400,
  deadlineExceeded: 504,
  notFound: 404,
  alreadyExists: 409,
  permissionDenied: 403,
  resourceExhausted: 429,
  failedPrecondition: 412,
  aborted: 409,
  outOfRange: 400,
  unimplemented: 501,
  internal: 500,
  unavailable: 503,
  dataLoss: 500,
  unauthenticated: 401,
};

const STATUS_TEXT: Readonly<Record<number, string>> = {
  400: "Bad Request",
  401: "Unauthorized",
  403: "Forbidden",
  404: "Not Found",
  405: "Method Not Allowed",
  408: "Request Timeout",
  409: "Conflict",
  410: "Gone",
  412: "Precondition Failed",
  413: "Content Too Large",
  422: "Unprocessable Content",
  423: "Locked",
  429: "Too Many Requests",
  431: "Request Header Fields Too Large",
  499: "Client Closed Request",
  500: "Internal Server Error",
  501: "Not Implemented",
  503: "Service Unavailable",
  504: "Gateway Timeout",
  507: "Insufficient Storage",
};

/** The HTTP status of a code in etcd 3.4's gateway. */
export function statusOf(code: ErrorCode): number {
  return STATUS[code];
}

export function statusText(status: number): string {
  return STATUS_TEXT[status] ?? "Error";
}

/** Called if a handler throws an unexpected error. @param source of the request, if known */
export type OnInternalError = (error: unknown, source?: RequestSource) => void;

/** A request that knows its source. */
export type Sourced = Pick<Credentials, "source">;

const BUG = new QuorateError("internal", "internal", "internal error; the log of the server has the details");

/**
 * Returns expected errors unchanged. Anything else is a bug: it is reported, and the client only learns that there was an internal error.
 */
export function asQuorateError(error: unknown, onInternalError: OnInternalError, request: Sourced): QuorateError {
  if (isQuorateError(error)) return error;
  onInternalError(error, request.source);
  return BUG;
}
