/** Namespaces of a member on Node, over HTTP. */
import { request } from "node:http";
import { once } from "node:events";
import { type IncomingHttpHeaders, type OutgoingHttpHeaders, connect as connectHttp2 } from "node:http2";
import { join } from "node:path";
import { Readable } from "node:stream";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import { connect } from "../../../client/tiny.ts";
import { APP_OWNER_ROLE } from "../../../core/access/app-namespace.ts";
import type { NamespaceStatus } from "../../../core/api/admin/namespace-admin.ts";
import { ascii } from "../../../core/bytes/bytes.ts";
import { oneKey, readOf } from "../../../core/recipes/requests.ts";
import { SEAL_BYTES_MIN, sealedBytes } from "../../../core/store/snapshot/snapshot-seal.ts";
import { StateMachine } from "../../../core/store/state-machine.ts";
import { RANGE_REQUEST, RANGE_RESPONSE } from "../../../core/api/v3/codec/messages.ts";
import { grpcMessage } from "../../../core/api/v3/codec/grpc-message.ts";
import { WAIT_TIMEOUT_MS } from "../../support/runner/wait-timeout.ts";
import { GrpcClient } from "../../support/network/grpc-client.ts";
import { tempDir } from "../../support/host/temp-dir.ts";
import { untilTrue } from "../../support/servers/until-ready.ts";
import { readSettings } from "../../../runtime-node/config/config.ts";
import { createLogger } from "../../../runtime-node/observability/logger.ts";
import { type RunningServer, startServer } from "../../../runtime-node/server.ts";
import { downloadSnapshot } from "../../../runtime-node/snapshot/snapshot-download.ts";

const directory = tempDir("namespaces");
const POLL = { timeout: WAIT_TIMEOUT_MS };
const ROOT = { authorization: `Basic ${btoa("root:pw")}` };

let server: RunningServer;
let url: string;

async function start(flags: Record<string, string> = {}, name = "data"): Promise<RunningServer> {
  const all = { "listen-client-urls": "http://127.0.0.1:0", "data-dir": join(directory, name), ...flags };
  const started = await startServer(readSettings(all, {}), { logger: createLogger("fatal", false) });
  await started.serving;
  return started;
}

const SERVING = { namespaces: "*", "namespace-host-suffix": "ns.example.org" };

beforeAll(async () => {
  server = await start(SERVING);
  url = server.urls[0]!;
});
afterAll(() => server.close());

async function send(method: string, path: string, body?: string, headers: Record<string, string> = {}) {
  const reply = await fetch(url + path, { method, headers, ...(body === undefined ? {} : { body }) });
  return { status: reply.status, headers: reply.headers, text: await reply.text() };
}
const statusOf = async (...outgoing: Parameters<typeof send>): Promise<number> => (await send(...outgoing)).status;

async function v3(name: string, path: string, body: object, headers = {}): Promise<Record<string, unknown>> {
  return JSON.parse((await send("POST", `/ns/${name}/v3/${path}`, JSON.stringify(body), headers)).text) as Record<string, unknown>;
}

/** `fetch` sends the host of the URL. */
function getFrom(host: string, path: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const sent = request(url + path, { headers: { host } }, (reply) => {
      let text = "";
      reply.on("data", (chunk) => (text += String(chunk))).on("end", () => resolve(text));
    });
    sent.on("error", reject).end();
  });
}

test("is chosen by path, header or host name, in every API, and has keys and revisions of its own", async () => {
  expect((await send("PUT", "/ns/one/v1/kv/k", "1")).text).toContain('"revision":2');
  expect((await send("PUT", "/ns/two/v1/kv/k", "2")).text).toContain('"revision":2');
  expect((await send("GET", "/ns/one/v1/kv/k")).text).toBe("1");
  expect((await send("GET", "/v1/kv/k", undefined, { "quorate-namespace": "two" })).text).toBe("2");
  expect(await getFrom("one.ns.example.org", "/v1/kv/k")).toBe("1");
  expect(await v3("one", "kv/range", { key: btoa("k") })).toMatchObject({ header: { revision: "2" }, count: "1" });
  expect(await statusOf("PUT", "/ns/one/v2/keys/node?value=x")).toBe(201);
  expect((await send("GET", "/ns/one/v2/keys/node")).text).toContain('"value":"x"');
  for (const path of ["/v1/kv/k", "/ns/default/v1/kv/k", "/ns/three/v1/kv/k", "/v2/keys/node", "/ns/two/v2/keys/node"]) {
    expect([path, await statusOf("GET", path)]).toEqual([path, 404]);
  }
});

