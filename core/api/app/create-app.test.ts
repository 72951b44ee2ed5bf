import { localAuthenticator } from "../../../test/support/members/local-authenticator.ts";
import { afterEach, describe, expect, test } from "vitest";
import { MemoryLogStorage } from "../../../adapters/memory/log-storage.ts";
import { type Bytes, ascii, fromUint8Array } from "../../bytes/bytes.ts";
import { Replica } from "../../replica/replica.ts";
import { Solo } from "../../replica/consensus/solo.ts";
import type { AccessOptions } from "../http/access.ts";
import { consoleRoutes } from "./console.ts";
import { type AppDeps, createApp } from "./create-app.ts";
import type { ReplySink, Route } from "../http/exchange.ts";
import { v2Routes } from "../v2/routes.ts";
import { instantScheduler } from "../../../testing/instant-scheduler.ts";

const BODY_MAX = 1_000;
const ANY: AccessOptions = { corsOrigins: ["*"], hosts: ["*"] };

const members: Replica[] = [];
afterEach(async () => {
  for (const member of members.splice(0)) await member.stop();
});

async function startMember(quotaBytes = 1_000_000): Promise<Replica> {
  const member = new Replica({
    consensus: new Solo({
      storage: new MemoryLogStorage(),
      newIdentity: () => ({ clusterId: "7", memberId: "1", diskId: "5" }),
      meta: { name: "one", peerUrls: ["http://localhost:2380"], clientUrls: ["http://localhost:2379"] },
    }),
    clock: { wallMs: () => 1_000, monotonicMs: () => 1_000 },
    randomBytes: (count) => new Uint8Array(count).fill(1),
    pause: () => Promise.resolve(),
    tickMs: 100,
    snapshotEntries: 1_000,
    quotaBytes,
    autoCompaction: { mode: "off" },
    strictReconfigCheck: true,
    attributes: () => null,
    onRemoved: () => {},
    onFailed: (error) => {
      throw error;
    },
    onNotice: () => {},
    diskBytes: () => 0,
    logReserve: () => "ok",
  });
  await member.start();
  members.push(member);
  return member;
}

async function setUp(
  options: { routes?: Route[]; access?: AccessOptions; member?: Replica } & Partial<Pick<AppDeps, "metrics" | "release" | "isLocked">> = {},
) {
  const errors: unknown[] = [];
  const member = options.member ?? (await startMember());
  const { app, healthCounts } = createApp({
    member,
    routes: options.routes ?? [],
    access: options.access ?? ANY,
    bodyBytesMax: BODY_MAX,
    onError: (error) => errors.push(error),
    release: options.release,
    isLocked: options.isLocked,
    ...(options.metrics === undefined ? {} : { metrics: options.metrics }),
  });
  const send = async (method: string, path: string, init: RequestInit = {}) => {
    const reply = await app.fetch(new Request(`http://host:2379${path}`, { method, ...init }));
    return { status: reply.status, headers: Object.fromEntries(reply.headers), text: await reply.text() };
  };
  return { app, ask: send, member, errors, healthCounts };
}

const PLAIN = { "content-type": "text/plain; charset=utf-8", "x-content-type-options": "nosniff" };
const CORS = {
  "access-control-allow-headers": "accept, content-type, authorization",
  "access-control-allow-methods": "POST, GET, OPTIONS, PUT, DELETE",
  "access-control-allow-origin": "*",
};

