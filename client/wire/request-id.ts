/** Idempotency keys that the client generates, so that a request that a proxy delivers twice takes effect once. */
import { hexOf } from "../../core/bytes/digest.ts";
import { errBadField } from "../../core/errors.ts";
import type { Host } from "../../core/recipes/client-port.ts";
import { REQUEST_ID_PREFIX } from "../../core/recipes/request-id.ts";
import type { Call } from "./wire.ts";

/** Generates the ID of one request. */
export function newRequestId(host: Pick<Host, "randomBytes">): string {
  return REQUEST_ID_PREFIX + hexOf(host.randomBytes(12));
}

/** Like `keyOrRequestId`, for writes that are retried after an unknown outcome in either case. */
export function repeatableKey(host: Pick<Host, "randomBytes">, idempotencyKey?: string): ReturnType<typeof idempotencyHeader> {
  return idempotencyHeader(idempotencyKey ?? newRequestId(host));
}

/** Returns the header that identifies one request. Every attempt of a call must send the same one. */
export function requestId(host: Pick<Host, "randomBytes">): { readonly headers: Readonly<Record<string, string>> } {
  return { headers: { "idempotency-key": newRequestId(host) } };
}

/**
 * Identifies a write by the caller's key, or else by a request ID. With a key, the client always retries after an unknown outcome;
 * with a request ID, only in the cases that retry-policy.ts describes.
 * @throws QuorateError `badField`
 */
export function keyOrRequestId(host: Pick<Host, "randomBytes">, idempotencyKey: string | undefined): ReturnType<typeof idempotencyHeader> {
  return idempotencyKey === undefined ? { ...requestId(host), repeatable: false } : idempotencyHeader(idempotencyKey);
}

/** The parts of a call that make it safe to repeat, if the caller has given a key. @throws QuorateError `badField` */
export function idempotencyHeader(idempotencyKey: string | undefined): Pick<Call<unknown>, "headers" | "repeatable"> {
  if (idempotencyKey === undefined) return { repeatable: false };
  // The key is sent as a header.
  if (!/^[\x21-\x7e]{1,256}$/.test(idempotencyKey))
    throw errBadField("idempotencyKey", "idempotencyKey: must have 1 to 256 visible ASCII characters");
  return { repeatable: true, headers: { "idempotency-key": idempotencyKey } };
}