test("has locks, leases and watches of its own", async () => {
  const [a, b] = [connect(`${url}/ns/locks-a`), connect(`${url}/ns/locks-b`)];
  await a.kv.put("seen", "a");
  await b.kv.put("seen", "b");
  for (const name of ["locks-a", "locks-b"]) {
    expect(await v3(name, "lease/grant", { ID: 7, TTL: 60 })).toMatchObject({ ID: "7" });
    expect(await statusOf("POST", `/ns/${name}/v1/locks/l?ttl=60s`)).toBe(201);
  }
  expect(await statusOf("POST", "/ns/locks-a/v1/locks/l?ttl=60s&wait=0s")).toBe(423);
  await v3("locks-a", "lease/revoke", { ID: 7 });
  expect(await v3("locks-b", "lease/timetolive", { ID: 7 })).toMatchObject({ grantedTTL: "60" });
  expect(await v3("default", "lease/leases", {})).not.toHaveProperty("leases");
  const socket = new WebSocket(`${url.replace("http", "ws")}/ns/locks-b/v1/watch?key=seen`);
  const seen: string[] = [];
  socket.on("message", (text) => seen.push(String(text as Buffer)));
  await new Promise((resolve) => socket.on("open", resolve));
  await a.kv.put("seen", "not this");
  await b.kv.put("seen", "this");
  await untilTrue(() => seen.some((text) => text.includes(btoa("this")) || text.includes("this")), { what: () => seen.join() });
  expect(seen.join()).not.toContain("not this");
  socket.terminate();
});

test("runs its own schedules", async () => {
  expect(await statusOf("PUT", "/ns/timed/v1/schedules/s", '{"every":"1s","queue":"due","body":"x"}')).toBe(200);
  const take = async (path: string) => (await send("POST", `${path}/v1/queues/due/take?wait=20s`)).text;
  expect(await take("/ns/timed")).toContain('"x"');
});

test("is served over HTTP/2 and gRPC as well", async () => {
  await send("PUT", "/ns/h2/v1/kv/k", "over two");
  const session = connectHttp2(url);
  const get = async (headers: OutgoingHttpHeaders) => {
    const stream = session.request(headers);
    const [head] = (await once(stream, "response")) as [IncomingHttpHeaders];
    return { status: head[":status"], location: head["location"], text: (await stream.toArray()).join("") };
  };
  expect(await get({ ":path": "/ns/h2/v1/kv/k" })).toMatchObject({ status: 200, text: "over two" });
  expect(await get({ ":path": "/v1/kv/k", ":authority": "h2.ns.example.org" })).toMatchObject({ status: 200, text: "over two" });
  expect(await get({ ":path": "/ns/default/v1/kv/k" })).toMatchObject({ status: 404 });
  expect(await get({ ":path": "/ns/-/v1/kv/k" })).toMatchObject({ status: 400 });
  expect(await get({ ":path": "/ns/h2/v2/keys//k" })).toMatchObject({ location: "/ns/h2/v2/keys/k" });
  session.close();
  const client = new GrpcClient(url);
  const range = (headers: OutgoingHttpHeaders) =>
    client.ask("/etcdserverpb.KV/Range", { request: RANGE_REQUEST, reply: RANGE_RESPONSE }, { key: ascii("k") }, headers);
  expect((await range({ "quorate-namespace": "h2" })).kvs.map(({ value }) => value)).toEqual(["over two"]);
  expect((await range({ ":authority": "h2.ns.example.org" })).kvs.map(({ value }) => value)).toEqual(["over two"]);
  expect((await range({})).kvs).toEqual([]);
  await expect(range({ "quorate-namespace": "-" })).rejects.toThrow('namespace "-" must have');
  client.close();
});

