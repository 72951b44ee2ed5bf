/**
 * This build answers v1 requests as the newest release does, and attributes their changes to the same authors. Both begin with a copy of
 * one data directory, so they accept the same tokens, and get repeats of requests that the release has carried out.
 */
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { attenuate } from "../../../core/tokens/scoped-token.ts";
import { tempDir } from "../../support/host/temp-dir.ts";
import { NEEDS_HISTORY, NEWEST_RELEASE, hasRelease, unpackRelease } from "../../support/project/release.ts";
import { SEED } from "../../support/runner/seed.ts";
import { QUORATE_SCRIPT, startQuorate } from "../../support/servers/start-quorate.ts";
import type { ServerProcess } from "../../support/servers/start-server.ts";
import { ONE_REQUEST, type RandomRequest, RandomRequests, STORED_RULE, type Subject } from "./random-requests.ts";

const APP = "/ns/shop";
const ROOT = `Basic ${btoa("root:secret")}`;
const EVERYTHING = ["kv:*:read,write"];
const NARROW = ["kv:a*:read,write", "locks:a*:acquire", "counters:a*:add", "queues:a*:put", "limits:a*:take"];

/** What a request has caused. */
interface Result {
  status: number;
  headers: Record<string, string>;
  body: Record<string, unknown>;
  history: { readonly key: string }[];
  audit: Record<string, unknown>[];
}

const isTake = ({ method, path }: RandomRequest): boolean => method === "POST" && path.startsWith("/v1/limits/");
const isAdd = ({ method, path }: RandomRequest): boolean => method === "POST" && path.startsWith("/v1/counters/");
const isLock = ({ method, path }: RandomRequest): boolean => method === "POST" && path.startsWith("/v1/locks/");

/** The intended differences, by their reason. Each removes its own from the results of a request: that of the release, then of this build. */
const INTENDED: Record<string, (request: RandomRequest, both: readonly [Result, Result]) => void> = {
  "browsers may read one more header": (_, [, { headers }]) => {
    headers["access-control-expose-headers"] = headers["access-control-expose-headers"]!.replace(" quorate-time-ahead,", "");
  },
  "a refusal names all missing grants": (_, both) => {
    for (const { body } of both.filter(({ status }) => status === 403)) {
      Object.assign(body, { grant: undefined, detail: String(body["detail"]).replace(/: the (token|roles) .*/, "") });
    }
  },
  "a transaction can publish": (_, [, { body }]) => {
    if (typeof body["detail"] === "string") body["detail"] = body["detail"].replace(" and `publish`", "");
  },
  "the guard is validated before the other headers": (_, [release, build]) => {
    const isOfHeader = release.body["code"] === "behind" || /^(idempotency-key|quorate-min-revision)$/.test(String(release.body["field"]));
    if (isOfHeader && build.body["field"] === "quorate-guard") Object.assign(release, build, { history: release.history });
  },
  "a take adds no revision or history": ({ path }, both) => {
    for (const result of path.startsWith("/v1/limits/") ? both : []) {
      result.history = result.history.filter(({ key }) => !key.includes("/subject-"));
      for (const part of [result.body, ...result.audit, ...result.history]) Object.assign(part, { revision: 0 });
      Object.assign(result.headers, { etag: "", "quorate-revision": "" });
    }
  },
  "a refused take is decided again, as is an addition that is invalid, not allowed, or has lost its guard": (request, [release, build]) => {
    const isDecidedAgain = release.status >= 400 && (isTake(request) || (isAdd(request) && build.body["code"] !== "conflict"));
    if (!isDecidedAgain || !("idempotent-replayed" in release.headers)) return;
    for (const result of [release, build]) delete result.headers["idempotent-replayed"];
    release.audit = build.audit;
  },
  "an addition or a take checks its permissions and its guard before its bounds and its rule": (request, [release, build]) => {
    const { code } = build.body;
    const isEarlier = (code === "permission_denied" || code === "stale_holder") && release.status >= 400 && code !== release.body["code"];
    if ((isAdd(request) || isTake(request)) && isEarlier) Object.assign(release, build, { history: release.history });
  },
  "a repeated addition gets its first reply although the counter no longer holds a number": (request, [release, build]) => {
    if (isAdd(request) && "key" in release.body && build.status === 200) Object.assign(release, build, { history: release.history });
  },
  "a lock neither grants a lease that is known to exist, nor revokes one that it has not granted": (request, both) => {
    const isNeedless = ({ operation, error }: Result["audit"][number]): boolean =>
      error === "leaseExists" || (operation === "leaseRevoke" && error !== undefined);
    for (const result of isLock(request) ? both : []) result.audit = result.audit.filter((record) => !isNeedless(record));
  },
  "these propose without reading first, so a refusal is audited once, with its keys": (request, both) => {
    if (!isAdd(request) && !isTake(request) && !isLock(request)) return;
    for (const result of both.filter(({ status }) => status === 401 || status === 403))
      result.audit = result.audit.slice(-1).map((record) => ({ ...record, operation: undefined, keys: undefined }));
  },
  "an addition writes its dedup record before the counter, in the same revision": (request, both) => {
    for (const { history } of isAdd(request) ? both : []) history.sort((one, other) => (one.key < other.key ? -1 : 1));
  },
};

