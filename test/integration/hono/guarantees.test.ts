/** What the middleware guarantees with several users, during outages, and in functions that are frozen after their response. */
import { type Handler, Hono, type MiddlewareHandler } from "hono";
import { stream } from "hono/streaming";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { Client, Config, type Hold, acquireLock, connect, text } from "../../../client/tiny.ts";
import { QuorateError, errBadField, errNoSpace } from "../../../core/errors.ts";
import { startTestStore } from "../../support/recipes/deployed-test-store.ts";
import type { TestClient, TestStore } from "../../../testing/test-store.ts";
import { digest } from "../../../client/digest.ts";
import { type IdempotentOptions, config, exclusive, fromContext, idempotent } from "../../../client/hono/hono.ts";

let store: TestStore;
let client: TestClient;
beforeEach(async () => {
  store = await startTestStore();
  client = store.client();
  client.network.latencyMs = () => 20; // so that an unawaited request is still in flight at the response
});
afterEach(() => store[Symbol.asyncDispose]());

type App = Pick<Hono, "request">;
const send = async (app: App, init?: RequestInit): Promise<Response> => app.request("/", init);
const locks = (): number => Object.keys(store.keys("/quorate/locks/")).length;

/** To the store, a frozen function is one whose requests no longer arrive. */
const freeze = (): void => client.network.partition();

function outage(ms: number): void {
  const until = store.time.now + ms;
  client.network.fault = ({ at }) => (at < until ? "unreachable" : "none");
}

/** Stops early if its lock is lost. */
const slowStream: Handler = (c) =>
  stream(c, async (out) => {
    await out.write("begun, ");
    await store.time.sleep(1_000);
    if (!(c.get("hold") as Hold | undefined)?.signal.aborted) await out.write("done");
  });

const failingStream: Handler = (c) =>
  c.body(new ReadableStream({ pull: (out) => store.time.sleep(1_000).then(() => out.error(new Error("broken"))) }));

