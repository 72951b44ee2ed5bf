/**
 * Tells the `idempotent` middleware which service a request was for. The instances of a service may each have their own host name, and a
 * retry usually reaches another one.
 */

export const SERVICE_HEADER = "quorate-service";

/** Names the service in a request with an idempotency key, unless it forwards the host that its first sender has asked for. */
export function nameService(headers: Headers, name: string): void {
  if (!headers.has("idempotency-key")) return;
  if (headers.has("x-forwarded-host")) headers.delete(SERVICE_HEADER);
  else headers.set(SERVICE_HEADER, encodeURIComponent(name));
}
