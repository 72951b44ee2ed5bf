/**
 * Sends requests to the member that served the page, and fails over to the others. Retries follow the rules of the client library. "Copy as
 * curl" shows the same requests.
 *
 * Without a leader, reads fall back to a member's local data (`?serializable`), and the page shows a warning.
 */
import { signal as valueSignal } from "@preact/signals";
import { errNoResponse, isQuorateError, isReason } from "../core/errors.ts";
import { openStore } from "../client/connect.ts";
import { callTimeoutMs } from "../client/transport/retry-policy.ts";
import { gatewayWire } from "../client/wire/etcd-gateway.ts";
import { v1Wire } from "../client/wire/v1.ts";
import type { Call, Wire } from "../client/wire/wire.ts";
import { type Bytes, EMPTY, ZERO } from "../core/bytes/bytes.ts";
import { isTransient, isUnknown } from "../core/recipes/retry.ts";
import { CLUSTER, NAMESPACE, NAMESPACE_PATH, STORE } from "./base.ts";
import { percentOf } from "./key-value.ts";
import { SharedPoll } from "./parts/shared-poll.ts";
import { sharedSocketBody } from "./parts/shared-socket.ts";
import { hasPassword, refusal, token, user } from "./state.ts";

/** A request that can be sent, and shown as a curl command. */
export interface ApiCall {
  readonly method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  /** Path with query. */
  readonly path: string;
  /** Body, if any: an object that is sent as JSON, or text that is sent as it is. */
  readonly body?: object | string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Whether sending the request twice has the same effect as sending it once. */
  readonly repeatable?: boolean;
  /** The request is a transaction that fails if its conditions are not met. */
  readonly conditional?: boolean;
  /**
   * Client-side precondition for requests that cannot be conditional, checked just before sending. If it returns a description of a change
   * made since the user confirmed, the request is not sent.
   */
  readonly unless?: () => Promise<string | undefined>;
  /** URL of the member that must handle the request. Default: any member. */
  readonly at?: string;
  /** Replaces the token of the page. */
  readonly token?: string;
  /** For a request to several stores: the URLs of the others, and the function that sends it to all. */
  readonly also?: { readonly at: readonly string[]; readonly send: () => Promise<unknown> };
}

/** Timeout before failing over to another member. */
const FAILOVER_MS = 1_000;
/** Timeout if failover is impossible or did not help. Hashing a password takes a second, and large values are slow on bad connections. */
const WAIT_MS = 15_000;

/** Number of attempts for a request to a specific member. They are few, so that a dead member is detected quickly. */
const ATTEMPTS_AT = 3;
/** The same for a request to the only endpoint. */
const ATTEMPTS_ALONE = 6;

/** A read-only request to the v3 gateway. */
export const v3Read = (path: string, body: object = {}): ApiCall => ({ method: "POST", path: `/v3/${path}`, body, repeatable: true });
/** A mutating request to the v3 gateway. */
export const v3Write = (path: string, body: object): ApiCall => ({ method: "POST", path: `/v3/${path}`, body });
/** Wraps operations in a compare-and-swap on the key's revision. @param key in base64 @param revision 0: the key must not exist */
export const writeIfUnchanged = (key: string, revision: string, ...operations: object[]): ApiCall => ({
  ...v3Write("kv/txn", { compare: [{ key, target: "MOD", result: "EQUAL", mod_revision: revision }], success: operations }),
  conditional: true,
});

const WIRES = { v1: watchingWire, v3: gatewayWire } as const;

/** Replaced in the URL of a watch, because the client library can express only keys that are text. */
const ANY = "-" as Bytes;

/**
 * Watches use a WebSocket that all tabs share. Browsers allow six HTTP/1.1 connections per server across all tabs: with a stream in each
 * tab, the seventh would never load. If a proxy blocks WebSockets, watches fall back to polling.
 */
function watchingWire(): Wire {
  const wire = v1Wire();
  return {
    ...wire,
    authorization: (sent) => (sent.startsWith("Basic ") ? sent : wire.authorization(sent)),
    prefersSockets: true,
    watchForms: ["socket", "poll"],
    watch: ({ key, end, ...request }, form) => {
      const call = wire.watch({ ...request, key: ANY, end: EMPTY }, form);
      const keys = end === EMPTY ? `key=${percentOf(key)}` : `from=${percentOf(key)}${end === ZERO ? "" : `&to=${percentOf(end)}`}`;
      return { ...call, path: call.path.replace(`key=${ANY}`, keys).replace(/&wait=\w+$/, "") };
    },
  };
}