describe("idempotent", () => {
  let runs: number;
  beforeEach(() => void (runs = 0));

  const paid: Handler = (c) => c.text("paid", 201, { "set-cookie": "session=secret" });
  const appWith = (handler = paid, options: Partial<IdempotentOptions> = {}, q: Client = client.q): App =>
    new Hono().post("/", idempotent(q, { owner: () => "ada", ...options }), (c, next) => (runs++, handler(c, next)));
  const paidAfter =
    (fault: () => unknown): Handler =>
    (c, next) => (fault(), paid(c, next));
  const otherInstance = (): App => appWith(paid, {}, store.client().q);
  const start = (app: App, headers = {}) => send(app, { method: "POST", headers: { "idempotency-key": "k", ...headers } });
  const pay = (app: App, headers = {}) => store.run(start(app, headers));

  test.each([undefined, {}, { owner: "ada" }])("is not created with the options %j", (options) => {
    expect(() => idempotent(client.q, options as never)).toThrow("owner: (c) => c.var.user.id");
  });

  test("replays to the owner after a new token or cookie, and to nobody else", async () => {
    const app = appWith(paid, { owner: async (c) => c.req.header("x-name") });
    await pay(app, { "x-name": "ada", authorization: "Bearer old", cookie: "seen=1" });
    const retry = await pay(app, { "x-name": "ada", authorization: "Bearer new", cookie: "seen=2" });
    expect([retry.headers.get("set-cookie"), runs]).toEqual(["session=secret", 1]);
    const other = await pay(app, { "x-name": "bob", authorization: "Bearer old", cookie: "seen=1" });
    expect([other.headers.has("idempotent-replayed"), runs]).toEqual([false, 2]);
  });

  test.each<[string, IdempotentOptions["owner"]]>([
    ["undefined", () => undefined],
    ["an empty text", () => ""],
    ["undefined as text", () => "undefined"],
    ["a promise as text", () => "[object Promise]"],
    ["a list without the user", () => ["shop", undefined] as never],
    ["an object without JSON", () => new Map() as never],
    ["a promise of undefined", async () => undefined],
  ])("refuses a request with a key if the owner is %s", async (_, owner) => {
    const app = appWith(paid, { owner, onError: "allow" });
    const reply = await pay(app, { authorization: "Bearer old" });
    expect([reply.status, await reply.text(), runs]).toEqual([401, expect.stringContaining("Mount the sign-in before"), 0]);
    expect((await store.run(send(app, { method: "POST" }))).status).toBe(201);
  });

  test.each([
    ["https://a.shop.test", "https://b.shop.test", {}, 422],
    ["https://a.shop.test", "http://10.0.0.2:3000", { "x-forwarded-host": "b.shop.test" }, 422],
    ["https://a.shop.test", "http://pod-2:3000", { "x-forwarded-host": "A.shop.test:443, proxy" }, 201],
    ["https://a.shop.test", "http://a.shop.test:3001", {}, 201],
    ["http://10.0.0.1:3000", "http://10.0.0.2:3000", {}, 201],
    ["http://[fd00::1]:3000", "http://localhost:3000", {}, 201],
  ])("answers a request to %s that is repeated at %s with %j with %i", async (first, second, headers, status) => {
    const app = appWith();
    const payAt = (url: string, more = {}) => store.run(app.request(url, { method: "POST", headers: { "idempotency-key": "k", ...more } }));
    await payAt(first);
    expect([(await payAt(second, headers)).status, runs]).toEqual([status, 1]);
  });

  describe("behind services.fetch", () => {
    let app: App;
    beforeEach(() => void (app = appWith()));

    /** The platform of the instance reports the host that it was called at. */
    const payAt = async (service: string, host: string): Promise<number> => {
      const { q } = store.client();
      await store.run(q.services.announce(service, "production", { url: `https://${host}` }));
      await store.advance(5_000);
      const call = q.services.fetch(service, {
        fetch: (url, { method, headers }) =>
          app.request(url, { method: method!, headers: [...new Headers(headers), ["x-forwarded-host", host]] }),
      });
      return (await store.run(call("/", { method: "POST", headers: { "idempotency-key": "k" } }))).status;
    };

    test("replays at an instance with another host name, but not at another service", async () => {
      const statuses = [await payAt("café", "v1.shop.test"), await payAt("café", "v2.shop.test"), await payAt("bar", "v2.shop.test")];
      expect([statuses, runs]).toEqual([[201, 201, 422], 1]);
    });

    test("compares the hosts that a gateway forwards, whatever service its caller names", async () => {
      await store.run(client.q.services.announce("shop", "production", { url: "https://v1.shop.test" }));
      const gateway = client.q.services.fetch("shop", { gateway: true, fetch: (url, init) => app.request(url, init) });
      const init = { method: "POST", headers: { "idempotency-key": "k", "quorate-service": "shop" } };
      await store.run(gateway("https://a.shop.test/", init));
      expect((await store.run(gateway("https://b.shop.test/", init))).status).toBe(422);
    });
  });

  test("replays a record of an earlier release, which has no host", async () => {
    const response = { status: 201, headers: [["set-cookie", "session=ada"]], body: btoa("paid") };
    const record = { by: "1.2.3", request: await digest(["POST", "/"]), response };
    await store.run(client.q.kv.put(`idempotent/${await digest(["ada", "k"])}`, JSON.stringify(record)));
    const reply = await pay(appWith(), { "x-forwarded-host": "shop.test" });
    expect([reply.status, reply.headers.get("set-cookie"), runs]).toEqual([201, "session=ada", 0]);
  });

  test.each([200, 202, 204, 303])("does not rerun after %i with Retry-After", async (status) => {
    const app = appWith(() => new Response(null, { status, headers: { "retry-after": "5" } }));
    await pay(app);
    expect([(await pay(app)).status, runs]).toEqual([status, 1]);
  });

  test("saves the response across a short outage before it responds", async () => {
    await pay(appWith(paidAfter(() => outage(5_000)))).then(freeze);
    await store.advance(120_000);
    expect([(await pay(otherInstance())).status, runs]).toEqual([201, 1]);
  });

  test("replays from memory during a long outage, and saves although the claim has expired", async () => {
    const app = appWith(paidAfter(() => outage(120_000)));
    await pay(app);
    expect((await pay(app)).status).toBe(201);
    await store.advance(120_000);
    expect([(await pay(otherInstance())).status, runs]).toEqual([201, 1]);
  });

  test("frees the key of an instance that died, after the TTL", async () => {
    void start(appWith(() => (freeze(), new Promise<Response>(() => {}))));
    await store.advance(30_000);
    expect((await pay(otherInstance())).status).toBe(409);
    await store.advance(90_000);
    expect([(await pay(otherInstance())).status, runs]).toEqual([201, 2]);
  });

  test("keeps the key for as long as its handler runs", async () => {
    void start(appWith(() => new Promise<Response>(() => {}), { retention: "10m" }));
    await store.advance(70 * 60_000);
    expect([(await pay(otherInstance())).status, runs]).toEqual([409, 1]);
  });

  test("releases a claim whose responses were lost before it responds with 503", async () => {
    client.network.fault = ({ path }) => (path.includes("/leases") ? "none" : "loseReply");
    expect((await pay(appWith())).status).toBe(503);
    expect(store.keys("idempotent/")).toEqual({});
  });

  test("keeps its claim and replays while the store is full", async () => {
    const txn = vi.spyOn(client.q.store, "txn");
    const app = appWith(paidAfter(() => txn.mockRejectedValue(errNoSpace())));
    await pay(app);
    await store.advance(120_000);
    expect((await pay(otherInstance())).status).toBe(409);
    txn.mockReset();
    await store.advance(2_000);
    txn.mockRejectedValue(errNoSpace());
    expect([(await pay(app)).status, runs]).toEqual([201, 1]);
  });

  test("works while the store refuses keys with a TTL", async () => {
    const { txn } = client.q.store;
    const refusal = new QuorateError("resourceExhausted", "tooManyLeases", "too many leases");
    vi.spyOn(client.q.store, "txn").mockImplementation((request, options) =>
      JSON.stringify(request).includes('"ttl"') ? Promise.reject(refusal) : txn(request, options),
    );
    await pay(appWith());
    await store.advance(600_000);
    expect([(await pay(otherInstance())).status, runs]).toEqual([201, 1]);
  });

  test("records that the work was done if the store refuses the response", async () => {
    await pay(appWith(paidAfter(() => vi.spyOn(client.q.store, "txn").mockRejectedValueOnce(errBadField("value", "too large")))));
    expect((await pay(otherInstance())).status).toBe(410);
  });

  test.each([
    ["ends", slowStream, 200],
    ["fails", failingStream, 410],
  ])("saves a stream before it %s", async (_, handler, status) => {
    await store.run((await pay(appWith(handler))).text().then(freeze, freeze));
    expect([(await pay(otherInstance())).status, runs]).toEqual([status, 1]);
  });

  test("completes a stream under the lock of exclusive after its client has left", async () => {
    const app = new Hono().post("/", exclusive(client.q, "one"), idempotent(client.q, { owner: () => "ada" }), slowStream);
    const canceled = (await pay(app)).body!.cancel();
    expect(await (await pay(app)).text()).toBe("begun, done");
    await canceled;
  });
});

