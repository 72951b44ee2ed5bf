/** Roles in recipe terms, listings, new tokens and idempotency keys, over HTTP. Each verb is tested in core/access/scoped-verbs.test.ts. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { listAllServices, listSchedules } from "../../../client/operations/listings.ts";
import { connect } from "../../../client/all.ts";
import { type Bytes, prefixEnd } from "../../../core/bytes/bytes.ts";
import { sha256 } from "../../../core/bytes/digest.ts";
import { createLogger } from "../../../runtime-node/observability/logger.ts";
import { type RunningServer, startServer } from "../../../runtime-node/server.ts";
import { tempDir } from "../../support/host/temp-dir.ts";

let server: RunningServer;
let url: string;
let root = "";

interface Reply {
  readonly status: number;
  readonly json: Record<string, unknown>;
}

/** @param request the method and the path @param key an idempotency key */
async function ask(authorization: string, request: string, body?: object | string, key?: string): Promise<Reply> {
  const [method, path] = request.split(" ") as [string, string];
  const headers = { ...(authorization !== "" && { authorization }), ...(key !== undefined && { "idempotency-key": key }) };
  const sent = body === undefined ? {} : { body: typeof body === "string" ? body : JSON.stringify(body) };
  const reply = await fetch(url + path, { method, headers, ...sent });
  const text = await reply.text();
  return { status: reply.status, json: /^[[{]/.test(text) ? (JSON.parse(text) as Reply["json"]) : {} };
}

const statusOf = async (...args: Parameters<typeof ask>): Promise<number> => (await ask(...args)).status;

async function done(...args: Parameters<typeof ask>): Promise<Reply["json"]> {
  const { status, json } = await ask(...args);
  expect(status, JSON.stringify(json)).toBeLessThan(300);
  return json;
}

const signIn = async (name: string): Promise<string> =>
  (await done("", "POST /v3/auth/authenticate", { name, password: "pw" }))["token"] as string;

/** A user with a role of the same name. @param grants entries, or key prefixes */
async function userWith(name: string, ...grants: string[]): Promise<string> {
  await done(root, "POST /v3/auth/user/add", { name, password: "pw" });
  await done(root, "POST /v3/auth/role/add", { name });
  await done(root, "POST /v3/auth/user/grant", { user: name, role: name });
  for (const grant of grants) {
    const perm = { permType: "READWRITE", key: btoa(grant), range_end: btoa(prefixEnd(grant as Bytes)) };
    if (grant.startsWith("/")) await done(root, "POST /v3/auth/role/grant", { name, perm });
    else await done(root, `POST /v1/roles/${name}/grant`, { allow: [grant] });
  }
  return signIn(name);
}

const tokenFor = async (user: string, ...allow: string[]): Promise<string> =>
  (await done(user, "POST /v1/tokens", { allow, ttl: "1h" }))["token"] as string;

beforeAll(async () => {
  const settings = { "listen-client-urls": ["http://127.0.0.1:0"], "data-dir": tempDir("recipe-roles"), namespaces: ["guarded"] };
  server = await startServer(settings, { logger: createLogger("error", false) });
  url = server.urls[0]!;
  await server.serving;
  await done("", "POST /v3/auth/user/add", { name: "root", password: "pw" });
  await done("", "POST /v3/auth/user/grant", { user: "root", role: "root" });
  await done("", "POST /v3/auth/enable", {});
  root = await signIn("root");
});
afterAll(() => server.close());

describe("roles", () => {
  test("an entry allows its verbs on its names until they are revoked", async () => {
    const shop = await userWith("shop", "queues:shop-*:put,take", "locks:a b:acquire");
    expect(await done(shop, "GET /v1/roles/shop")).toEqual({ allow: ["locks:a b:acquire", "queues:shop-*:put", "queues:shop-*:take"] });
    await done(shop, "POST /v1/queues/shop-1", "job", "first");
    expect(await statusOf(shop, "POST /v1/queues/bank", "job")).toBe(403);
    expect(await statusOf(shop, "DELETE /v1/queues/shop-1")).toBe(403);
    const { lease } = await done(shop, "POST /v1/locks/a%20b");
    await done(shop, `PUT /v1/locks/a%20b/${lease as string}`);
    await done(shop, `DELETE /v1/locks/a%20b/${lease as string}`);
    const left = await done(root, "POST /v1/roles/shop/revoke", { allow: ["queues:shop-*:put", "locks:a%20b:acquire"] });
    expect(left).toEqual({ allow: ["queues:shop-*:take"] });
    expect(await statusOf(shop, "POST /v1/queues/shop-1", "job")).toBe(403);
    expect(await statusOf(shop, "POST /v1/queues/shop-1/take")).toBe(200);
  });

  test("etcd's API shows an entry as a permission, and can grant it to another role", async () => {
    await userWith("original", "counters:c:add");
    const copy = await userWith("copy");
    const { perm } = await done(root, "POST /v3/auth/role/get", { role: "original" });
    expect(perm).toEqual([{ key: btoa("/quorate/grants/counters:c:add") }]);
    await done(root, "POST /v3/auth/role/grant", { name: "copy", perm: (perm as object[])[0] });
    await done(copy, "POST /v1/counters/c", {});
    expect(await statusOf(root, "POST /v3/auth/role/grant", { name: "copy", perm: { key: btoa("/quorate/grants/cats:c:add") } })).toBe(400);
  });

  test("a request with a mistake changes nothing", async () => {
    await userWith("typo", "locks:a:read");
    expect(await statusOf(root, "POST /v1/roles/typo/grant", { allow: ["locks:b:read", "locks:b:open"] })).toBe(400);
    expect(await statusOf(root, "POST /v1/roles/typo/revoke", { allow: ["locks:a:read", "locks:b:read"] })).toBe(400);
    expect(await statusOf(root, "POST /v1/roles/nobody/grant", { allow: ["locks:b:read"] })).toBe(404);
    expect(await done(root, "GET /v1/roles/typo")).toEqual({ allow: ["locks:a:read"] });
  });

  test("the prefix of a recipe includes its idempotency records, and no others", async () => {
    const team = await userWith("team", "/quorate/config/team/", "/quorate/queues/team/", "/quorate/counters/team");
    await done(team, "PUT /v1/config/team/port", "80", "1");
    await done(team, "PUT /v1/config/team/rollout/web", { revision: 1 });
    await done(team, "POST /v1/counters/team", {}, "1");
    expect(await done(team, "POST /v1/queues/team", "job", "1")).toEqual(await done(team, "POST /v1/queues/team", "job", "1"));
    expect(await statusOf(team, "GET /v1/kv//quorate/dedup/queues/other/?prefix")).toBe(403);
    expect(await statusOf(team, "DELETE /v1/kv//quorate/dedup/queues/team/?prefix")).toBe(403);
  });

  test("take does not reset a limit or replace its rule, in any API", async () => {
    const taker = await userWith("taker", "limits:api:take");
    await done(root, "PUT /v1/limits/api/.rule", { limit: 1, per: "1h" });
    await done(taker, "POST /v1/limits/api/ann");
    const key = "/quorate/limits/api/ann";
    for (const caller of [taker, await tokenFor(root, "limits:api:take")]) {
      expect(await statusOf(caller, "DELETE /v1/limits/api/ann")).toBe(403);
      expect(await statusOf(caller, "POST /v1/limits/api/ann?limit=99&per=1s")).toBe(403);
      expect(await statusOf(caller, `DELETE /v1/kv/${key}`)).toBe(403);
      expect(await statusOf(caller, `PUT /v1/kv/${key}`, '{"tat":0,"part":0}')).toBe(403);
      expect(await statusOf(caller, "POST /v3/kv/deleterange", { key: btoa(key) })).toBe(403);
      expect(await statusOf(caller === taker ? `Basic ${btoa("taker:pw")}` : `Bearer ${caller}`, `DELETE /v2/keys${key}`)).toBe(401);
    }
    expect(await statusOf(taker, "POST /v1/limits/api/ann")).toBe(429);
  });
});

describe("listings", () => {
  test("pages have each readable name once, and tell nothing of the others", async () => {
    const names = ["p", "p/q", "p-a", "p-a-b", "p0"];
    for (const name of ["o", ...names, "q"]) {
      for (const shards of [1, 2]) await done(root, `POST /v1/counters/${encodeURIComponent(name)}`, { shards });
      await done(root, `POST /v1/topics/${encodeURIComponent(name)}`, "event");
    }
    const role = await userWith("lister", "counters:p*:read", "/quorate/topics/p");
    for (const caller of [role, await tokenFor(root, "counters:p*:read", "topics:p*:publish")]) {
      for (const kind of ["counters", "topics"]) {
        expect(await done(caller, `GET /v1/${kind}`)).toEqual({ names, more: false });
        for (const [at, name] of names.entries()) {
          const after = at === 0 ? "" : `&after=${encodeURIComponent(names[at - 1]!)}`;
          expect(await done(caller, `GET /v1/${kind}?limit=1${after}`)).toEqual({ names: [name], more: name !== "p0" });
        }
      }
    }
    expect(await done(await tokenFor(role, "topics:p-a:read"), "GET /v1/topics")).toEqual({ names: ["p-a"], more: false });
    expect(await done(role, "GET /v1/queues")).toEqual({ names: [], more: false });
  });

  test("services and schedules are those that the caller may read, also in the client", async () => {
    for (const name of ["mine", "theirs"]) {
      await done(root, `PUT /v1/services/${name}/one?ttl=1h`, { address: "10.0.0.1" });
      await done(root, `PUT /v1/schedules/${name}`, { every: "1h", queue: name });
    }
    const token = await tokenFor(
      await userWith("viewer", "services:m*:read", "schedules:mine:read"),
      "services:m*:read",
      "schedules:mine:read",
    );
    expect(Object.keys((await done(token, "GET /v1/services"))["services"] as object)).toEqual(["mine"]);
    for (const name of ["missing", "hidden"]) await done(root, `PUT /v1/required-services/${name}`);
    const { services } = (await done(token, "GET /v1/services?format=traefik"))["http"] as { services: object };
    expect(Object.keys(services)).toEqual(["mine", "missing"]);
    expect(await done(token, "GET /v1/schedules")).toMatchObject([{ name: "mine" }]);
    expect(await done(token, "GET /v1/subscriptions")).toEqual([]);
    const client = connect({ url, token });
    expect([...(await listAllServices(client)).services.keys()]).toEqual(["mine"]);
    expect(await listSchedules(client)).toMatchObject([{ name: "mine", everyMs: 3_600_000 }]);
  });
});

describe("new tokens", () => {
  let maker: string;
  beforeAll(async () => void (maker = await userWith("maker", "queues:m-*:put", "topics:m:manage", "/quorate/locks/m/", "/app/")));

  test("a namespace without users issues none, because it would refuse them", async () => {
    await done(root, "PUT /ns/guarded/v1/kv/a", "1");
    const { status, json } = await ask(root, "POST /ns/guarded/v1/tokens", { allow: ["kv:a:read"], ttl: "1h" });
    expect([status, json["detail"]]).toEqual([400, expect.stringContaining("admits only administrators")]);
  });

  test("entries within the roles are issued", async () => {
    await tokenFor(maker, "queues:m-1*:put,read", "topics:m:publish", "locks:m:acquire", "kv:/app/a*:read,write");
  });

  test.each(["queues:m-1:take", "queues:m*:put", "locks:m*:acquire", "kv:*:read", "counters:m:read"])("%s is refused", async (entry) => {
    const { status, json } = await ask(maker, "POST /v1/tokens", { allow: ["locks:m:read", entry], ttl: "1h" });
    expect([status, json["detail"]]).toEqual([403, expect.stringContaining(`"${entry}" is more than the roles of the user "maker"`)]);
  });

  test.each([
    [{ allow: [`locks:${"n".repeat(257)}:read`] }, "at most 256 bytes"],
    [{ ttl: "200000d" }, "could not be revoked"],
    [{ act: { method: "GET", path: "/v1/kv/a b" } }, "percent-encoded"],
  ])("one that could not work is refused: %#", async (fields, cause) => {
    const { status, json } = await ask(root, "POST /v1/tokens", { allow: ["kv:*:read"], ttl: "1h", ...fields });
    expect([status, json["detail"]]).toEqual([400, expect.stringContaining(cause)]);
  });
});

describe("idempotency keys", () => {
  test("tokens with different entries do not share them, and a renewed token does", async () => {
    const [first, second] = [await tokenFor(root, "kv:i/*:write", "kv:a:read"), await tokenFor(root, "kv:i/*:write")];
    const appended = await done(first, "POST /v1/kv/i/", "a", "same");
    expect(await done(second, "POST /v1/kv/i/", "a", "same")).not.toEqual(appended);
    await done(root, "POST /v1/kv/i/", "b", "same");
    expect(await done(await tokenFor(root, "kv:a:read", "kv:i/*:write"), "POST /v1/kv/i/", "a", "same")).toEqual(appended);
    expect(await statusOf(first, "POST /v1/kv/i/", "c", "same")).toBe(422);
  });

  test("each caller's addition counts once", async () => {
    const callers = [await tokenFor(root, "counters:once:add"), await tokenFor(root, "counters:on*:add"), root];
    callers.push(await userWith("adder", "counters:once:add"), await tokenFor(root, "counters:once:add"));
    const totals: unknown[] = [];
    for (const caller of [...callers, ...callers]) totals.push((await done(caller, "POST /v1/counters/once", {}, "same"))["value"]);
    expect(totals).toEqual([1, 2, 3, 4, 1, 1, 2, 3, 4, 1]);
    expect(await statusOf(callers[1]!, "POST /v1/counters/once", { add: 2 }, "same")).toBe(422);
  });

  test("concurrent callers with one key each add their message", async () => {
    const callers = await Promise.all(["race", "rac*", "ra*"].map((name) => tokenFor(root, `queues:${name}:put`)));
    const replies = await Promise.all([...callers, ...callers].map((caller) => done(caller, "POST /v1/queues/race", "job", "same")));
    expect(replies.slice(3)).toEqual(replies.slice(0, 3));
    expect(new Set(replies.map((reply) => JSON.stringify(reply))).size).toBe(3);
  });

  test("a record of a release before 0.3 counts for every caller", async () => {
    const digest = (await sha256(JSON.stringify(["1", "undefined", "undefined", "1"]))).slice(0, 16);
    await done(root, `PUT /v1/kv//quorate/dedup/counters/old/${await sha256("same")}`, `${digest}41`);
    expect(await done(await tokenFor(root, "counters:old:add"), "POST /v1/counters/old", {}, "same")).toMatchObject({ value: 41 });
  });
});

describe("a refusal names the missing grant", () => {
  let users = 0;
  const entry = { name: "named", id: "a", secret: "the secret of the entry", value: { address: "a.test" } };
  const enqueue = { success: [{ op: "enqueue", queue: "named", value: "x" }] };

  test.each<[string, string, (object | string)?]>([
    ["POST /v1/queues/named", "queues:named:put", "job"],
    ["POST /v1/queues/named/take", "queues:named:take"],
    ["DELETE /v1/queues/named", "queues:named:manage"],
    ["POST /v1/locks/a%2Fb*", "locks:a%2Fb%2A:acquire"],
    ["POST /v1/topics/named", "topics:named:publish", "event"],
    ["POST /v1/txn", "topics:named:publish", { success: [{ op: "publish", topic: "named", value: "x" }] }],
    ["PUT /v1/config/named/a", "config:named:publish", "1"],
    ["PUT /v1/registrations/71", "services:named:register", { ...entry, kind: "services" }],
    ["PUT /v1/registrations/72", "groups:named:join", { ...entry, kind: "groups" }],
    ["PUT /v1/registrations/73", "pools:named:report", { ...entry, kind: "pools" }],
    ["DELETE /v1/registrations/72?kind=groups&name=named&id=a", "groups:named:join"],
    ["GET /v1/services/named", "services:named:read"],
    ["PUT /v1/kv/named/a", "kv:named/a:write", "1"],
    ["GET /v1/kv/named/?prefix", "kv:named/*:read"],
    ["POST /v1/txn", "queues:named:put", enqueue],
  ])("%s: %s, which is enough", async (request, grant, body) => {
    const name = `named${users++}`;
    const user = await userWith(name);
    const refusal = (who: string) => ({ status: 403, grant, detail: `etcdserver: permission denied: ${who} the grant ${grant}` });
    expect((await ask(user, request, body)).json).toMatchObject(refusal(`the roles of the user "${name}" lack`));
    expect((await ask(await tokenFor(root, "kv:other:read"), request, body, name)).json).toMatchObject(refusal("the token lacks"));
    await done(root, `POST /v1/roles/${name}/grant`, { allow: [grant] });
    await done(user, request, body);
  });

  test("in the client's errors, also for an acknowledgement and in a batch, but not in etcd's API", async () => {
    const token = await tokenFor(root, "kv:sent:read,write");
    const [owner, q] = [connect({ url, token: root }), connect({ url, token })];
    await owner.queue("letters").put("hello");
    const [message] = await owner.queue("letters").take();
    const calls = [q.kv.put("sent", "1", { ack: message! }), q.kv.get("a"), q.kv.put("b", "1"), q.services.fetch("api")("/")];
    const grants = ["queues:letters:take", "kv:a:read", "kv:b:write", "services:api:read"];
    expect(await Promise.allSettled(calls)).toMatchObject(grants.map((grant) => ({ reason: { details: { grant } } })));
    const headers = { authorization: token, "quorate-ack": message!.receipt };
    expect(await (await fetch(`${url}/v1/kv/sent`, { method: "PUT", headers })).json()).toMatchObject({ grant: grants[0] });
    expect((await ask(token, "POST /v3/kv/range", { key: btoa("a") })).json["message"]).toBe("etcdserver: permission denied");
    await message!.ack();
  });
});