describe("pages, as in etcd 3.4", () => {
  test.each([
    ["GET", "/", 404, "404 page not found\n"],
    ["POST", "/nothing", 404, "404 page not found\n"],
    ["GET", "/version/", 404, "404 page not found\n"],
    ["POST", "/v3/kv/nothing", 404, "Not Found\n"],
  ])("%s %s is %i", async (method, path, status, text) => {
    const { ask: send } = await setUp();
    expect(await send(method, path)).toEqual({ status, text, headers: { ...PLAIN, ...CORS } });
  });

  test.each([
    ["//version", "/version"],
    ["//v2/keys/a%20b?x=1", "/v2/keys/a%20b?x=1"],
    ["/x//y/", "/x/y/"],
  ])("%s is redirected to its shortest form", async (path, location) => {
    const { ask: send } = await setUp();
    expect(await send("GET", path)).toMatchObject({ status: 301, headers: { location } });
  });

  test.each(["/version", "/health", "/livez", "/readyz/linearizable_read"])("%s takes GET only", async (path) => {
    const { ask: send } = await setUp();
    const refused = { status: 405, headers: { ...PLAIN, ...CORS, allow: "GET" } };
    expect(await send("POST", path)).toEqual({ ...refused, text: "Method Not Allowed\n" });
    expect(await send("HEAD", path)).toMatchObject({ status: 405, text: "" });
  });

  test("/metrics takes every method", async () => {
    const { ask: send } = await setUp({ metrics: { contentType: "text/plain", render: () => Promise.resolve("a 1\n") } });
    for (const method of ["GET", "POST", "DELETE"]) expect(await send(method, "/metrics")).toMatchObject({ status: 200, text: "a 1\n" });
    expect(await send("HEAD", "/metrics")).toMatchObject({ status: 200, text: "" });
  });

  test("/version returns the etcd release whose API is implemented", async () => {
    const { ask: send } = await setUp();
    const { status, headers, text } = await send("GET", "/version");
    expect([status, headers["content-type"], text]).toEqual([200, "application/json", '{"etcdserver":"3.7.4","etcdcluster":"3.7.0"}']);
  });

  test("/version and /health have the fields of the wanted release", async () => {
    const { ask: send } = await setUp({ release: "3.7" });
    expect((await send("GET", "/version")).text).toBe('{"etcdserver":"3.7.4","etcdcluster":"3.7.0","storage":"3.7.0"}');
    expect((await send("GET", "/health")).text).toBe('{"health":"true","reason":""}');
  });

  test("/metrics returns the page of the metrics port, in UTF-8", async () => {
    const { ask: send } = await setUp({ metrics: { contentType: "text/plain; version=0.0.4", render: () => Promise.resolve("µ 1\n") } });
    expect(await send("GET", "/metrics")).toMatchObject({
      status: 200,
      text: "µ 1\n",
      headers: { "content-type": "text/plain; version=0.0.4" },
    });
  });

  test("/ redirects browsers to the console; other programs get etcd's page", async () => {
    const member = await startMember();
    const { ask: send } = await setUp({ member, routes: consoleRoutes(member, async () => new Map()) });
    const asBrowser = await send("GET", "/", { headers: { accept: "text/html,application/xhtml+xml,*/*;q=0.8" }, redirect: "manual" });
    expect(asBrowser).toMatchObject({ status: 302, headers: { location: "/console", vary: "accept" } });
    const headOnly = await send("HEAD", "/", { headers: { accept: "text/html" }, redirect: "manual" });
    expect(headOnly).toMatchObject({ status: 302, text: "", headers: { location: "/console" } });
    const asProgram = await send("GET", "/", { headers: { accept: "*/*" } });
    expect(asProgram).toMatchObject({ status: 404, text: "404 page not found\n", headers: { vary: "accept" } });
    expect(await send("POST", "/", { headers: { accept: "text/html" } })).toMatchObject({ status: 404 });
  });

  test("the console refuses very deep paths, which would inflate its page", async () => {
    const member = await startMember();
    const files = new Map([["index.html", { contentType: "text/html", body: ascii('"assets/a.js"') }]]);
    const { ask: send } = await setUp({ member, routes: consoleRoutes(member, async () => files) });
    expect(await send("GET", `/console/${"a/".repeat(255)}`)).toMatchObject({ status: 200, text: `"${"../".repeat(255)}assets/a.js"` });
    expect(await send("GET", `/console/${"a/".repeat(256)}`)).toMatchObject({ status: 414 });
  });

  test("OPTIONS is answered on every path", async () => {
    const { ask: send } = await setUp();
    expect(await send("OPTIONS", "/v3/kv/put")).toEqual({ status: 200, text: "", headers: CORS });
  });
});

describe("access", () => {
  test("a host that is not on the list gets 421, whatever the port", async () => {
    const { ask: send } = await setUp({ access: { corsOrigins: ["*"], hosts: ["good", "::1"] } });
    expect((await send("GET", "/version", { headers: { host: "evil" } })).status).toBe(421);
    expect((await send("GET", "/version", { headers: { host: "good:1" } })).status).toBe(200);
    expect((await send("GET", "/version", { headers: { host: "[::1]:1" } })).status).toBe(200);
  });

  test("the list of origins replaces CORS headers of a route", async () => {
    const member = await startMember();
    const routes = v2Routes({
      member,
      authenticator: localAuthenticator(member),
      now: () => 0,
      scheduler: instantScheduler(),
      every: () => () => {},
    });
    const { ask: send } = await setUp({ member, routes, access: { corsOrigins: ["http://good"], hosts: ["*"] } });
    expect((await send("GET", "/v2/keys/a", { headers: { origin: "http://bad" } })).headers["access-control-allow-origin"]).toBeUndefined();
    const good = await send("GET", "/v2/keys/a", { headers: { origin: "http://good" } });
    expect(good.headers["access-control-allow-origin"]).toBe("http://good");
  });
});