/** One of the two members. */
class Side {
  readonly folder = tempDir("replies");
  readonly #script: string;
  #server: ServerProcess | undefined;

  constructor(script: string) {
    this.#script = script;
    onTestFinished(() => this.#server?.stop());
  }

  async start(...more: string[]): Promise<void> {
    const flags = ["--namespaces", "*", "--audit-log", join(this.folder, "audit"), ...more];
    this.#server = await startQuorate({ script: this.#script, dataDir: join(this.folder, "data"), flags });
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    await this.#server!.kill(signal);
  }

  fetch(path: string, init: RequestInit): Promise<Response> {
    return fetch(this.#server!.url + path, init);
  }

  /** Makes a request that must succeed. */
  async asRoot<T>(method: string, path: string, body?: object): Promise<T> {
    const reply = await this.fetch(path, { method, headers: { authorization: ROOT }, body: body ? JSON.stringify(body) : null });
    const text = await reply.text();
    expect(reply.ok, `${path}: ${text}`).toBe(true);
    return JSON.parse(text || "{}") as T;
  }

  /** Adds the changes and the audit records to the results of their requests, whose `X-Request-Id` is their index. */
  async addRecords(results: readonly Result[]): Promise<void> {
    type Page = { changes: { key: string; by?: { requestId?: string } }[]; cursor?: string };
    for (let cursor: string | undefined = ""; cursor !== undefined;) {
      const page: Page = await this.asRoot("GET", `${APP}/v1/history?prefix=&limit=1000${cursor && `&cursor=${cursor}`}`);
      for (const change of page.changes) results[Number(change.by?.requestId)]?.history.push(change);
      cursor = page.cursor;
    }
    for (const line of readFileSync(join(this.folder, "audit"), "utf8").trim().split("\n")) {
      const { time: _time, from: _from, ...record } = JSON.parse(line) as Record<string, unknown>;
      results[Number(record["requestId"])]?.audit.push(record);
    }
  }
}

/** Creates an app with two more users. @returns the header `Authorization` of each caller */
async function createCallers(side: Side): Promise<Record<string, string>> {
  let headers = {};
  const auth = async (base: string, path: string, body: object): Promise<{ token: string }> => {
    const reply = await side.fetch(`${base}/v3/auth/${path}`, { method: "POST", headers, body: JSON.stringify(body) });
    expect(reply.ok, await reply.clone().text()).toBe(true);
    return (await reply.json()) as { token: string };
  };
  const addUser = async (base: string, user: string, roles: string[], ranges: string[][] = []): Promise<void> => {
    await auth(base, "user/add", { name: user, ...(base === "" ? { password: "secret" } : { options: { no_password: true } }) });
    for (const role of roles) await auth(base, "role/add", { name: role }).then(() => auth(base, "user/grant", { user, role }));
    for (const [key, end] of ranges.map((range) => range.map(btoa)))
      await auth(base, "role/grant", { name: user, perm: { permType: "READWRITE", key, range_end: end } });
  };
  const underA = ["", "/quorate/locks/", "/quorate/counters/", "/quorate/queues/", "/quorate/limits/"].map((at) => [`${at}a`, `${at}b`]);
  await addUser("", "root", ["root"]);
  await auth("", "enable", {});
  headers = { authorization: (await auth("", "authenticate", { name: "root", password: "secret" })).token };
  await addUser(APP, "root", ["root", "quorate-app-owner"]);
  await addUser(APP, "app", ["app"], [["\0", "\0"]]);
  await addUser(APP, "ranges", ["ranges"], underA);
  await addUser(APP, "grants", ["grants"]);
  await side.asRoot("POST", `${APP}/v1/roles/grants/grant`, { allow: NARROW.slice(1) });
  await auth(APP, "enable", {});

  const issue = async (user: string, allow = EVERYTHING): Promise<string> =>
    (await side.asRoot<{ token: string }>("POST", `${APP}/v1/tokens`, { user, allow, ttl: "1d" })).token;
  /** Only the roles of its user limit this token, because it was issued while they allowed everything. */
  const issueUnrestricted = async (user: string): Promise<string> => {
    await auth(APP, "user/grant", { user, role: "app" });
    return issue(user).finally(() => auth(APP, "user/revoke", { name: user, role: "app" }));
  };
  const [full, parent] = [await issue("app"), await issue("app")];
  const tokens = {
    full,
    parent,
    child: await attenuate(parent, { allow: NARROW }),
    derived: await attenuate(full, { allow: NARROW }),
    sibling: await attenuate(full, { allow: NARROW }),
    narrow: await issue("app", NARROW),
    reader: await issue("app", ["kv:*:read"]),
    ranges: await issueUnrestricted("ranges"),
    grants: await issueUnrestricted("grants"),
    asRoot: await issue("root"),
    oneRequest: await attenuate(full, { act: ONE_REQUEST }),
    expired: await attenuate(full, { exp: 1 }),
    malformed: `${full}x`,
  };
  return { root: ROOT, nobody: "", ...Object.fromEntries(Object.entries(tokens).map(([name, token]) => [name, `Bearer ${token}`])) };
}

/** Replaces times and random IDs, and removes the headers that depend on the clock or on the connection. */
function normalise(result: Result): Result {
  const { connection: _connection, "quorate-time-ahead": _ahead, ...headers } = result.headers;
  const text = JSON.stringify({ ...result, headers })
    .replace(/"(date|content-length|quorate-(time|waited)|retry-after|ratelimit-reset)":"[^"]*"/g, '"$1":"time"')
    .replace(/"(time|since|retryAfterMs|resetMs|remaining(?=":\d+,"keys))":\d+/g, '"$1":0')
    .replace(/![\da-z]{8}/g, "!time") // in the key of a message
    .replace(/(?<![\da-f])(?!922337203685477)[\da-f]{13,19}(?![\da-f])/g, "1"); // but not a counter near its maximum
  return JSON.parse(text) as Result;
}

async function compare(subject: Subject, requestsPerStep: number): Promise<void> {
  const release = new Side(join(unpackRelease(NEWEST_RELEASE), "runtime-node", "quorate.js"));
  const build = new Side(QUORATE_SCRIPT);
  const onBoth = <T>(work: (side: Side) => Promise<T>): Promise<T[]> => Promise.all([release, build].map(work));
  await release.start();
  const callers = await createCallers(release);
  await release.asRoot("PUT", `${APP}/v1/limits/a1/.rule`, STORED_RULE);
  const random = new RandomRequests(SEED, subject);
  const requests: RandomRequest[] = [];
  const results = new Map<Side, Result[]>([release, build].map((side) => [side, []]));

  const send = async (side: Side, { caller, method, path, body, headers }: RandomRequest, id: string): Promise<Result> => {
    const credentials = callers[caller] ? { authorization: callers[caller] } : {};
    const reply = await side.fetch(APP + path, { method, body, headers: { ...headers, ...credentials, "x-request-id": id } });
    const text = await reply.text();
    const parsed = /json/.test(reply.headers.get("content-type") ?? "") ? (JSON.parse(text) as Result["body"]) : { text };
    return { status: reply.status, headers: Object.fromEntries(reply.headers), body: parsed, history: [], audit: [] };
  };
  const sendRandom = async (sides = [release, build]): Promise<void> => {
    // Most requests should be allowed.
    const names = [...Object.keys(callers), ...["root", "full", "narrow", "ranges", "grants"].flatMap((name) => [name, name, name])];
    for (let count = 0; count < requestsPerStep; count++) {
      const request = random.next(names);
      const isCompared = sides.length > 1;
      const replies = await Promise.all(sides.map((side) => send(side, request, isCompared ? String(requests.length) : "earlier")));
      random.learn(request, replies[0]!);
      if (!isCompared) continue;
      requests.push(request);
      for (const [at, side] of sides.entries()) results.get(side)!.push(replies[at]!);
    }
  };

  await sendRandom([release]);
  await release.stop("SIGTERM");
  cpSync(release.folder, build.folder, { recursive: true });
  await onBoth((side) => side.start());
  await sendRandom(); // during the upgrade hold

  await onBoth((side) => side.stop("SIGKILL").then(() => side.start("--upgrade-hold", "0s")));
  const take = () => build.asRoot("POST", "/v1/limits/hold/s?limit=9999&per=1h").then(() => build.asRoot("GET", "/v1/kv/?prefix&limit=1"));
  await expect.poll(async () => isDeepStrictEqual(await take(), await take()), { message: "the end of the hold" }).toBe(true);
  await sendRandom();

  // Credentials end that both members have accepted and cached.
  const tokenOf = (caller: string): string => callers[caller]!.replace("Bearer ", "");
  callers["expiring"] = `Bearer ${await attenuate(tokenOf("full"), { exp: Math.ceil(Date.now() / 1_000) + 2 })}`;
  const read = { caller: "expiring", method: "GET", path: "/v1/kv/a1", body: null, headers: {} };
  await expect.poll(() => onBoth(async (side) => (await send(side, read, "expiring")).status)).toEqual([401, 401]);
  await onBoth(async (side) => {
    for (const caller of ["parent", "sibling"]) await side.asRoot("POST", `${APP}/v1/tokens/revoke`, { token: tokenOf(caller) });
    await side.asRoot("POST", `${APP}/v1/roles/grants/revoke`, { allow: NARROW.slice(-2) });
  });
  await sendRandom();
  await onBoth((side) => side.stop("SIGKILL").then(() => side.start()));
  await sendRandom();

  await onBoth((side) => side.addRecords(results.get(side)!));
  const compared = requests.map((request, at) => {
    const [before, now] = [release, build].map((side) => normalise(results.get(side)![at]!)) as [Result, Result];
    for (const remove of Object.values(INTENDED)) remove(request, [before, now]);
    return { at, request, before, now };
  });
  // Later differences may follow from the first.
  const first = compared.find(({ before, now }) => !isDeepStrictEqual(before, now));
  expect(first?.now, `seed ${SEED}, request ${first?.at}: ${JSON.stringify(first?.request)}`).toEqual(first?.before);
  const statuses = compared.map(({ now }) => now.status);
  expect(statuses).toEqual(
    expect.arrayContaining([200, 400, 401, 403, 409, ...(subject === "rate limits" ? [429] : [201, 202, 412, 423])]),
  );
}

test.skipIf(!hasRelease(NEWEST_RELEASE)).each<[Subject, number]>([
  ["keys and recipes", 600],
  ["rate limits", 200],
])(`%s have the replies and the authors of the newest release (${NEEDS_HISTORY})`, compare, 600_000);