/** Whether no reachable member has a leader. */
export const isLeaderless = valueSignal(false);

/** URLs of the members that receive requests. */
export const endpoints = valueSignal<readonly string[]>([STORE]);
let hasFoundMembers = false;
/** By API, timeout and member. */
const stores = new Map<string, ReturnType<typeof openStore>["store"]>();
// A store keeps using the token that it was created with.
token.subscribe(() => stores.clear());

const isRepeatable = ({ method, repeatable = method === "GET" }: ApiCall): boolean => repeatable;

/** @param attempts default: as many as fit into the timeout */
function storeFor(
  call: ApiCall,
  attemptMs: number,
  attempts = call.at === undefined ? undefined : ATTEMPTS_AT,
): ReturnType<typeof openStore>["store"] {
  const api = isV1(call) ? "v1" : "v3";
  const id = `${api} ${attemptMs} ${attempts} ${call.at ?? ""} ${call.token ?? "own"}`;
  let store = stores.get(id);
  if (store === undefined) {
    const targets = call.at === undefined ? endpoints.value : [call.at];
    const retry = { attemptMs, ...(attempts !== undefined && { attempts }) };
    ({ store } = openStore({ endpoints: targets, wire: WIRES[api](), token: () => call.token ?? token.value, retry }, (url, signal) =>
      sharedSocketBody(url, endpoints.value, signal),
    ));
    stores.set(id, store);
  }
  return store;
}

/**
 * Sets the members to fail over to. Only members that respond should be included: a browser does not report whether a write that failed to
 * connect was carried out, so such writes cannot be retried safely.
 */
export function learnEndpoints(reachable: readonly string[]): void {
  const valid = reachable.filter((url) => URL.canParse(url)).map((url) => new URL(url).href.replace(/\/+$/, ""));
  const wanted = [...new Set(valid)].toSorted(); // the same order for all callers
  if (wanted.length === 0 || wanted.join() === endpoints.value.join()) return;
  stores.clear();
  endpoints.value = wanted;
}

/** A serializable read suffices: it is only briefly stale, and it works without a quorum. */
export const MEMBER_LIST = v3Read("cluster/member/list?serializable");

export interface ReachableMember {
  readonly urls: readonly string[];
  /** ID of the leader that the member knows. */
  readonly leader?: string | undefined;
  readonly isLearner?: boolean | undefined;
}

/** Updates the endpoints, preferring voters that have a leader. If none has one, reads become serializable. */
export function updateReachable(reachable: readonly ReachableMember[]): void {
  if (reachable.length === 0) return;
  hasFoundMembers = true;
  const led = reachable.filter(({ leader = "0" }) => leader !== "0");
  const candidates = led.length === 0 ? reachable : led;
  // A learner refuses most requests.
  const voters = candidates.filter(({ isLearner }) => isLearner !== true);
  learnEndpoints((voters.length === 0 ? candidates : voters).flatMap(({ urls }) => urls));
  isLeaderless.value = led.length === 0;
}

interface Listed {
  readonly clientURLs?: readonly string[];
}

/**
 * URLs of this store at a member. A single member keeps its current endpoint: when mounted in a host application, it does not know its own URL.
 * @param members all members of the cluster
 */
export function addressesOf({ clientURLs = [] }: Listed, members: readonly Listed[]): readonly string[] {
  if (members.length === 1 && endpoints.value.length === 1) return endpoints.value;
  // The requests of a namespace must never arrive at the default store.
  return clientURLs.map((url) => (url.endsWith(NAMESPACE_PATH) ? url : url.replace(/\/+$/, "") + NAMESPACE_PATH));
}

/** URL of a store at a member that responds. @param namespace undefined for the default store */
export function storeUrl(namespace: string | undefined): string {
  const [member = STORE] = endpoints.value;
  const cluster = endpoints.value.includes(STORE) ? CLUSTER : member.slice(0, member.length - NAMESPACE_PATH.length);
  return namespace === undefined ? cluster : `${cluster}/ns/${namespace}`;
}

const sharedPoll = new SharedPoll<readonly ReachableMember[]>();
/** Time and result of the last member poll by a page. `probeMembers` reuses it for `RECENT_MS`. */
export const lastMemberPoll = { ms: -Infinity, count: 0 };
const RECENT_MS = 1_500;