describe("health", () => {
  test("/health is true while reads work, and counts requests", async () => {
    const { ask: send, healthCounts } = await setUp();
    expect(await send("GET", "/health")).toMatchObject({ status: 200, text: '{"health":"true"}' });
    expect(healthCounts).toMatchObject({ success: 1, failures: 0 });
  });

  test("an alarm makes /health false with its name, unless it is excluded", async () => {
    const { ask: send, member, healthCounts } = await setUp();
    await member.propose({ kind: "alarm", action: "activate", alarm: { memberId: "1", alarm: "nospace" } });
    const health = await send("GET", "/health");
    expect([health.status, health.text]).toEqual([503, '{"health":"false","reason":"ALARM NOSPACE"}\n']);
    expect(health.headers["quorate-reason"]).toBe("ALARM NOSPACE");
    expect((await send("GET", "/health?exclude=NOSPACE")).status).toBe(200);
    expect(healthCounts).toMatchObject({ success: 1, failures: 1 });
  });

  test("/livez and /readyz are ok, with their checks when asked", async () => {
    const { ask: send } = await setUp();
    expect(await send("GET", "/livez")).toMatchObject({ status: 200, text: "ok\n" });
    const { text } = await send("GET", "/readyz?verbose");
    expect(text).toBe("[+]data_corruption ok\n[+]serializable_read ok\n[+]linearizable_read ok\n[+]non_learner ok\nok\n");
    expect((await send("GET", "/readyz/linearizable_read?verbose")).text).toBe("[+]linearizable_read ok\nok\n");
    expect((await send("GET", "/readyz?verbose&exclude=non_learner")).text).not.toContain("learner");
  });

  test("/readyz fails and names the check when data is corrupt; /livez is not affected", async () => {
    const { ask: send, member, healthCounts } = await setUp();
    await member.propose({ kind: "alarm", action: "activate", alarm: { memberId: "1", alarm: "corrupt" } });
    const { status, text } = await send("GET", "/readyz");
    expect([status, text]).toEqual([503, expect.stringContaining("[-]data_corruption failed: alarm activated: CORRUPT\n")]);
    expect((await send("GET", "/livez")).status).toBe(200);
    const counted = healthCounts.checks.map(({ type, name, passed, failed, isPassed }) => [type, name, passed, failed, isPassed]);
    expect(counted).toContainEqual(["readyz", "data_corruption", 0, 1, false]);
    expect(counted).toContainEqual(["livez", "serializable_read", 1, 0, true]);
  });

  test("a member that has yet to set the password of root is alive, but not ready", async () => {
    let isLocked = true;
    const { ask: send } = await setUp({ isLocked: () => isLocked });
    const paths = ["/readyz", "/health", "/livez", "/health?serializable=true"];
    const statuses = () => Promise.all(paths.map(async (path) => (await send("GET", path)).status));
    expect(await statuses()).toEqual([503, 503, 200, 200]);
    isLocked = false;
    expect(await statuses()).toEqual([200, 200, 200, 200]);
  });

  test("a stopped member is not ready", async () => {
    const { ask: send, member } = await setUp();
    await member.stop();
    expect((await send("GET", "/readyz")).status).toBe(503);
    expect((await send("GET", "/health")).status).toBe(503);
  });
});

