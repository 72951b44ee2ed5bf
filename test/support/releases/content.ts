/**
 * What the fixtures contain, and the requests that write and read it. They use only HTTP, so that they work with every release.
 *
 * Whoever changes a stored format adds an example of it here, under `isAfter` with the commit of the newest release, and reads it
 * in `recordReads`. If no read shows it, checks.ts uses it. stored-data.test.ts runs the example at once, and the next release stores it.
 */
import type { ExpiredService } from "../../../core/recipes/registry/expired-service.ts";
import { attenuate } from "../../../core/tokens/scoped-token.ts";
import { untilTrue } from "../servers/until-ready.ts";
import type { Receiver } from "./receiver.ts";
import { WRITTEN_AT_MS } from "./servers.ts";

/** Sends a request to one store, and returns the body of its response. Rejects with the status unless that is 2xx. */
export type Send = <T = unknown>(method: string, path: string, body?: unknown, headers?: Record<string, string>) => Promise<T>;

/** The response of a release to a request that changes nothing. */
export interface RecordedRead {
  readonly request: readonly [method: string, path: string, body?: unknown];
  readonly response: unknown;
}

/** What the examples need besides their store. */
export interface Writer {
  /** Whether the code that writes is newer than this release. */
  readonly isAfter: (release: string) => boolean;
  /** The store's URL. */
  readonly url: string;
  readonly receiver: Receiver;
}

/** A job whose first attempt has failed, and that has one more. */
export interface FailedJob {
  readonly id: string;
  readonly webhookId: string;
  /** The current signing secret and the one before it. */
  readonly secrets: readonly string[];
}

/** Tokens that an administrator has obtained for another user. */
export interface OwnedTokens {
  readonly current: string;
  /** Was replaced, but its overlap has not ended. */
  readonly overlapping: string;
  /** Was replaced, and its overlap ends before the fixture is opened. */
  readonly replaced: string;
  /** Was revoked with all tokens of its user. */
  readonly ofRevokedUser: string;
  /** Was revoked with all tokens of its administrator. */
  readonly ofRevokedOwner: string;
}

/** Credentials that a release has issued. Earlier releases lack the optional ones. */
export interface Issued {
  /** Names the keys, user and recipes that were written with them. */
  readonly name: string;
  readonly token: string;
  readonly revokedToken: string | undefined;
  /** Of a message in flight. */
  readonly receipt: string;
  readonly job?: FailedJob;
  readonly owned?: OwnedTokens;
  /** Two tokens that are derived from the same one. The valid one has declared the schedule `NAME-derived`. */
  readonly derived?: { readonly valid: string; readonly revoked: string };
  /** Two tokens that the user `NAME-changed` has made for themselves, before and after a change of their password. */
  readonly selfIssued?: { readonly ended: string; readonly valid: string };
  /** Requests with an idempotency key. A repeat must get the same response. */
  readonly repeats?: readonly { readonly request: Parameters<Send>; readonly response: unknown }[];
}

/** What one store contained. */
export interface StoreRecord {
  readonly namespace: string;
  readonly issued: readonly Issued[];
  readonly reads: readonly RecordedRead[];
  /** The last revision, and all keys at it. */
  readonly revision: number;
  readonly keys: unknown;
  /** All keys at `EARLY_REVISION`. */
  readonly earlyKeys: unknown;
}

/** What a server knew about its namespaces. */
export interface RegistryRecord {
  /** Of the namespace `orders`. */
  readonly limits: unknown;
  /** The last revision of the deleted namespace `removed`. */
  readonly deletedRevision: number;
}

/** The file `expected.json` of a fixture. */
export interface Expected {
  readonly member: readonly StoreRecord[];
  readonly worker: readonly StoreRecord[];
  readonly memberRegistry?: RegistryRecord | undefined;
  readonly workerRegistry?: RegistryRecord | undefined;
  /** See restored-pair.ts. */
  readonly pairRevisions?: Readonly<Record<string, string>> | undefined;
}