test("is counted by the metrics of the member", async () => {
  await send("PUT", "/ns/counted/v1/kv/k", "1");
  const count = async (): Promise<number> =>
    Number(/quorate_http_replies_total\{route="\/v1\/\*",status="404"\} (\d+)/.exec((await send("GET", "/metrics")).text)?.[1] ?? 0);
  const before = await count();
  await send("GET", "/ns/counted/v1/kv/none");
  expect(await count()).toBe(before + 1);
  expect((await send("GET", "/metrics")).text).toContain('quorate_namespace_keys{namespace="counted"} 1\n');
});

test.each([
  ["GET", "/ns/A_B/v1/kv/k", 400, 'namespace \\"A_B\\" must have'],
  ["GET", "/ns/one/nothing", 404, ""],
  ["POST", "/ns/one/v3/cluster/member/add", 412, "members belong to the whole cluster"],
])("refuses %s %s", async (method, path, status, message) => {
  const body = method === "POST" ? '{"peerURLs":["http://127.0.0.1:1"]}' : undefined;
  expect(await send(method, path, body)).toMatchObject({ status, text: expect.stringContaining(message) });
});

test("refuses writes when full, without affecting others", async () => {
  const small = await start({ ...SERVING, "namespace-quota-bytes": "100000" }, "small");
  try {
    url = small.urls[0]!;
    const put = (name: string, key: number) => statusOf("PUT", `/ns/${name}/v1/kv/${key}`, "x".repeat(30_000));
    const statuses: number[] = [];
    for (let key = 0; key < 5; key++) statuses.push(await put("full", key));
    expect(statuses.slice(0, 2)).toEqual([201, 201]);
    expect(statuses.at(-1)).toBe(507);
    expect([await put("other", 1), await statusOf("PUT", "/v1/kv/k", "x".repeat(200_000))]).toEqual([201, 201]);
    expect(await statusOf("GET", "/ns/full/health")).toBe(503);
    expect(await statusOf("GET", "/health")).toBe(200);
  } finally {
    url = server.urls[0]!;
    await small.close();
  }
});

test("gRPC calls obey the request rate, and a deletion ends them together with the watches and metrics of the namespace", async () => {
  const client = new GrpcClient(url);
  const headers = { "quorate-namespace": "grpc" };
  const range = () => client.unary("/etcdserverpb.KV/Range", ascii("\n\x01k"), headers);
  const metrics = async () => (await send("GET", "/metrics")).text;
  const watches = async () => Number(/^quorate_limit_used\{of="watches"\} (\d+)/m.exec(await metrics())![1]);
  await send("PUT", "/ns/grpc/v1/kv/k", "v");
  const stream = client.call("/etcdserverpb.Watch/Watch", headers);
  stream.send(grpcMessage(ascii("\n\x03\n\x01k")));
  await stream.until(1);
  const open = await watches();
  await send("PUT", "/admin/namespaces/grpc", '{"requestsPerSecond":1}');
  await expect.poll(range, POLL).toMatchObject({ status: 8, text: expect.stringContaining("allows 1 per second") });
  expect(await metrics()).toContain('namespace="grpc"');
  await send("DELETE", "/admin/namespaces/grpc");
  expect(await stream.outcome).toMatchObject({ status: 14, text: expect.stringContaining("was deleted") });
  expect(await metrics()).not.toContain('namespace="grpc"');
  expect(await watches()).toBe(open - 1);
  client.close();
});

test("a backup contains all namespaces, or only the requested one", async () => {
  await send("PUT", "/ns/saved/v1/kv/mine", "x");
  const stateAt = async (endpoint: string) => {
    const state = new StateMachine({ quotaBytes: 1e9 });
    const chunks: Uint8Array[] = [];
    for await (const chunk of downloadSnapshot({ endpoint })) chunks.push(chunk);
    const file = Buffer.concat(chunks);
    const bytes = sealedBytes(file.length, file.subarray(-SEAL_BYTES_MIN));
    await state.restore(Readable.from([file.subarray(0, bytes)]));
    return state;
  };
  const [all, one] = [await stateAt(url), await stateAt(`${url}/ns/saved`)];
  const mine = readOf(oneKey(ascii("mine")));
  expect([all.range(mine).count, all.namespace("saved").range(mine).count]).toEqual([0, 1]);
  expect([one.range(mine).count, one.namespaces()]).toEqual([1, []]);
});

