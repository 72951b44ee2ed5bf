/** `/admin/namespaces` on Node, for the administrators of the default store. */
import { isAppNamespace } from "../core/access/app-namespace.ts";
import {
  type DeletedNamespace,
  type ListedNamespace,
  NAMESPACES_PATH,
  type NamespacePage,
  type NamespaceStatus,
  auditedChange,
  headersFor,
  namespaceStatus,
  readChange,
  readListRequest,
} from "../core/api/admin/namespace-admin.ts";
import type { Audit } from "../core/access/audited-member.ts";
import type { Authenticator } from "../core/access/authenticator.ts";
import { checkAdmin } from "../core/access/authorised-member.ts";
import type { Caller } from "../core/access/caller.ts";
import { type NamespaceRules, chooseNamespace } from "../core/api/http/choose-namespace.ts";
import { DEFAULT_NAMESPACE } from "../core/store/default-namespace.ts";
import type { ApiReply, ApiRequest, Route } from "../core/api/http/exchange.ts";
import { problemReply, withCredentialsDetail } from "../core/api/http/problem.ts";
import { RequestCredentials } from "../core/api/v1/framework/request-credentials.ts";
import type { V1Services } from "../core/api/v1/framework/services.ts";
import { countFailures } from "../core/health/count-failures.ts";
import { askPeers } from "../core/health/service-problems.ts";
import { utf8Decode, utf8Encode } from "../core/bytes/utf8.ts";
import { QuorateError, errUnsupported, isQuorateError } from "../core/errors.ts";
import type { Keyspace } from "../core/replica/keyspace.ts";
import type { Replica } from "../core/replica/replica.ts";
import type { NamespaceChange } from "../core/store/namespace-change.ts";
import { timeOfDay } from "../core/store/clock-corrections.ts";
import { errNoSuchNamespace } from "../core/store/namespace-registry.ts";

const JSON_HEADERS = { "content-type": "application/json", "cache-control": "no-store" };
const ANY_NAME: NamespaceRules = { names: null, hostSuffix: null, namesSetting: "" };

export interface NamespaceAdminDeps {
  readonly replica: Replica;
  /** Of the default store. */
  readonly authenticator: Authenticator;
  /** undefined if this member serves no namespaces. It can still list and delete those that the cluster has. */
  readonly rules: NamespaceRules | undefined;
  readonly audit: Audit | undefined;
  readonly namespaceServices: () => readonly V1Services[];
}

export function namespaceAdminRoutes(deps: NamespaceAdminDeps): Route[] {
  const route = (path: string, answer: (request: ApiRequest, deps: NamespaceAdminDeps) => Promise<object>): Route => {
    const handle = async (request: ApiRequest): Promise<ApiReply> => {
      try {
        return { status: 200, headers: JSON_HEADERS, body: utf8Encode(`${JSON.stringify(await answer(request, deps))}\n`) };
      } catch (error) {
        if (!isQuorateError(error)) throw error;
        return problemReply(withCredentialsDetail(error, request), headersFor(error));
      }
    };
    return { method: "*", path, kind: "unary", handle };
  };
  return [route(NAMESPACES_PATH, list), route(`${NAMESPACES_PATH}/*`, administer)];
}

async function list(request: ApiRequest, deps: NamespaceAdminDeps): Promise<NamespacePage> {
  const { replica } = deps;
  const { after, limit } = readListRequest(request);
  checkAdmin(replica, await callerOf(request, deps));
  const { registry } = replica.defaultKeyspace.store.state;
  const rest = replica.namespaces().filter(({ name }) => name > after);
  const namespaces = rest.slice(0, limit).map((keyspace): ListedNamespace => {
    const { sinceMs } = registry.get(keyspace.name);
    return {
      ...statusOf(keyspace),
      since: sinceMs === null ? null : new Date(timeOfDay(keyspace.store.clockCorrections, sinceMs)).toISOString(),
    };
  });
  if (new URLSearchParams(request.query).has("failures")) {
    const stores = new Map(deps.namespaceServices().map((services) => [services.namespace, services]));
    const [any] = stores.values();
    const peers = any === undefined ? [] : await askPeers(any);
    for (const [at, listed] of namespaces.entries()) {
      const services = stores.get(listed.name);
      if (services !== undefined) namespaces[at] = { ...listed, failures: await countFailures(services, peers) };
    }
  }
  return { namespaces, more: rest.length > limit };
}

async function administer(request: ApiRequest, deps: NamespaceAdminDeps): Promise<NamespaceStatus | DeletedNamespace> {
  const { replica, audit } = deps;
  const name = request.path.slice(NAMESPACES_PATH.length + 1);
  checkName(name, ANY_NAME);
  const { method, query } = request;
  const change = readChange(name, { method, query, body: utf8Decode(request.body) }, Number.MAX_SAFE_INTEGER);
  const caller = await callerOf(request, deps);
  if (change === null) checkAdmin(replica, caller);
  else {
    const identity = caller.identity && { identity: caller.identity.subject };
    const client = { ...request.source, user: caller.user, ...identity, namespace: name };
    try {
      checkAdmin(replica, caller);
      checkAllowed(change, deps);
      const { existed, revision } = await replica.changeNamespace(change);
      audit?.({ ...client, ...auditedChange(change, existed), revision });
      if (change.op === "delete") return { name, revision };
    } catch (error) {
      const existed = replica.existingNamespace(name) !== undefined;
      audit?.({ ...client, ...auditedChange(change, existed), error: isQuorateError(error) ? error.reason : "internal" });
      throw error;
    }
  }
  const keyspace = name === DEFAULT_NAMESPACE ? replica.defaultKeyspace : replica.existingNamespace(name);
  if (keyspace === undefined) throw errNoSuchNamespace(name);
  return statusOf(keyspace);
}

/** Catches up first, so that the permission and the reply are current. A read with `serializable` needs no leader. */
async function callerOf(request: ApiRequest, { replica, authenticator }: NamespaceAdminDeps): Promise<Caller> {
  if (request.method !== "GET" || !new URLSearchParams(request.query).has("serializable")) await replica.readBarrier();
  const credentials = new RequestCredentials(request);
  if (/^basic /i.test(credentials.header("authorization") ?? "")) return authenticator.basicCaller(credentials);
  await authenticator.prepare(credentials);
  return authenticator.callerOf(credentials);
}

function checkAllowed({ op, name }: NamespaceChange, { replica, rules }: NamespaceAdminDeps): void {
  if (name === DEFAULT_NAMESPACE) throw errUnsupported("the default store cannot be created or deleted, and its limits are settings");
  if (op === "delete" || op === "update" || replica.existingNamespace(name) !== undefined) return;
  if (rules === undefined) throw errUnsupported("this member serves no namespaces: start it with --namespaces");
  checkName(name, rules);
}

function checkName(name: string, rules: NamespaceRules): void {
  const chosen = chooseNamespace("", { header: name, host: "" }, rules);
  if ("why" in chosen) throw new QuorateError(chosen.status === 404 ? "notFound" : "invalidArgument", "badField", chosen.why);
}

function statusOf(keyspace: Keyspace): NamespaceStatus {
  const { name, store, quotaBytes, isDefault } = keyspace;
  const { appliedIndex, diskBytes, problems } = keyspace.status();
  const ownLogins = store.auth.enabled && !isAppNamespace(store.auth);
  return namespaceStatus(store, { name, ownLogins, quotaBytes, appliedIndex, problems, diskBytes: isDefault ? diskBytes : null });
}