/** Of every user. */
export const PASSWORD = "fixture";
/** A revision after the compacted one, whose keys were changed later. */
export const EARLY_REVISION = 5;
const ALL_KEYS = { key: "AA==", range_end: "AA==" };
const DAY_SECONDS = 86_400;
/** Properties that describe the responding server, or that time and runners change. */
const VOLATILE = new Set([
  "header",
  "revision",
  "TTL",
  "ttl",
  "oldestAgeMs",
  "next",
  "cursor",
  "checked",
  "time",
  "unusable",
  "waits",
  "failedAtMs",
  "resetMs",
  "retryAfterMs",
]);

/** The base URL of a namespace. */
export function storeUrl({ url }: { readonly url: string }, namespace: string): string {
  return namespace === "default" ? url : `${url}/ns/${namespace}`;
}

/** Sends requests with a token, or anonymously. */
export function connect(url: string, token?: string): Send {
  return async <T>(method: string, path: string, body?: unknown, headers: Record<string, string> = {}): Promise<T> => {
    const response = await fetch(url + path, {
      method,
      headers: { ...headers, ...(token !== undefined && { authorization: path.startsWith("/v3/") ? token : `Bearer ${token}` }) },
      body: body === undefined ? null : typeof body === "string" ? body : JSON.stringify(body),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`HTTP ${response.status} for ${method} ${url}${path}: ${text}`);
    const isJson = response.headers.get("content-type")?.includes("json") === true;
    return (isJson ? JSON.parse(text) : text) as T;
  };
}

/** Sends requests as a user. */
export async function signIn(url: string, name: string): Promise<Send> {
  return connect(url, await logIn(url, name));
}

/** @returns a token of the user */
export async function logIn(url: string, name: string, password = PASSWORD): Promise<string> {
  return (await connect(url)<{ token: string }>("POST", "/v3/auth/authenticate", { name, password })).token;
}

/** Enables authentication, and signs in as `root`. @param token of the default store's `root`, if that guards the namespace */
export async function enableAuth(url: string, token?: string): Promise<Send> {
  const send = connect(url, token);
  await send("POST", "/v3/auth/user/add", { name: "root", password: PASSWORD });
  await send("POST", "/v3/auth/role/add", { name: "root" });
  await send("POST", "/v3/auth/user/grant", { user: "root", role: "root" });
  await send("POST", "/v3/auth/enable", {});
  let root = await signIn(url, "root");
  return async <T>(...request: Parameters<Send>): Promise<T> => {
    try {
      return await root<T>(...request);
    } catch (error) {
      // A restore invalidates the token, and on Workers so does a change of users or roles.
      if (!/invalid auth token|revision of auth store is old/.test(String(error))) throw error;
      root = await signIn(url, "root");
      return root<T>(...request);
    }
  };
}

/** The v1 routes that a release has. */
async function listRoutes(send: Send): Promise<Set<string>> {
  return new Set(Object.keys((await send<{ paths: object }>("GET", "/v1/openapi.json")).paths));
}

/** What remains of a clock that was an hour ahead in 2020, written as keys because no request moves the clock, and a message with `at`. */
async function writeClockCorrection(send: Send, name: string): Promise<void> {
  const put = (key: string, value: unknown) => send("POST", "/v3/kv/put", { key: btoa(key), value: btoa(JSON.stringify(value)) });
  const [timeMs, logMs] = [Date.UTC(2020, 0, 1), Date.UTC(2020, 0, 1, 1)];
  await put("/quorate/clock", [{ logMs, timeMs, stepMs: timeMs - logMs, isFinal: true, isAtStart: true }]);
  const schedule = { cron: "0 0 1 6 *", queue: name, body: "scheduled", catchUp: "none", nextAtMs: null, problem: null };
  await put(`/quorate/schedules/${name}-rewound`, { ...schedule, rewoundFromMs: logMs });
  // The key of this message has the mark of a time of day.
  await send("POST", `/v1/queues/${name}-at?at=${new Date(WRITTEN_AT_MS + 30 * 86_400_000).toISOString()}`, "next month");
}

/** Records of publications that add, replace, delete and only rewrite values. */
async function writePublications(send: Send, name: string): Promise<void> {
  const bodies = [{ set: { a: 1, b: "é" } }, { set: { a: 2 }, delete: ["b"] }, { set: { a: 2 } }];
  for (const body of bodies) await send("PATCH", `/v1/config/${name}-published`, body);
}

/** Writes keys, a lease, a user and recipes, all called `name`. All push targets end up paused. */
export async function writeContent(send: Send, name: string, writer: Writer): Promise<Issued> {
  const routes = await listRoutes(send);
  for (const value of ["old", "new"]) await send("PUT", `/v1/kv/${name}/key`, value);
  await send("PUT", `/v1/kv/${name}/deleted`, "x");
  await send("DELETE", `/v1/kv/${name}/deleted`);
  const { ID } = await send<{ ID: string }>("POST", "/v3/lease/grant", { TTL: DAY_SECONDS });
  await send("POST", "/v3/kv/put", { key: btoa(`${name}/\0\xff`), value: btoa("\0\x80\xff"), lease: ID });

  await send("POST", "/v3/auth/user/add", { name, password: PASSWORD });
  await send("POST", "/v3/auth/role/add", { name });
  await send("POST", "/v3/auth/role/grant", { name, perm: { permType: "READ", key: btoa(`${name}/`), range_end: btoa(`${name}0`) } });
  await send("POST", "/v3/auth/user/grant", { user: name, role: name });

  await send("POST", `/v1/locks/${name}?ttl=1h`);
  await send("POST", `/v1/counters/${name}`, { add: 5 }, { "idempotency-key": name });
  await send("PUT", `/v1/config/${name}/port`, "80");
  await send("PUT", `/v1/services/${name}/one?ttl=1h`, { address: "127.0.0.1", port: 80 });
  if (routes.has("/v1/services/{name}/{id}/maintenance")) {
    await send("PUT", `/v1/services/${name}/two?ttl=1h`, { address: "127.0.0.1", port: 81, status: "warning" });
    await send("PUT", `/v1/services/${name}/two/maintenance`);
  }
  await send("PUT", `/v1/limits/${name}/.rule`, { limit: 1, per: "24h" });
  await send("POST", `/v1/limits/${name}/subject`);
  await send("POST", `/v1/topics/${name}`, "event");
  await send("PUT", `/v1/schedules/${name}`, { cron: "0 0 1 6 *", queue: name, body: "scheduled" });
  await send("POST", `/v1/queues/${name}?group=g`, "in flight");
  const [{ receipt }] = await send<[{ receipt: string }]>("POST", `/v1/queues/${name}/take?visibility=12h`);
  await send("POST", `/v1/queues/${name}?group=g`, "next in group");
  await send("POST", `/v1/queues/${name}?delay=24h`, "delayed");
  await send("POST", `/v1/queues/${name}`, "visible");
  if (routes.has("/v1/targets")) {
    await send("PUT", `/v1/queues/${name}-push/target`, { url: writer.receiver.url });
    await send("POST", `/v1/queues/${name}-push/target/pause`);
    await send("PUT", `/v1/subscriptions/${name}-feed`, { source: { prefix: "subscribed/" } });
  }

  const issue = async (): Promise<string> =>
    (await send<{ token: string }>("POST", "/v1/tokens", { allow: [`queues:${name}:read,take`], ttl: "24h" })).token;
  const revokedToken = routes.has("/v1/tokens/revoke") ? await issue() : undefined;
  if (revokedToken !== undefined) await send("POST", "/v1/tokens/revoke", { token: revokedToken });
  const issued = { name, token: await issue(), revokedToken, receipt };
  if (!writer.isAfter("f4a63fd9")) return issued;

  await writeRecipes(send, name, writer);
  if (writer.isAfter("4f778c2a")) await writeCheckpoint(send, name);
  if (writer.isAfter("4f778c2a")) await writeExpiredService(send, name);
  if (writer.isAfter("05ebb5c5")) await writeAnnouncements(send, name);
  if (writer.isAfter("05ebb5c5")) await writeTokenExpiries(send, name);
  if (writer.isAfter("ac7dc8f2")) await writeServiceStatements(send, name);
  if (writer.isAfter("324e1c36")) await writeClockCorrection(send, name);
  if (writer.isAfter("324e1c36")) await writeSubjects(send, name);
  if (writer.isAfter("324e1c36")) await writePublications(send, name);
  if (writer.isAfter("324e1c36")) await writeAwaited(send, name);
  await writeSchedules(send, name, writer);
  const job = await writeJobs(send, name, writer);
  const derived = writer.isAfter("e37e182e") && { derived: await writeDerivedTokens(send, name, writer) };
  const selfIssued = writer.isAfter("a0cde24e") && { selfIssued: await writeSelfIssuedTokens(send, name, writer) };
  return {
    ...issued,
    ...derived,
    ...selfIssued,
    job,
    owned: await writeOwnedTokens(send, name, writer),
    repeats: await writeRequestRecords(send, name),
  };
}

/** Polls a route until it returns a list of this length. */
export async function untilListed(send: Send, path: string, length: number): Promise<void> {
  await untilTrue(async () => (await send<unknown[]>("GET", path)).length === length, { what: () => `${path} has ${length} entries` });
}

/** Writes the recipes and settings that `writeContent` leaves out. */
async function writeRecipes(send: Send, name: string, { receiver }: Writer): Promise<void> {
  await send("PUT", `/v1/kv/${name}/typed?ttl=1h`, "{}", { "content-type": "application/json" });
  await send("POST", `/v1/locks/${name}?ttl=1h&queue&owner=waiter`);
  await send("POST", `/v1/elections/${name}?ttl=1h`, "leader");
  await send("POST", `/v1/rwlocks/${name}/read?ttl=1h&owner=reader`);
  await send("POST", `/v1/semaphores/${name}?ttl=1h&limit=3&permits=2`);
  await send("PUT", `/v1/barriers/${name}?owner=closer`);
  await send("POST", `/v1/rendezvous/${name}?ttl=1h&parties=2`);
  await send("POST", `/v1/fences/${name}`, { fence: 7 });
  await send("POST", `/v1/counters/${name}-sharded`, { add: 3, shards: 4 });
  await send("PUT", `/v1/groups/${name}/one?ttl=1h`, { role: "member" });
  await send("PUT", `/v1/pools/${name}/one?ttl=1h`, { address: "127.0.0.1:80", cpu: 0.5, zone: "a" });
  await send("PUT", `/v1/services/${name}-checked/one?ttl=24h`, { url: receiver.url, check: { url: "/health", interval: "1h" } });
  await send("PUT", `/v1/config/${name}/.schema`, { type: "object", properties: { port: { type: "integer" } } });
  await send("PUT", `/v1/config/${name}/rollout/one?ttl=1h`, { revision: 1 });
  await send("PUT", `/v1/topics/${name}/retention`, { maxCount: 10 });
  await send("PUT", `/v1/topics/${name}/cursors/one`, { after: 1 }, { "if-match": '"0"' });
  await send("PUT", `/v1/tasks/${name}`, "instruction");
  await send("PUT", `/v1/tasks/${name}/workers/one?ttl=1h`, { percent: 50, note: "halfway" });
  await send("PUT", `/v1/queues/${name}-gated`, { maxLength: 10, maxDeliveries: 3, fair: "weighted" });
  await send("PUT", `/v1/queues/${name}-gated/condition`, { kind: "size", size: 2 });
  await send("POST", `/v1/queues/${name}-gated?priority=1`, "held back");
}

/** Writes a condition that waits for a key, one that waits for a delayed message, and an event whose key has an ordinal. */
async function writeAwaited(send: Send, name: string): Promise<void> {
  await send("PUT", `/v1/queues/${name}-keyed/condition`, { kind: "key", key: `${name}/built` });
  await send("PUT", `/v1/queues/${name}-named/condition`, { kind: "has", item: "go" });
  await send("POST", `/v1/queues/${name}-named?item=go&delay=24h`, "named");
  const success = [
    { op: "enqueue", queue: `${name}-keyed`, value: "held back" },
    { op: "publish", topic: `${name}-txn`, value: "event" },
  ];
  await send("POST", "/v1/txn", { success });
}

/** Writes the cursor of a topic with a checkpoint, as the client does. */
async function writeCheckpoint(send: Send, name: string): Promise<void> {
  await send("POST", "/v3/kv/put", {
    key: btoa(`/quorate/topics/${name}/c/quiet`),
    value: btoa("1 at=1798902000000 complete=2 1,2,3,4,5,6,7,8"),
  });
}

/** Lets the only instance of a service expire, which the store records. */
async function writeExpiredService(send: Send, name: string): Promise<void> {
  const service = `${name}-lost`;
  await send("PUT", `/v1/services/${service}/one?ttl=2s`, { address: "127.0.0.1", port: 80, zone: "a", version: "1" });
  const isRecorded = async (): Promise<boolean> => JSON.stringify(await send("GET", "/v1/expired-services")).includes(service);
  await untilTrue(isRecorded, { what: () => `${service} has expired` });
}

/** Writes an announced instance, and the record of another one, whose expiry was expected. */
async function writeAnnouncements(send: Send, name: string): Promise<void> {
  const [info, headers] = [{ address: "127.0.0.1", port: 80 }, { "quorate-announcement": "true" }];
  await send("PUT", `/v1/services/${name}-announced/one?ttl=30m`, info, headers);
  await send("PUT", `/v1/services/${name}-preview/one?ttl=2s`, info, headers);
  const isRecorded = async (): Promise<boolean> => {
    const { services } = await send<{ services: ExpiredService[] }>("GET", "/v1/expired-services");
    return services.some(({ service, instances }) => service === `${name}-preview` && instances[0]?.expected === true);
  };
  await untilTrue(isRecorded, { what: () => `${name}-preview has expired as expected` });
}

/** Requires the announced service, and retires one whose instance has left. */
async function writeServiceStatements(send: Send, name: string): Promise<void> {
  await send("PUT", `/v1/required-services/${name}-announced?min=2`);
  const secret = { "quorate-secret": "s" };
  await send("PUT", `/v1/services/${name}-retired/one`, { address: "127.0.0.1" }, secret);
  await send("DELETE", `/v1/services/${name}-retired/one`, undefined, secret);
  await send("PUT", `/v1/retired-services/${name}-retired`);
}

/** Writes the generations of a user whose tokens expire at different times. */
async function writeTokenExpiries(send: Send, name: string): Promise<void> {
  const user = `${name}-renewed`;
  await send("POST", "/v3/auth/user/add", { name: user, options: { no_password: true } });
  await send("POST", "/v3/auth/user/grant", { user, role: name });
  for (const ttl of ["10d", "90d"]) await send("POST", "/v1/tokens", { user, allow: [`kv:${name}/*:read`], ttl });
}

/** Writes a paused schedule that has run, one that a token has declared, and one that has stopped because its token is revoked. */
async function writeSchedules(send: Send, name: string, { url }: Writer): Promise<void> {
  const [path, queue] = [`/v1/schedules/${name}-ran`, `${name}-scheduled`];
  await send("PUT", path, { every: "1s", queue, overlap: "skip", catchUp: "none" });
  await untilTrue(async () => (await send<{ runs: unknown[] }>("GET", path)).runs.length > 0, { what: () => `${path} has run` });
  await send("POST", `${path}/pause`);
  for (const kind of ["by-token", "revoked"]) {
    const allow = [`schedules:${name}-${kind}:manage`, `queues:${queue}:put`];
    const { token } = await send<{ token: string }>("POST", "/v1/tokens", { allow, ttl: "24h" });
    await connect(url, token)("PUT", `/v1/schedules/${name}-${kind}`, { cron: "0 0 1 6 *", tz: "Europe/Berlin", queue });
    if (kind === "revoked") await send("POST", "/v1/tokens/revoke", { token });
  }
}

/**
 * Writes the target of a job with every setting, a success, a dead letter with a subscription, and a failure that waits for its retry.
 * The target is a service without instances, so that whoever opens the fixture can direct it to a receiver of their own.
 */
async function writeJobs(send: Send, name: string, { receiver }: Writer): Promise<FailedJob> {
  const [queue, instance, owner] = [
    `/v1/queues/${name}-job`,
    `/v1/services/${name}-app/one`,
    { "quorate-secret": "fixture-instance-secret" },
  ];
  await send("PUT", `${instance}?ttl=1h`, { url: receiver.url }, owner);
  await send("PUT", `${queue}/target`, {
    service: `${name}-app`,
    path: "/jobs?key=hidden",
    headers: { "x-api-key": "hidden" },
    protocol: "jobs",
    maxAttempts: 2,
    timeout: "10m",
    concurrency: 3,
    rate: { limit: 50, per: "1m" },
    backoff: { min: "12h", max: "24h" },
    contentType: "text/x-job",
  });
  const readSecret = async (): Promise<string> => (await send<{ secret: string }>("GET", `${queue}/target/secret`)).secret;
  const previous = await readSecret();
  await send("POST", `${queue}/target/rotate`, { keep: "24h" });
  await send("PUT", `/v1/subscriptions/${name}-dead`, { source: { dead: `${name}-job` } });

  let id = "";
  for (const [n, outcome] of ["done", "dead", "retry"].entries()) {
    ({ id } = await send<{ id: string }>("POST", queue, outcome));
    await untilListed(send, `${queue}/target/attempts`, n + 1);
  }
  await untilListed(send, `/v1/queues/${name}-dead/messages`, 1);
  await send("POST", `${queue}/target/pause`);
  await send("DELETE", instance, undefined, owner);
  return { id, webhookId: receiver.deliveries.at(-1)!.headers["webhook-id"]!, secrets: [await readSecret(), previous] };
}

/** Writes a role with a grant for a recipe, and the generations and owners of tokens. The owner of the valid ones is `NAME-admin`. */
async function writeOwnedTokens(send: Send, name: string, { url }: Writer): Promise<OwnedTokens> {
  const [user, allow] = [`${name}-app`, [`queues:${name}:read`]];
  await send("PUT", `/v1/roles/${user}`);
  await send("POST", `/v1/roles/${user}/grant`, { allow });
  await send("POST", "/v3/auth/user/add", { name: user, options: { no_password: true } });
  await send("POST", "/v3/auth/user/grant", { user, role: user });
  for (const admin of [`${name}-admin`, `${name}-former`]) {
    await send("POST", "/v3/auth/user/add", { name: admin, password: PASSWORD });
    await send("POST", "/v3/auth/user/grant", { user: admin, role: "root" });
  }
  const [admin, former] = [await signIn(url, `${name}-admin`), await signIn(url, `${name}-former`)];
  const issue = async (owner: Send, overlap?: string): Promise<string> =>
    (await owner<{ token: string }>("POST", "/v1/tokens", { user, allow, ttl: "24h", overlap })).token;

  const ofRevokedUser = await issue(admin);
  await send("POST", "/v1/tokens/revoke", { user });
  const replaced = await issue(admin);
  const overlapping = await issue(admin, "1m");
  const current = await issue(admin, "12h");
  const ofRevokedOwner = await issue(former);
  await send("POST", "/v1/tokens/revoke", { user: `${name}-former` });
  return { current, overlapping, replaced, ofRevokedUser, ofRevokedOwner };
}

/** Writes the revocation of a derived token, and a schedule whose author is its sibling. */
async function writeDerivedTokens(send: Send, name: string, { url }: Writer): Promise<NonNullable<Issued["derived"]>> {
  const allow = [`schedules:${name}-derived:manage`, `queues:${name}:put`];
  const { token } = await send<{ token: string }>("POST", "/v1/tokens", { allow, ttl: "24h" });
  const [valid, revoked] = [await attenuate(token, {}), await attenuate(token, {})];
  await connect(url, valid)("PUT", `/v1/schedules/${name}-derived`, { cron: "0 0 1 6 *", queue: name });
  await send("POST", "/v1/tokens/revoke", { token: revoked });
  return { valid, revoked };
}

/** Writes the generations of a user whose new password has ended a token. The IDs of both tokens have check digits. */
async function writeSelfIssuedTokens(send: Send, name: string, { url }: Writer): Promise<NonNullable<Issued["selfIssued"]>> {
  const [user, former] = [`${name}-changed`, `former-${PASSWORD}`];
  await send("POST", "/v3/auth/user/add", { name: user, password: former });
  await send("POST", "/v3/auth/user/grant", { user, role: name });
  const issue = async (password: string): Promise<string> => {
    const own = connect(url, await logIn(url, user, password));
    return (await own<{ token: string }>("POST", "/v1/tokens", { allow: [`kv:${name}/*:read`], ttl: "24h" })).token;
  };
  const ended = await issue(former);
  await send("POST", "/v3/auth/user/changepw", { name: user, password: PASSWORD });
  return { ended, valid: await issue(PASSWORD) };
}

/** Writes the records of a conditional write, of an addition, of an added message, and of a take that has waited. */
async function writeRequestRecords(send: Send, name: string): Promise<NonNullable<Issued["repeats"]>> {
  const record = async (method: string, path: string, body: unknown, headers: Record<string, string> = {}) => {
    const request: Parameters<Send> = [method, path, body, { ...headers, "idempotency-key": `${method} ${path}` }];
    return { request, response: omitVolatile(await send(...request)) };
  };
  const queue = `/v1/queues/${name}-waited`;
  return [
    await record("PUT", `/v1/kv/${name}/created`, "once", { "if-none-match": "*" }),
    // With authentication, this is one key that names its owner since 0.10, and two keys before.
    await record("POST", `/v1/counters/${name}-once`, { add: 1 }),
    await record("POST", `${queue}?delay=500ms`, "awaited"),
    await record("POST", `${queue}/take?wait=30s&visibility=12h`, ""),
  ];
}

/** A subject of a rate limit with two periods, the first of which was taken with an idempotency key. */
async function writeSubjects(send: Send, name: string): Promise<void> {
  await send("POST", `/v1/limits/${name}-plan/tenant?limit=3&per=30d&n=2`, undefined, { "idempotency-key": name });
  await send("POST", `/v1/limits/${name}-plan/tenant?limit=1&per=29d&burst=9&n=4`);
}

/** Sets the limits of the namespace `orders`, and deletes another. @param admin may manage namespaces */
export async function writeRegistry(admin: Send): Promise<RegistryRecord> {
  const limits = { quotaBytes: 50_000_000, maxLeases: 5_000, maxWatches: 600, requestsPerSecond: 70_000 };
  await admin("PUT", "/admin/namespaces/orders", limits);
  await admin("PUT", "/admin/namespaces/removed", { minRevision: 500 });
  return { limits, deletedRevision: (await admin<{ revision: number }>("DELETE", "/admin/namespaces/removed")).revision };
}

/** Reads all keys with their values, revisions and leases. */
export async function readKeys(send: Send, revision: number): Promise<unknown> {
  return (await send<{ kvs: unknown }>("POST", "/v3/kv/range", { ...ALL_KEYS, revision })).kvs;
}

function omitVolatile(response: unknown): unknown {
  return JSON.parse(JSON.stringify(response), (name, value: unknown) => (VOLATILE.has(name) ? undefined : value));
}

/** Reads all keys, an earlier revision, leases, users and the recipes with these names. */
export async function recordReads(
  send: Send,
  names: readonly string[],
  { isAfter }: Pick<Writer, "isAfter">,
): Promise<Omit<StoreRecord, "namespace" | "issued">> {
  const routes = await listRoutes(send);
  const { leases } = await send<{ leases: { ID: string }[] }>("POST", "/v3/lease/leases", {});
  const requests: RecordedRead["request"][] = [
    ["POST", "/v3/auth/user/list", {}],
    ...leases.map(({ ID }) => ["POST", "/v3/lease/timetolive", { ID, keys: true }] as const),
  ];
  for (const name of names) {
    requests.push(["POST", "/v3/auth/user/get", { name }], ["POST", "/v3/auth/role/get", { role: name }]);
    const paths = ["locks", "counters", "config", "services", "schedules", "queues"].map((recipe) => `${recipe}/${name}`);
    paths.push(`limits/${name}/.rule`, `topics/${name}?after=0`);
    if (routes.has("/v1/targets"))
      paths.push(`queues/${name}-push/target`, `queues/${name}-push/target/secret`, `subscriptions/${name}-feed`);
    if (isAfter("f4a63fd9")) {
      paths.push(
        ...["elections", "rwlocks", "semaphores", "groups", "pools", "tasks"].map((recipe) => `${recipe}/${name}`),
        ...["", "/target", "/target/secret", "/target/attempts", "/retries", "/dead"].map((part) => `queues/${name}-job${part}`),
        ...["-gated", "-gated/condition", "-dead/messages", "-scheduled/messages", "/flight", "/delayed"].map(
          (part) => `queues/${name}${part}`,
        ),
        ...["ran", "by-token", "revoked"].map((kind) => `schedules/${name}-${kind}`),
        ...[`topics/${name}/retention`, `topics/${name}/cursors/one`, `config/${name}/.schema`, `config/${name}/rollout`],
        ...[`counters/${name}-sharded`, `services/${name}-checked`, `subscriptions/${name}-dead`, `roles/${name}-app`],
        ...[`kv/${name}/typed`, `history?key=${name}/created`, "barriers", "rendezvous", "fences"],
      );
    }
    if (isAfter("4f778c2a")) paths.push(`topics/${name}/cursors/quiet`, "expired-services");
    if (isAfter("05ebb5c5")) paths.push(`services/${name}-announced`);
    if (isAfter("324e1c36"))
      paths.push(...["limit=3&per=30d", "limit=1&per=29d&burst=9"].map((rule) => `limits/${name}-plan/tenant?${rule}`));
    if (isAfter("324e1c36")) paths.push(`config/${name}-published/.history`);
    if (isAfter("324e1c36")) paths.push(`schedules/${name}-rewound`, "kv//quorate/clock");
    if (isAfter("324e1c36")) paths.push(`queues/${name}-keyed`, `queues/${name}-named`, `topics/${name}-txn?after=0`);
    requests.push(...paths.map((path) => ["GET", `/v1/${path}`] as const));
  }
  const reads = await Promise.all(requests.map(async (request) => ({ request, response: omitVolatile(await send(...request)) })));
  const { header, kvs } = await send<{ header: { revision: string }; kvs: unknown }>("POST", "/v3/kv/range", ALL_KEYS);
  return { reads, revision: Number(header.revision), keys: kvs, earlyKeys: await readKeys(send, EARLY_REVISION) };
}
