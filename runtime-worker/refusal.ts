/** Error responses of the Worker itself, as opposed to a store. */
import { Access } from "../core/api/http/access.ts";
import type { NotChosen } from "../core/api/http/choose-namespace.ts";
import { headersFor } from "../core/api/admin/namespace-admin.ts";
import { problemOf } from "../core/api/http/problem.ts";
import { pathAndQuery } from "../core/api/http/exchange-fetch.ts";
import { errorReply } from "../core/api/http/pages.ts";
import { QuorateError, isQuorateError } from "../core/errors.ts";
import { explainLimit } from "./platform-limits.ts";
import { type Env, type SettingError, corsOriginsOf } from "./settings.ts";
import { isOverloaded, isRead } from "./stubs.ts";

/** When a client may send its request again. */
const RETRY_AFTER_SECONDS = { failed: 1, overloaded: 5 } as const;

/**
 * Error response of the Worker itself, as problem details (RFC 9457) like in the v1 API.
 * @param fields further fields of the problem
 */
export function refusal(
  status: number,
  reason: string,
  detail: string,
  headers: Readonly<Record<string, string>> = {},
  fields: object = {},
): Response {
  const problem = { type: "about:blank", title: reason.replaceAll("_", " "), status, code: reason, detail, outcome: "none", ...fields };
  return new Response(JSON.stringify(problem), {
    status,
    headers: { "content-type": "application/problem+json", "cache-control": "no-store", ...headers },
  });
}

/** Error response for an `/admin` request, the same as on Node. @throws the error if it is unexpected, or if the storage has failed */
export function adminRefusal(error: unknown): Response {
  if (!isQuorateError(error) || error.reason === "notStored") throw error;
  const problem = problemOf(error);
  return refusal(problem.status, problem.code, problem.detail, headersFor(error), problem);
}

interface Failure {
  /** Relative to the store. */
  readonly path: string;
  readonly corsOrigins: readonly string[];
  readonly error: unknown;
}

/** Lets the pages of allowed origins read an error response. */
function withCors(response: Response, request: Request, { path, corsOrigins }: Omit<Failure, "error">): Response {
  const access = new Access({ corsOrigins, hosts: ["*"] });
  const isPreflight = request.method === "OPTIONS";
  const cors = {
    ...access.corsFor(request.headers.get("origin") ?? undefined, path, isPreflight),
    ...(!access.openToAll && { vary: "origin" }),
  };
  // After a failed preflight, a browser would not let the page see this error.
  if (isPreflight) return new Response(null, { status: 204, headers: cors });
  for (const [name, value] of Object.entries(cors)) response.headers.set(name, value);
  return response;
}

/** Error response for a request that its object has not answered. The platform does not say whether a write has happened. */
export function unavailable(request: Request, { path, corsOrigins, error }: Failure): Response {
  const overloaded = isOverloaded(error);
  const seconds = RETRY_AFTER_SECONDS[overloaded ? "overloaded" : "failed"];
  const usual = overloaded ? "the namespace is overloaded: send fewer requests" : "the namespace did not respond: try again";
  const detail = explainLimit(error) ?? usual;
  const fields = { outcome: isRead(request, path) ? "none" : "unknown", retryAfterMs: seconds * 1_000, ...(overloaded && { overloaded }) };
  return withCors(refusal(503, "unavailable", detail, { "retry-after": String(seconds) }, fields), request, { path, corsOrigins });
}

/** Error response for an invalid variable, in the format of the request's API. Clients would take any other format for an outage. */
export function badSetting(request: Request, env: Env, error: SettingError): Response {
  const path = pathAndQuery(request.url).path.replace(/^\/ns\/[^/]+/, "");
  const readers = { path, corsOrigins: corsOriginsOf(env) };
  const message = `the store's Worker is misconfigured: ${error.message}`;
  const isEtcdApi = /^\/(v2|v3|v3beta)\//.test(path);
  if (!isEtcdApi) return withCors(refusal(500, "bad_setting", message), request, readers);
  const { body, headers } = errorReply(path, new QuorateError("failedPrecondition", "badSetting", message));
  return withCors(new Response(body as string, { status: 500, headers }), request, readers);
}

/** Error response for an `/admin` request that is not from the owner. */
export function adminRequired(): Response {
  return refusal(401, "unauthenticated", "the header Authorization must be: Bearer ADMIN_TOKEN", { "www-authenticate": "Bearer" });
}

/** Error response for an unknown namespace. */
export function noNamespace({ status, why }: NotChosen): Response {
  return refusal(status, status === 404 ? "no_such_namespace" : "bad_field", why);
}