/** Probes the members once for all tabs. @returns the number of reachable members @throws QuorateError if there is none */
export async function probeMembers(signal: AbortSignal): Promise<number> {
  if (performance.now() - lastMemberPoll.ms < RECENT_MS) return lastMemberPoll.count;
  const reachable = await sharedPoll.get(`members ${STORE} ${token.value}`, findReachable, signal);
  updateReachable(reachable);
  return reachable.length;
}

/** The last list of members. */
let lastListed: readonly Listed[] = [];

async function findReachable(signal: AbortSignal): Promise<readonly ReachableMember[]> {
  let failure: Error | undefined;
  try {
    ({ members: lastListed } = await send<{ readonly members: readonly Listed[] }>(MEMBER_LIST, signal));
  } catch (error) {
    // The request may have gone only to a dead leader. Other members may still respond.
    if (lastListed.length === 0 || !isTransient(error)) throw error;
    failure = error as Error;
  }
  const members = lastListed;
  const soon = AbortSignal.any([signal, AbortSignal.timeout(FAILOVER_MS)]);
  const probes = members.map(async (member): Promise<ReachableMember> => {
    const urls = addressesOf(member, members);
    if (urls[0] === undefined) throw new Error("not started yet");
    const { leader, isLearner } = await send<Omit<ReachableMember, "urls">>(
      { ...v3Read("maintenance/status?serializable"), at: urls[0] },
      soon,
    );
    return { urls, leader, isLearner };
  });
  const results = await Promise.allSettled(probes);
  const reachable = results.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
  if (reachable.length === 0 && failure !== undefined) throw failure;
  return reachable;
}

/** The store for watches. */
export const watchStore = () => storeFor({ method: "GET", path: "/v1/watch" }, FAILOVER_MS);

const CHANGED = "Nothing was changed, because it has changed in the meantime.";

/** Sends a request. @throws QuorateError @throws Error if a condition is not met */
export async function send<T>(call: ApiCall, signal?: AbortSignal): Promise<T> {
  const changed = await call.unless?.();
  if (changed !== undefined) throw new Error(`Nothing was changed, because ${changed}.`);
  if (call.also !== undefined) return (await call.also.send()) as T;
  const reply = await responseTo<T>(call, signal).catch((error: unknown) => {
    throw isReason(error, "preconditionFailed") ? new Error(CHANGED, { cause: error }) : error;
  });
  if (call.conditional === true && (reply as { readonly succeeded?: boolean }).succeeded !== true) throw new Error(CHANGED);
  return reply;
}

async function responseTo<T>(call: ApiCall, signal: AbortSignal | undefined): Promise<T> {
  const attempt = (attemptMs: number, over = signal): Promise<T> => {
    const isAlone = call.at === undefined && endpoints.value.length === 1;
    return isAlone ? sendToOnlyEndpoint(call, attemptMs, over) : storeFor(call, attemptMs).call(wired<T>(call), over);
  };
  if (!isRepeatable(call) || call.at !== undefined) return attempt(WAIT_MS);
  // While many tabs open at once, their requests wait for each other.
  if (call === MEMBER_LIST) return checkingSession(attempt(hasFoundMembers ? FAILOVER_MS : WAIT_MS));
  if (!isRead(call)) return withFailover(attempt);
  // Cancel a linearizable read as soon as the cluster is known to have no leader.
  const led = new AbortController();
  const stop = isLeaderless.subscribe((isSo) => void (isSo && led.abort()));
  try {
    if (!led.signal.aborted)
      return await withFailover((ms) => attempt(ms, AbortSignal.any([led.signal, ...(signal === undefined ? [] : [signal])])));
  } catch (error) {
    if (!led.signal.aborted || signal?.aborted === true) throw error;
  } finally {
    stop();
  }
  const local = { ...call, path: `${call.path}${call.path.includes("?") ? "&" : "?"}serializable` };
  return storeFor(call, WAIT_MS).call(wired<T>(local), signal);
}

/** Every page polls the list of members, which needs a user but no permission. So its response tells whether the session has ended. */
async function checkingSession<T>(response: Promise<T>): Promise<T> {
  const sent = token.value;
  try {
    const reply = await response;
    if (token.value === sent) refusal.value = undefined;
    return reply;
  } catch (error) {
    const isRefused = isQuorateError(error) && (error.code === "unauthenticated" || error.reason === "authOldRevision");
    if (isRefused && token.value === sent && sent !== "" && !hasPassword()) refusal.value ??= error;
    throw error;
  }
}

