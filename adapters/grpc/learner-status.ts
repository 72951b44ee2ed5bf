/**
 * Chooses the status code with which a learner refuses a unary call, because clients try another endpoint only for the code that they know.
 * etcd sent UNAVAILABLE up to 3.5, and sends FAILED_PRECONDITION since 3.6. Streams always get UNAVAILABLE: for any other code, Go's client
 * ends a watch instead of opening it again. Source: `isSafeRetry` and `isHaltErr` of etcd's client
 */
import type { ErrorCode } from "../../core/errors.ts";

/** @param header reads a header of the call */
export function learnerCode(header: (name: string) => string | undefined): ErrorCode {
  const version = header("client-api-version");
  // Only Go's client sends its version. Those on other gRPC libraries, and early ones of Go, retry what gRPC defines as transient.
  const needsUnavailable = version === undefined ? /\bgrpc-/.test(header("user-agent") ?? "") : /^3\.[0-5]\b/.test(version);
  return needsUnavailable ? "unavailable" : "failedPrecondition";
}
