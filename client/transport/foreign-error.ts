/** Classifies responses that are not in the store's protocol. */
import { QuorateError, errConnectionLost } from "../../core/errors.ts";
import type { CallResponse } from "./process-batches.ts";

/** The error for a response from a proxy or middleware. Rejected credentials are not an outage, so no retry or fallback applies. */
export function foreignError(url: string, { status, headers }: CallResponse, body: string): QuorateError {
  // The title of an HTML page says enough, and often repeats the status.
  const summary = /<title>(?:\d{3} )?([^<]+)/i.exec(body)?.[1] ?? body;
  const text = `response ${status} ${summary.slice(0, 200).replace(/\s+/g, " ").trim()}`;
  if (status === 403) return new QuorateError("permissionDenied", "permissionDenied", `${url} denied access: ${text}`);
  if (status === 413) return new QuorateError("invalidArgument", "requestTooLarge", `the request is too large for ${url}: ${text}`);
  // A malformed bearer token gets 400 with a challenge (RFC 6750).
  if (status === 401 || (status === 400 && headers.get("www-authenticate")))
    return new QuorateError("unauthenticated", "invalidAuthToken", `${url} requires a valid token: ${text}`);
  if (status > 405 || status === 400) return errConnectionLost(url, `unexpected ${text}`);
  // Quorate, etcd and Traefik send this text for a path without a route. Any other page proves nothing: a proxy whose own error page is
  // missing can send 404 after it has forwarded the request.
  const reason = status === 404 && body === "404 page not found\n" ? "unreachable" : "connectionLost";
  const message = `check that ${url} is the address of the store: unexpected ${text.trim()}`;
  return new QuorateError("unavailable", reason, message, { url, httpStatus: status });
}