describe("users", () => {
  const addRoot = async (name: string, headers = {}) => {
    await v3(name, "auth/user/add", { name: "root", password: "pw" }, headers);
    await v3(name, "auth/user/grant", { user: "root", role: "root" }, headers);
    expect(await v3(name, "auth/enable", {}, headers)).not.toHaveProperty("error");
  };

  test("of a namespace, and their tokens, have no permissions in another one", async () => {
    const own = await start(SERVING, "users");
    url = own.urls[0]!;
    onTestFinished(async () => {
      url = server.urls[0]!;
      await own.close();
    });
    await addRoot("default");
    const login = await send("POST", "/v3/auth/authenticate", '{"name":"root","password":"pw"}');
    const admin = { authorization: (JSON.parse(login.text) as { token: string }).token };
    await addRoot("safe", admin);
    expect(await statusOf("GET", "/ns/safe/v1/kv/k")).toBe(401);
    expect(await statusOf("GET", "/ns/safe/v1/kv/k", undefined, ROOT)).toBe(404);
    const given = await send("POST", "/ns/safe/v1/tokens", '{"allow":["kv:*:read"],"ttl":"1h"}', ROOT);
    const { token } = JSON.parse(given.text) as { token: string };
    expect(await statusOf("GET", "/ns/safe/v1/kv/k", undefined, { authorization: `Bearer ${token}` })).toBe(404);
    await addRoot("other", admin);
    expect(await statusOf("GET", "/ns/other/v1/kv/k", undefined, { authorization: `Bearer ${token}` })).toBe(401);
  });

  test("of an app get no password that would not work, and no change locks its administrators out", async () => {
    const own = await start(SERVING, "app");
    url = own.urls[0]!;
    onTestFinished(async () => {
      url = server.urls[0]!;
      await own.close();
    });
    await addRoot("default");
    const logIn = async (store: string, name: string) => ({
      authorization: (await v3(store, "auth/authenticate", { name, password: "pw" }))["token"] as string,
    });
    let headers: Record<string, string> = await logIn("default", "root");
    const errorOf = async (path: string, body: object, more = {}) =>
      (await v3("shop", `auth/${path}`, body, { ...headers, ...more }))["error"];
    const change = async (path: string, body: object, more = {}) => expect(await errorOf(path, body, more)).toBeUndefined();
    const ownLogins = async () =>
      (JSON.parse((await send("GET", "/admin/namespaces/shop", undefined, ROOT)).text) as NamespaceStatus).ownLogins;
    const role = APP_OWNER_ROLE;
    await change("user/add", { name: "root", options: { no_password: true } });
    await change("role/add", { name: role });
    for (const one of ["root", role]) await change("user/grant", { user: "root", role: one });

    expect(await errorOf("role/delete", { role })).toContain("no administrator could sign in");
    await change("enable", {});
    expect(await errorOf("role/delete", { role })).toContain("no administrator could sign in");
    expect(await errorOf("user/revoke", { name: "root", role })).toContain("no administrator could sign in");
    expect(await errorOf("user/changepw", { name: "root", password: "new" })).toContain("in the default store");
    expect(await errorOf("user/add", { name: "carl", password: "pw" })).toContain("accepts no passwords");
    await change("user/add", { name: "carl", password: "pw" }, { "quorate-force": "true" });
    expect(await errorOf("user/grant", { user: "carl", role })).toContain("only marks");
    expect((await send("POST", `/ns/shop/v1/roles/${role}/grant`, '{"allow":["locks:a:read"]}', ROOT)).text).toContain("only marks");
    expect(await errorOf("role/delete", { role })).toContain("no administrator could sign in");
    expect(await ownLogins()).toBe(false);

    await change("user/grant", { user: "carl", role: "root" });
    await change("role/delete", { role });
    expect(await ownLogins()).toBe(true);
    headers = await logIn("shop", "carl");
    expect(await errorOf("user/delete", { name: "carl" })).toContain("the only administrator");
    expect(await errorOf("user/revoke", { name: "carl", role: "root" })).toContain("the only administrator");
    await change("user/changepw", { name: "root", password: "pw" });
    await change("user/revoke", { name: "carl", role: "root" });
  });

  test("of the default store guard the namespaces that have none", async () => {
    const guarded = await start(SERVING, "guarded");
    url = guarded.urls[0]!;
    try {
      await v3("open", "kv/put", { key: btoa("k") });
      await addRoot("default");
      const login = await send("POST", "/v3/auth/authenticate", '{"name":"root","password":"pw"}');
      const { token } = JSON.parse(login.text) as { token: string };
      for (const path of ["/ns/open/v1/kv/k", "/ns/open/v2/keys/k", "/ns/new/v1/kv/k"]) {
        expect([path, await statusOf("GET", path)]).toEqual([path, 401]);
        expect([path, await statusOf("GET", path, undefined, { authorization: `Basic ${btoa("root:no")}` })]).toEqual([path, 401]);
      }
      expect(await statusOf("POST", "/ns/open/v3/kv/range", '{"key":"aw=="}')).toBe(401);
      for (const method of ["GET", "PUT", "DELETE"]) expect(await statusOf(method, "/admin/namespaces/open")).toBe(401);
      expect(await statusOf("GET", "/admin/namespaces")).toBe(401);
      await v3("default", "auth/user/add", { name: "ann", password: "pw" }, { authorization: token });
      expect(await statusOf("DELETE", "/admin/namespaces/open", undefined, { authorization: `Basic ${btoa("ann:pw")}` })).toBe(403);
      for (const headers of [ROOT, { authorization: token }, { authorization: `Bearer ${token}` }])
        expect(await statusOf("GET", "/admin/namespaces", undefined, headers)).toBe(200);
      expect(await statusOf("DELETE", "/admin/namespaces/default", undefined, ROOT)).toBe(409);
      expect(await statusOf("GET", "/ns/open/admin/namespaces", undefined, ROOT)).toBe(404);
      for (let n = 0; n < 20; n++) expect(await statusOf("GET", `/ns/none-${n}/v1/kv/k`)).toBe(401);
      expect(await statusOf("PUT", "/ns/none-0/v1/kv/k", "x", ROOT)).toBe(201);
      expect((await send("GET", "/ns/none-0/v1/kv/k", undefined, ROOT)).text).toBe("x");
      expect(await statusOf("GET", "/ns/open/v1/kv/k", undefined, ROOT)).toBe(200);
      expect(await statusOf("POST", "/ns/open/v3/kv/range", '{"key":"aw=="}', { authorization: token })).toBe(200);
      await addRoot("open", { authorization: token });
      expect(await statusOf("GET", "/ns/open/v1/kv/k", undefined, ROOT)).toBe(200);
      expect(await statusOf("POST", "/ns/open/v3/kv/range", '{"key":"aw=="}', { authorization: token })).toBe(401);
    } finally {
      url = server.urls[0]!;
      await guarded.close();
    }
  });
});