/** By default, the client waits for a stopped server for its whole timeout, while the page should show the outage. */
async function sendToOnlyEndpoint<T>(call: ApiCall, attemptMs: number, signal: AbortSignal | undefined): Promise<T> {
  // A fixed number of attempts has no overall timeout.
  const late = AbortSignal.timeout(callTimeoutMs(attemptMs, 1));
  try {
    return await storeFor(call, attemptMs, ATTEMPTS_ALONE).call(wired<T>(call), signal ? AbortSignal.any([signal, late]) : late);
  } catch (error) {
    if (error === late.reason) throw errNoResponse({ url: endpoints.value[0]! });
    if (!isReason(error, "noLeader") || isUnknown(error)) throw error;
    return storeFor(call, attemptMs).call(wired<T>(call), signal); // an election can outlast the attempts
  }
}

/**
 * Fails over after a short timeout, then retries with a long one. A single endpoint gets the long timeout at once: cancelling a request
 * closes its connection, and the retry would queue for a new one behind all other tabs.
 */
async function withFailover<T>(attempt: (attemptMs: number) => Promise<T>): Promise<T> {
  if (endpoints.value.length === 1) return attempt(WAIT_MS);
  try {
    return await attempt(FAILOVER_MS);
  } catch (error) {
    if (!isQuorateError(error) || error.reason !== "timeout") throw error;
    return attempt(WAIT_MS);
  }
}

/** Whether a request changes nothing. Transactions, and all requests to the v3 gateway, are sent with POST. */
const isRead = ({ method, path, repeatable }: ApiCall): boolean =>
  method === "GET" || (repeatable === true && (path.startsWith("/v3/") || path === "/v1/txn"));

const isV1 = ({ path }: ApiCall): boolean => path.startsWith("/v1/") || path.startsWith("/admin/");

/** URLs drop the segments `.` and `..`, unless a byte that the server ignores precedes them. */
const keepingDots = (path: string): string => path.replace(/\/(?=\.\.?(?:[/?]|$))/g, "/%FF");

function wired<T>(call: ApiCall): Call<T> {
  const { method, path, headers, body } = call;
  const sent = body === undefined ? {} : { body: typeof body === "string" ? body : JSON.stringify(body) };
  return {
    method,
    path: keepingDots(path),
    ...sent,
    ...(headers === undefined ? {} : { headers }),
    repeatable: isRepeatable(call),
    decode: (text) => (text === "" ? undefined : JSON.parse(text)) as T,
  } as Call<T>;
}

const SECRET = "\u0001";

const quoted = (text: string): string => `'${text.replaceAll("'", `'\\''`)}'`;

function curlCredentials(call: ApiCall, at: string): string {
  if (user.value === "") return `-H "Authorization: ${isV1(call) ? "Bearer " : ""}$TOKEN"`;
  const login = `-u ${quoted(user.value)}`;
  if (isV1(call) || hasPassword()) return login;
  // The v3 API takes no password.
  return `-H "Authorization: $(curl -s ${login} -X POST ${quoted(`${at}/v1/sessions`)} | cut -d'"' -f4)"`;
}

/**
 * A request as a shell command. It contains no secret, because copied commands end up in chats and tickets: curl asks for the user's
 * password, and a pasted token or a new password is read from the variable TOKEN or PASSWORD.
 */
export function asCurl({ also, ...call }: ApiCall): string {
  if (also !== undefined) return [...also.at.map((at) => asCurl({ ...call, at })), asCurl(call)].join("\n");
  const { method, path, headers = {}, body, at = storeUrl(NAMESPACE) } = call;
  const parts = [`curl ${quoted(at + keepingDots(path))}`];
  if (method !== (body === undefined ? "GET" : "POST")) parts.push(`-X ${method}`);
  if (token.value !== "") parts.push(curlCredentials(call, at));
  for (const [name, value] of Object.entries(headers)) parts.push(`-H ${quoted(`${name}: ${value}`)}`);
  if (typeof body === "string") parts.push(`--data-raw ${quoted(body)}`);
  else if (body !== undefined) {
    const json = JSON.stringify(body, (name, value: unknown) => (name === "password" ? SECRET : value));
    parts.push(`-d ${quoted(json).replace(JSON.stringify(SECRET), `"'"$PASSWORD"'"`)}`);
  }
  return parts.join(" ");
}