describe("exchanges over Fetch", () => {
  const route = (handle: Route["handle"], kind: Route["kind"] = "unary"): Route[] => [{ method: "*", path: "/x/*", kind, handle }];

  test("method, path, query, headers and body arrive as sent, bytes as bytes", async () => {
    const { ask: send } = await setUp({
      routes: route((request) => ({
        status: 201,
        headers: { "x-seen": `${request.method} ${request.path} ${request.query} ${request.header("x-one")} ${request.header("x-two")}` },
        body: (request.body + "\xff") as Bytes,
      })),
    });
    const sent = new Uint8Array([0, 127, 128, 255]);
    const reply = await send("PUT", "/x/a%2Fb?c=%20d#e", { body: sent, headers: { "X-One": "1" } });
    expect([reply.status, reply.headers["x-seen"]]).toEqual([201, "PUT /x/a%2Fb c=%20d 1 undefined"]);
    const { app } = await setUp({ routes: route(({ body }) => ({ status: 200, headers: {}, body })) });
    const raw = await app.fetch(new Request("http://host/x/", { method: "POST", body: sent }));
    expect(new Uint8Array(await raw.arrayBuffer())).toEqual(sent);
  });

  test("a client that disconnects within its body causes no internal error", async () => {
    const { ask: send, errors } = await setUp({ routes: route(() => ({ status: 200, headers: {}, body: ascii("") })) });
    const body = new ReadableStream<Uint8Array>({ pull: (controller) => controller.error(new Error("gone")) });
    expect((await send("POST", "/x/a", { body, duplex: "half" } as RequestInit)).status).toBe(400);
    expect(errors).toEqual([]);
    const streamed = await setUp({
      routes: route(async ({ chunks }) => {
        let came = 0;
        for await (const chunk of chunks!) came += chunk.length;
        return { status: 200, headers: {}, body: ascii(String(came)) };
      }, "stream"),
    });
    let pulled = 0;
    const half = new ReadableStream<Uint8Array>({
      pull: (controller) => (pulled++ === 0 ? controller.enqueue(new Uint8Array(3)) : controller.error(new Error("gone"))),
    });
    expect((await streamed.ask("POST", "/x/a", { body: half, duplex: "half" } as RequestInit)).text).toBe("3");
    expect(streamed.errors).toEqual([]);
  });

  test("a body above the limit is refused, announced or not", async () => {
    const { ask: send } = await setUp({ routes: route(() => ({ status: 200, headers: {}, body: ascii("") })) });
    expect((await send("POST", "/x/a", { body: "b".repeat(BODY_MAX) })).status).toBe(200);
    expect((await send("POST", "/x/a", { body: "b".repeat(BODY_MAX + 1) })).status).toBe(413);
    const stream = new ReadableStream<Uint8Array>({
      pull: (controller) => controller.enqueue(new Uint8Array(BODY_MAX)),
    });
    expect((await send("POST", "/x/a", { body: stream, duplex: "half" } as RequestInit)).status).toBe(413);
  });

  test("an error in a handler gives 500 and is reported", async () => {
    const { ask: send, errors } = await setUp({
      routes: route(() => {
        throw new Error("planted");
      }),
    });
    expect(await send("GET", "/x/a")).toMatchObject({ status: 500, text: "internal error; the log of the server has the details\n" });
    expect(errors.map(String)).toEqual(["Error: planted"]);
  });

  test("a streaming reply is written as fast as it is read, and learns about the end", async () => {
    let sink: ReplySink | undefined;
    let closed = 0;
    const { app } = await setUp({
      routes: route(() => ({
        status: 200,
        headers: {},
        body: (given) => {
          sink = given;
          given.onClose(() => closed++);
        },
      })),
    });
    const reply = await app.fetch(new Request("http://host/x/"));
    const reader = reply.body!.getReader();
    let written = 0;
    while (sink!.write(ascii("chunk"))) expect(written++).toBeLessThan(1_000);
    let drained = false;
    sink!.onDrain(() => (drained = true));
    for (let n = 0; n <= written; n++) expect(fromUint8Array((await reader.read()).value!)).toBe("chunk");
    expect(drained).toBe(true);
    await reader.cancel();
    expect(closed).toBe(1);
    expect(sink!.write(ascii("late"))).toBe(false);
    sink!.end();
    expect(closed).toBe(1);
  });

  test("a streaming request passes on its chunks", async () => {
    const { ask: send } = await setUp({
      routes: route(async ({ chunks }) => {
        let text = "";
        for await (const chunk of chunks!) text += `${chunk.length} `;
        return { status: 200, headers: {}, body: ascii(text) };
      }, "stream"),
    });
    const body = new ReadableStream<Uint8Array>({
      start(controller) {
        controller.enqueue(new Uint8Array(3));
        controller.enqueue(new Uint8Array(BODY_MAX + 1));
        controller.close();
      },
    });
    expect((await send("POST", "/x/a", { body, duplex: "half" } as RequestInit)).text).toBe(`3 ${BODY_MAX + 1} `);
  });
});
