/**
 * Identifies a write, so that it takes effect once even if it is retried, or a proxy delivers it twice. It is identified by the caller's
 * idempotency key, or else by a generated request ID. Every attempt of a call must send the same one.
 */
import { hexOf } from "../../core/bytes/digest.ts";
import { errBadField } from "../../core/errors.ts";
import type { Host } from "../../core/recipes/client-port.ts";
import { REQUEST_ID_PREFIX } from "../../core/recipes/request-id.ts";
import type { Call } from "./wire.ts";

/** The parts of a call that identify it, and decide whether it is retried after an unknown outcome. */
export type RequestIdentity = Required<Pick<Call<unknown>, "headers" | "repeatable">>;

/** For a write that is retried after an unknown outcome, even if the store may not recognize the repeat. @throws QuorateError `badField` */
export function alwaysRetried(host: Pick<Host, "randomBytes">, idempotencyKey?: string): RequestIdentity {
  return { headers: idempotencyHeader(idempotencyKey ?? newRequestId(host)), repeatable: true };
}

/**
 * For a write that is retried only if the store recognizes the repeat. It always does with the caller's key. For a request ID, see
 * `repeatSafety` in transport/retry-policy.ts.
 * @throws QuorateError `badField`
 */
export function retriedIfRecognized(host: Pick<Host, "randomBytes">, idempotencyKey?: string): RequestIdentity {
  const key = idempotencyKey ?? newRequestId(host);
  return { headers: idempotencyHeader(key), repeatable: key === idempotencyKey };
}

/** Generates the ID of one request. */
export function newRequestId(host: Pick<Host, "randomBytes">): string {
  return REQUEST_ID_PREFIX + hexOf(host.randomBytes(12));
}

/** @throws QuorateError `badField` if a header cannot contain the key */
export function idempotencyHeader(key: string): RequestIdentity["headers"] {
  if (!/^[\x21-\x7e]{1,256}$/.test(key)) throw errBadField("idempotencyKey", "idempotencyKey: must have 1 to 256 visible ASCII characters");
  return { "idempotency-key": key };
}