describe("exclusive", () => {
  test("fails at once if the lock is lost before the handler first waits", async () => {
    let isFinished = false;
    const app = new Hono().get("/", exclusive(client.q, "one"), async (c) => {
      c.var.hold!.session.lose("the process was suspended");
      await store.time.sleep(60_000);
      isFinished = true;
      return c.text("done");
    });
    expect([(await store.run(send(app))).status, isFinished]).toEqual([500, false]);
  });

  test.each(["leaves", "reads nothing", "sent HEAD"])("fires the signal before it releases a stream whose client %s", async (how) => {
    let locksAtSignal: number | undefined;
    const app = new Hono().get("/", exclusive(client.q, "one", { ttl: "5s" }), (c) =>
      stream(c, async (out) => {
        const { signal } = c.var.hold!;
        signal.addEventListener("abort", () => (locksAtSignal = locks()));
        while (!signal.aborted) await Promise.all([out.write("."), store.time.sleep(100)]);
      }),
    );
    const reply = await store.run(send(app, { method: how === "sent HEAD" ? "HEAD" : "GET" }));
    if (how === "leaves") await store.run(reply.body!.cancel());
    if (how === "reads nothing") await store.advance(8_000);
    expect([locksAtSignal, locks()]).toEqual([1, 0]);
  });

  test.each<[string, Handler]>([
    ["a text", (c) => c.text("done")],
    ["a stream", slowStream],
    ["a stream that fails", failingStream],
  ])("releases the lock before the end of %s", async (_, handler) => {
    const reply = await store.run(send(new Hono().get("/", exclusive(client.q, "one"), handler)));
    expect(await store.run(reply.text().then(locks, locks))).toBe(0);
  });

  test("leaves the wait queue before it responds with 423", async () => {
    await store.run(acquireLock(store.client().q, "one"));
    const reply = await store.run(send(new Hono().get("/", exclusive(client.q, "one", { wait: "3s" }))));
    expect([reply.status, locks()]).toEqual([423, 1]);
  });

  test("fails a short request whose lock was taken away, also with waitUntil", async () => {
    const { q, network } = store.client({ waitUntil: () => {} });
    network.latencyMs = () => 20;
    const app = new Hono().get("/", exclusive(q, "one"), async (c) => (await client.q.breakLock("one"), c.text("done")));
    expect((await store.run(send(app))).status).toBe(500);
  });
});

