/** Refusals that come from the Worker itself, and not from a store. */
import type { NotChosen } from "../core/api/http/choose-namespace.ts";

/** Error response of the Worker itself, as problem details (RFC 9457) like in the v1 API. */
export function refusal(status: number, reason: string, detail: string, headers: Readonly<Record<string, string>> = {}): Response {
  return new Response(JSON.stringify({ type: "about:blank", title: reason.replaceAll("_", " "), status, code: reason, detail }), {
    status,
    headers: { "content-type": "application/problem+json", "cache-control": "no-store", ...headers },
  });
}

/** Error response to a request under `/admin` of somebody else than the owner. */
export function noRightToAdminister(): Response {
  return refusal(401, "unauthenticated", "the header Authorization must be: Bearer ADMIN_TOKEN", { "www-authenticate": "Bearer" });
}

/** Error response to a request for a namespace that there is not. */
export function noNamespace({ status, why }: NotChosen): Response {
  return refusal(status, status === 404 ? "no_such_namespace" : "bad_field", why);
}
