/** Scoped tokens over HTTP: what a token allows, in a header or in a link. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { WebSocket } from "ws";
import { attenuate } from "../../../core/tokens/scoped-token.ts";
import { startQuorate } from "../../support/servers/start-quorate.ts";
import type { ServerProcess } from "../../support/servers/start-server.ts";

let server: ServerProcess;
beforeAll(async () => {
  server = await startQuorate();
});
afterAll(() => server.stop());

const ask = (method: string, path: string, body?: string, headers: Record<string, string> = {}): Promise<Response> =>
  fetch(server.url + path, { method, headers, ...(body === undefined ? {} : { body }) });

const give = async (body: object): Promise<string> =>
  ((await (await ask("POST", "/v1/tokens", JSON.stringify(body))).json()) as { token: string }).token;

test("a token for one prefix grants access to it in each API", async () => {
  await ask("PUT", "/v1/kv/open/a", "1");
  await ask("PUT", "/v1/kv/closed/a", "1");
  const authorization = `Bearer ${await give({ allow: ["kv:open/*:read"], ttl: "1m" })}`;
  const read = async (path: string): Promise<number> => (await ask("GET", path, undefined, { authorization })).status;
  expect([await read("/v1/kv/open/a"), await read("/v1/kv/closed/a"), await read("/v1/kv/?prefix")]).toEqual([200, 403, 403]);
  expect((await ask("PUT", "/v1/kv/open/a", "2", { authorization })).status).toBe(403);
  const range = async (key: string): Promise<number> =>
    (await ask("POST", "/v3/kv/range", JSON.stringify({ key: btoa(key) }), { authorization })).status;
  expect([await range("open/a"), await range("closed/a")]).toEqual([200, 403]);
});

test("a token for a lock takes that lock, and no other", async () => {
  const authorization = `Bearer ${await give({ allow: ["locks:deploy web:acquire"], ttl: "1m" })}`;
  expect((await ask("POST", "/v1/locks/deploy%20web", undefined, { authorization })).status).toBe(201);
  expect((await ask("POST", "/v1/locks/other", undefined, { authorization })).status).toBe(403);
});

test("a link with a token grants access only to its target", async () => {
  await ask("PUT", "/v1/kv/shared/file", "content");
  const act = { method: "GET", path: "/v1/kv/shared/file?serializable" };
  const token = await give({ allow: ["kv:shared/*:read"], ttl: "1m", act });
  expect(await (await ask("GET", `/v1/kv/shared/file?serializable&token=${token}`)).text()).toBe("content");
  expect((await ask("GET", `/v1/kv/shared/file?token=${token}`)).status).toBe(401);
  expect((await ask("DELETE", `/v1/kv/shared/file?token=${token}`)).status).toBe(401);
});

test("a link to a watch opens no other watch on its WebSocket", async () => {
  const path = "/v1/watch?key=shared";
  const token = await give({ allow: ["kv:*:read"], ttl: "1m", act: { method: "GET", path } });
  const socket = new WebSocket(`${server.url.replace("http", "ws")}${path}&token=${token}`);
  const received: unknown[] = [];
  const both = new Promise<void>((resolve) => {
    socket.on("message", (data: Buffer) => void (received.push(JSON.parse(data.toString("utf8"))) === 2 && resolve()));
  });
  await new Promise((resolve) => socket.on("open", resolve));
  socket.send(JSON.stringify({ id: "1", watch: { prefix: "", after: 0 } }));
  await both;
  socket.close();
  expect(received).toMatchObject([{ event: "open" }, { id: "1", event: "error", data: { code: "permission_denied" } }]);
});

test("no token is issued to the holder of a scoped token, or for an invalid request", async () => {
  const authorization = `Bearer ${await give({ allow: ["kv:*:read"], ttl: "1m" })}`;
  expect((await ask("POST", "/v1/tokens", JSON.stringify({ allow: ["kv:a:read"], ttl: "1m" }), { authorization })).status).toBe(400);
  for (const allow of [["cats:a:read"], ["kv:a:fly"], []]) {
    expect((await ask("POST", "/v1/tokens", JSON.stringify({ allow, ttl: "1m" }))).status).toBe(400);
  }
  expect((await ask("POST", "/v1/tokens/void", undefined, { authorization })).status).toBe(403);
  expect((await ask("POST", "/v1/tokens/void")).status).toBe(204);
  expect((await ask("GET", "/v1/kv/a", undefined, { authorization })).status).toBe(401);
});

test("one token is revoked by itself or by its ID, and its parent and the others stay", async () => {
  const given = async (): Promise<{ token: string; id: string }> =>
    (await (await ask("POST", "/v1/tokens", JSON.stringify({ allow: ["kv:a:read"], ttl: "1m" }))).json()) as { token: string; id: string };
  const read = async (token: string): Promise<number> =>
    (await ask("GET", "/v1/kv/a", undefined, { authorization: `Bearer ${token}` })).status;
  await ask("PUT", "/v1/kv/a", "1");
  const [first, second, third] = [await given(), await given(), await given()];
  const derived = await attenuate(first.token, { exp: Math.floor(Date.now() / 1_000) + 30 });
  expect([await read(derived), await read(second.token)]).toEqual([200, 200]);
  // A token's holder can revoke it, and so can an administrator who knows its ID.
  const authorization = `Bearer ${derived}`;
  expect((await ask("POST", "/v1/tokens/revoke", JSON.stringify({ id: second.id }), { authorization })).status).toBe(403);
  expect((await ask("POST", "/v1/tokens/revoke", JSON.stringify({ token: derived }), { authorization })).status).toBe(204);
  expect((await ask("POST", "/v1/tokens/revoke", JSON.stringify({ id: second.id }))).status).toBe(204);
  expect([await read(first.token), await read(derived), await read(second.token), await read(third.token)]).toEqual([200, 401, 401, 200]);
  for (const wrong of [{}, { id: "x" }, { token: "x" }, { token: `${third.token.slice(0, -3)}AAA` }, third]) {
    expect((await ask("POST", "/v1/tokens/revoke", JSON.stringify(wrong))).status).toBe(400);
  }
});

test("a watch ends at the first change after its token was revoked", async () => {
  const token = await give({ allow: ["kv:watched:read"], ttl: "1m" });
  const stream = await ask("GET", `/v1/watch?key=watched&token=${token}`, undefined, { accept: "text/event-stream" });
  expect(stream.status).toBe(200);
  await ask("POST", "/v1/tokens/revoke", JSON.stringify({ token }));
  await ask("PUT", "/v1/kv/watched", "secret");
  expect(await stream.text()).not.toContain("secret");
});

test("transferring leadership and replacing a limit's rule require the manage permission", async () => {
  const as = async (entry: string): Promise<Record<string, string>> => ({
    authorization: `Bearer ${await give({ allow: [entry], ttl: "1m" })}`,
  });
  const lease = async (): Promise<string> =>
    ((await (await ask("POST", "/v1/elections/hand?queue&wait=0", "me")).json()) as { lease: string }).lease;
  await lease();
  const next = await lease();
  const transfer = async (verb: string): Promise<number> =>
    (await ask("POST", `/v1/elections/hand/transfer?to=${next}`, undefined, await as(`elections:hand:${verb}`))).status;
  expect([await transfer("campaign"), await transfer("manage")]).toEqual([403, 204]);
  await ask("PUT", "/v1/limits/api/.rule", '{"limit":1,"per":"1h"}');
  const take = async (verb: string, rule: string): Promise<number> =>
    (await ask("POST", `/v1/limits/api/${verb}?${rule}`, undefined, await as(`limits:api:${verb}`))).status;
  expect(await take("take", "limit=9&per=1s")).toBe(403);
  expect([await take("take", "limit=1&per=1h"), await take("take", ""), await take("manage", "limit=9&per=1s")]).toEqual([200, 429, 200]);
});

/** Each verb does what it says with one request, and a reader may not. */
const OPERATIONS: readonly (readonly [
  entry: string,
  method: string,
  path: string,
  body?: string | undefined,
  headers?: Record<string, string>,
])[] = [
  ["services:x:register", "PUT", "/v1/services/x/i1", '{"address":"10.0.0.1"}'],
  ["config:x:publish", "PUT", "/v1/config/x/port", "80", { "idempotency-key": "k" }],
  ["config:x:acknowledge", "PUT", "/v1/config/x/rollout/w1", '{"revision":1}'],
  ["pools:x:report", "PUT", "/v1/pools/x/n1", '{"address":"10.0.0.1","capacity":1,"inflight":0}'],
  ["topics:x:publish", "POST", "/v1/topics/x", "hello", { "idempotency-key": "k" }],
  ["topics:x:consume", "PUT", "/v1/topics/x/cursors/c", '{"after":1}', { "if-match": '"0"' }],
  ["tasks:x:direct", "PUT", "/v1/tasks/x", "do"],
  ["tasks:x:report", "PUT", "/v1/tasks/x/workers/w", "{}"],
  ["locks:x:acquire", "POST", "/v1/locks/x"],
  ["rwlocks:x:acquire", "POST", "/v1/rwlocks/x/read"],
  ["semaphores:x:acquire", "POST", "/v1/semaphores/x?limit=2"],
  ["barriers:x:close", "PUT", "/v1/barriers/x"],
  ["rendezvous:x:enter", "POST", "/v1/rendezvous/x?parties=2"],
  ["queues:x:put", "POST", "/v1/queues/x?group=g", "job", { "idempotency-key": "k" }],
  ["queues:x:take", "POST", "/v1/queues/x/take"],
  ["schedules:x:manage", "PUT", "/v1/schedules/x", '{"every":"1h","queue":"q"}'],
  ["elections:x:campaign", "POST", "/v1/elections/x", "me"],
  ["groups:x:join", "PUT", "/v1/groups/x/m", "{}"],
  ["counters:x:add", "POST", "/v1/counters/x", "{}", { "idempotency-key": "k" }],
  ["limits:x:take", "POST", "/v1/limits/x/s?limit=5&per=1m", undefined, { "idempotency-key": "k" }],
  ["fences:x:advance", "POST", "/v1/fences/x", '{"fence":3}'],
];

test.each(OPERATIONS.map((act) => [act[0], act] as const))(
  "%s is what its request needs",
  async (entry, [, method, path, body, headers = {}]) => {
    const as = async (allow: string): Promise<number> => {
      const authorization = `Bearer ${await give({ allow: [allow], ttl: "1m" })}`;
      return (await ask(method, path, body, { ...headers, authorization })).status;
    };
    const [kind] = entry.split(":");
    expect(await as(`${kind}:x:read`)).toBe(403);
    expect(await as(entry.replace(":x:", ":y:"))).toBe(403);
    expect(await as(entry)).toBeLessThan(300);
    expect(await as(entry.replace(":x:", ":*:"))).not.toBe(403); // though it may be done or held already
  },
);