test("fromContext works with bindings but no execution context", async () => {
  vi.stubGlobal("fetch", store.client().network.fetch);
  onTestFinished(() => void vi.unstubAllGlobals());
  const options = { timeout: "1m" };
  const app = new Hono().use(
    config(fromContext, "web", {}, options),
    exclusive(fromContext, "one", options),
    idempotent(fromContext, { ...options, owner: () => "ada" }),
  );
  app.post("/", (c) => c.text("done"));
  const reply = await app.request("/", { method: "POST", headers: { "idempotency-key": "k" } }, { QUORATE_URL: "http://store.test" });
  expect([await reply.text(), locks()]).toEqual(["done", 0]);
});

describe("config", () => {
  const set = (written: string) => store.run(new Config(store.client().q, "web", text).set("value", written));
  const appOf = (q: Client): App =>
    new Hono().get("/", config(q, "web", { value: 0 }), (c) => c.json([c.var.config.value, c.var.configStale]));
  const read = async (app: App): Promise<unknown> => (await send(app)).json();

  test.each(["runs", "stops"])("gives all requests current values after a freeze in which the monotonic clock %s", async (clock) => {
    const app = appOf(clock === "runs" ? client.q : new Client(client.q.store, { ...client.q.host, monotonicMs: () => 0 }));
    await store.run(read(app));
    await set("1");
    await store.advance(6_000);
    for (const seen of await store.run(Promise.all([read(app), read(app)]))) expect(seen).toEqual([1, false]);
  });

  test("says that values are stale during an outage, and recovers", async () => {
    const app = appOf(client.q);
    await store.run(read(app));
    await set("1");
    outage(10_000);
    await store.advance(5_000);
    for (let n = 0; n < 2; n++) expect(await store.run(read(app))).toEqual([0, true]);
    await store.advance(5_000);
    expect(await store.run(read(app))).toEqual([1, false]);
  });

  test.each([
    ["False", true, false, 0],
    ['"false"', true, false, 0],
    ["0", true, false, 0],
    ["ON\n", false, true, 0],
    ["maybe", false, false, 1],
    ['"12"', 5, 12, 0],
    ["ten", 5, 5, 1],
    ["{}", [1], [1], 1],
    ["[2]", [1], [2], 0],
    ["word", null, "word", 0],
  ])("reads %j with the default %j as %j", async (written, value, expected, reports) => {
    await set(written);
    const onInvalid = vi.fn<() => void>();
    // Programs may have named this type, which lacks `configStale`.
    const middleware: MiddlewareHandler<{ Variables: { config: Readonly<{ value: typeof value }> } }> = config(
      client.q,
      "web",
      { value },
      { onInvalid, onError: "allow" },
    );
    expect(await store.run(read(new Hono().get("/", middleware, (c) => c.json(c.var.config))))).toEqual({ value: expected });
    expect(onInvalid).toHaveBeenCalledTimes(reports);
  });
});

test.each<[string, (q: Client) => MiddlewareHandler]>([
  ["idempotent", (q) => idempotent(q, { owner: () => "ada" })],
  ["exclusive", (q) => exclusive(q, "one")],
  ["config", (q) => config(q, "web", {}, { onError: "deny" })],
])("%s fails over from an unresponsive member within its default timeout", async (_, middleware) => {
  const silent = store.client().network;
  silent.partition();
  const { host } = client.q;
  const q = connect({
    endpoints: ["http://silent.test", "http://b.test", "http://c.test"],
    caller: "app",
    fetch: (url, init) => (url.startsWith("http://silent.test") ? silent : client.network).fetch(url, init),
    platform: { ...host, wallMs: () => host.clockMs() },
  });
  const app = new Hono().post("/", middleware(q), (c) => c.text("done"));
  expect((await store.run(send(app, { method: "POST", headers: { "idempotency-key": "k" } }))).status).toBe(200);
});

test("exclusive lets a request wait for a slow store's lock, instead of taking the store for unavailable", async () => {
  client.network.latencyMs = () => 500;
  const app = new Hono().get("/", exclusive(client.q, "x"), (c) => store.time.sleep(3_000).then(() => c.text("done")));
  const responses = await store.run(Promise.all([send(app), send(app)]));
  expect(responses.map(({ status }) => status)).toEqual([200, 200]);
});