test("survives a restart, and is not served without the setting", async () => {
  await send("PUT", "/ns/kept/v1/kv/k", "kept");
  await server.close();
  const without = await start();
  url = without.urls[0]!;
  const off = { status: 404, text: expect.stringContaining("start it with --namespaces") };
  for (const path of ["/v1/txn", "/v3/kv/range", "/health"]) expect(await send("POST", `/ns/kept${path}`, "{}")).toMatchObject(off);
  expect.soft(await send("PUT", "/v1/kv/k", "lost", { "quorate-namespace": "kept" })).toMatchObject(off);
  expect(await statusOf("GET", "/health", undefined, { "quorate-namespace": "default" })).toBe(200);
  const client = new GrpcClient(url);
  const range = (name: string) =>
    client.ask(
      "/etcdserverpb.KV/Range",
      { request: RANGE_REQUEST, reply: RANGE_RESPONSE },
      { key: ascii("k") },
      { "quorate-namespace": name },
    );
  await expect(range("kept")).rejects.toThrow("start it with --namespaces");
  expect((await range("default")).kvs).toEqual([]);
  client.close();
  await without.close();
  server = await start({ namespaces: "kept" });
  url = server.urls[0]!;
  expect((await send("GET", "/ns/kept/v1/kv/k")).text).toBe("kept");
  const unlisted = { status: 404, text: expect.stringContaining("(see --namespaces)") };
  expect(await send("GET", "/ns/one/v1/kv/k")).toMatchObject(unlisted);
  expect(await send("PUT", "/admin/namespaces/another")).toMatchObject(unlisted);
});
