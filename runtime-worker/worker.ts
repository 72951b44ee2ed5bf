/**
 * Entry point of the Worker. It forwards each request to the Durable Object of its namespace, handles `/admin/…` for holders of the admin
 * token, and rejects what Workers do not support with a clear error.
 */
import { unappliedCondition } from "../core/api/http/conditions.ts";
import { pathAndQuery, withBase } from "../core/api/http/exchange-fetch.ts";
import { readListRequest } from "../core/api/admin/namespace-admin.ts";
import { checkedSettings } from "./checked-settings.ts";
import { consoleResponse } from "./console.ts";
import { QuorateDirectory, fetchDirectory } from "./directory-object.ts";
import { log } from "./log.ts";
import { QuorateNamespace } from "./namespace-object.ts";
import { mountOf } from "../core/api/app/mountable.ts";
import { spoofsOwnerAddress } from "../core/owner-address.ts";
import { ADMIN_PATH, MOUNT, namedNamespace, namespaceOf } from "./namespaces.ts";
import { hasAdminToken } from "./owner.ts";
import { noNamespace, adminRefusal, adminRequired, badSetting, refusal, unavailable } from "./refusal.ts";
import { type Env, SettingError, type Settings, objectBindingOf } from "./settings.ts";
import { type ObjectAddress, fetchObject, isOverloaded, isRead } from "./stubs.ts";

export { QuorateDirectory, QuorateNamespace };

/** Paths with streaming responses. The platform must not compress them, because it would delay them until their end. */
const STREAMS = /^\/(v3\/(watch|lease\/keepalive|maintenance\/snapshot)|v2\/keys\/.*)$/;

export default {
  async fetch(request: Request, env: Env): Promise<Response> {
    const settings = checkedSettings(env);
    if (settings instanceof SettingError) return badSetting(request, env, settings);
    try {
      return await answer(request, env, settings);
    } catch (error) {
      if (error instanceof SettingError) return badSetting(request, env, error);
      const { path } = pathAndQuery(request.url);
      log("error", "a request failed", { url: path, error });
      const chosen = namespaceOf(request, settings);
      return unavailable(request, { path: "why" in chosen ? path : chosen.path, corsOrigins: settings.corsOrigins, error });
    }
  },
};

/** Two seconds in total, which is far more than an object needs to restart. */
const RESTART_TRIES = 100;
const RESTART_POLL_MS = 20;

async function answer(request: Request, env: Env, settings: Settings): Promise<Response> {
  if (request.headers.get("content-type")?.startsWith("application/grpc") === true) return noGrpc();
  if (spoofsOwnerAddress(request.url)) return refusal(421, "permission_denied", "this address is only for bindings of the owner's Workers");
  const { path } = pathAndQuery(request.url);
  if (path === "/admin" || path.startsWith("/admin/")) return administer(request, path, { env, settings });
  const chosen = namespaceOf(request, settings);
  if ("why" in chosen) return noNamespace(chosen);
  const page = await consoleResponse(request, chosen, env.CONSOLE);
  if (page !== undefined) return withBase(page, chosen.base);
  // Forward the original request, since a copy would double this Worker's cost. The object derives the same namespace from it. Redirects
  // must be manual, as they already are for network requests, or the platform would follow them past the checks above.
  const sent = request.redirect === "manual" ? request : new Request(request, { redirect: "manual" });
  const response = await fetchObject(
    objectOf(chosen.name, { env, settings }),
    withMount(sent, mountOf(request)),
    isRead(request, chosen.path),
  );
  return STREAMS.test(chosen.path) ? uncompressed(response) : response;
}

/** Adds the mount path for the object. */
function withMount(request: Request, mount: string): Request {
  if (mount === "" && !request.headers.has(MOUNT)) return request;
  const headers = new Headers(request.headers);
  headers.delete(MOUNT);
  if (mount !== "") headers.set(MOUNT, mount);
  return new Request(request, { headers });
}

interface Deployment {
  readonly env: Env;
  readonly settings: Settings;
}

function objectOf(name: string, { env, settings }: Deployment): ObjectAddress {
  return { binding: objectBindingOf(env, "NAMESPACES"), name, settings };
}

function uncompressed(response: Response): Response {
  if (response.body === null || response.headers.has("content-length")) return response;
  const headers = new Headers(response.headers);
  headers.set("content-encoding", "identity");
  return new Response(response.body, { status: response.status, headers });
}

/** Rejects gRPC requests. Workers cannot send trailers, but for a response without messages, clients read the status from the headers. */
function noGrpc(): Response {
  const message = "gRPC is not served on Workers: use the JSON gateway at /v3, /v2 or /v1";
  return new Response(null, {
    status: 200,
    headers: { "content-type": "application/grpc", "grpc-status": "12", "grpc-message": encodeURI(message) },
  });
}

// ---- Administration

async function administer(request: Request, path: string, deployment: Deployment): Promise<Response> {
  const { adminToken } = deployment.settings;
  if (adminToken === null) return refusal(403, "permission_denied", "administration is disabled because ADMIN_TOKEN is not set");
  if (!(await hasAdminToken(request, deployment.settings))) return adminRequired();
  const unapplied = unappliedCondition({ method: request.method, path, header: (name) => request.headers.get(name) ?? undefined });
  if (unapplied !== undefined) return adminRefusal(unapplied);
  const [, name, part] = ADMIN_PATH.exec(path) ?? [null];
  if (name === null) return refusal(404, "nothing_there", "use /admin/namespaces or /admin/namespaces/NAME");
  if (name === undefined) return list(request, deployment);
  const chosen = namedNamespace(`/ns/${name}/`, deployment.settings);
  if ("why" in chosen) return refusal(chosen.status, "bad_field", chosen.why);
  const reply = await fetchObject(objectOf(chosen.name, deployment), request);
  const restarts = part === undefined ? request.method === "DELETE" : request.method === "PUT" && part === "/snapshot";
  if (!restarts || !reply.ok) return reply;
  const response = new Response(await reply.text(), reply);
  const headers = { authorization: request.headers.get("authorization")! };
  const probe = (): Request => new Request(new URL(`/admin/namespaces/${name}`, request.url), { headers });
  await untilRestarted(chosen.name, probe, deployment);
  return response;
}

/**
 * Waits until the object has restarted with its new state, or without any, so that the next request finds it.
 * @param probe creates a request that the object answers after the restart
 */
async function untilRestarted(name: string, probe: () => Request, deployment: Deployment): Promise<void> {
  for (let tries = 0; tries < RESTART_TRIES; tries++) {
    try {
      if ((await fetchObject(objectOf(name, deployment), probe(), false)).status < 500) return;
    } catch (error) {
      if (isOverloaded(error)) return;
      continue; // it has just stopped, and the next attempt reaches the new instance
    }
    await new Promise((resolve) => setTimeout(resolve, RESTART_POLL_MS));
  }
}

function list(request: Request, { env, settings }: Deployment): Promise<Response> | Response {
  const probe = new URL("https://directory/");
  try {
    const { after, limit } = readListRequest({ method: request.method, query: pathAndQuery(request.url).query });
    probe.searchParams.set("after", after);
    probe.searchParams.set("limit", String(limit));
  } catch (error) {
    return adminRefusal(error);
  }
  return fetchDirectory(env, settings, new Request(probe));
}
