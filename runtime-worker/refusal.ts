/** Error responses of the Worker itself, as opposed to a store. */
import type { NotChosen } from "../core/api/http/choose-namespace.ts";

/** Error response of the Worker itself, as problem details (RFC 9457) like in the v1 API. */
export function refusal(status: number, reason: string, detail: string, headers: Readonly<Record<string, string>> = {}): Response {
  return new Response(JSON.stringify({ type: "about:blank", title: reason.replaceAll("_", " "), status, code: reason, detail }), {
    status,
    headers: { "content-type": "application/problem+json", "cache-control": "no-store", ...headers },
  });
}

/** Error response for an `/admin` request that is not from the owner. */
export function adminRequired(): Response {
  return refusal(401, "unauthenticated", "the header Authorization must be: Bearer ADMIN_TOKEN", { "www-authenticate": "Bearer" });
}

/** Error response for an unknown namespace. */
export function noNamespace({ status, why }: NotChosen): Response {
  return refusal(status, status === 404 ? "no_such_namespace" : "bad_field", why);
}
