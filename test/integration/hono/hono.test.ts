/** The middleware in real Hono apps, with a store in memory whose requests and connections the tests control. */
import { Hono } from "hono";
import { stream } from "hono/streaming";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { Config, text } from "../../../client/tiny.ts";
import { QuorateError } from "../../../core/errors.ts";
import { startTestStore } from "../../support/recipes/deployed-test-store.ts";
import type { TestClient, TestStore } from "../../../testing/test-store.ts";
import { config } from "../../../client/hono/config.ts";
import { exclusive } from "../../../client/hono/exclusive.ts";
import { type IdempotentOptions, idempotent } from "../../../client/hono/idempotent.ts";

let store: TestStore;
let client: TestClient;
beforeEach(async () => {
  store = await startTestStore();
  client = store.client();
});
afterEach(() => store[Symbol.asyncDispose]());

/** A promise that the test resolves. */
function gate(): { readonly opened: Promise<void>; open(): void } {
  let open = (): void => {};
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { opened, open };
}

describe("idempotent", () => {
  let runs: string[];
  beforeEach(() => (runs = []));

  const owner: IdempotentOptions["owner"] = (c) => c.req.header("x-user") ?? "ada";

  function appWith(options?: Partial<IdempotentOptions>, work: () => Promise<void> = async () => {}): Hono {
    const app = new Hono();
    app.post("/pay", idempotent(client.q, { owner, ...options }), async (c) => {
      runs.push(await c.req.text());
      await work();
      return c.body(new Uint8Array([0, 200, 255]), 201, { "x-number": `${runs.length}` });
    });
    return app;
  }

  const pay = async (app: Hono, key: string, body = "10", headers: Record<string, string> = {}): Promise<Response> =>
    app.request("/pay?to=ada", { method: "POST", body, headers: { "idempotency-key": key, ...headers } });

  test("runs a request once, and replays its response to retries", async () => {
    const app = appWith();
    const first = await store.run(pay(app, "a"));
    const again = await store.run(pay(app, "a"));
    for (const reply of [first, again]) {
      expect(reply.status).toBe(201);
      expect(reply.headers.get("x-number")).toBe("1");
      expect([...new Uint8Array(await reply.arrayBuffer())]).toEqual([0, 200, 255]);
    }
    expect([first, again].map(({ headers }) => headers.get("idempotent-replayed"))).toEqual([null, "true"]);
    expect((await store.run(pay(app, "b"))).headers.get("x-number")).toBe("2");
    expect(runs).toEqual(["10", "10"]);
  });

  test("takes one request to claim, one to save, and one for a retry", async () => {
    const app = appWith();
    await store.run(pay(app, "a"));
    expect(client.network.requests).toHaveLength(2);
    await store.run(pay(app, "a"));
    expect(client.network.requests).toHaveLength(3);
  });

  test("keeps responses for their retention with few leases, although each request has a new client", async () => {
    const app = new Hono().post(
      "/pay",
      idempotent(() => store.client().q, { owner, retention: "64s" }),
      (c) => c.text("paid"),
    );
    const isReplayed = async (key: string): Promise<boolean> => (await store.run(pay(app, key))).headers.has("idempotent-replayed");
    for (let n = 0; n < 40; n++) {
      await isReplayed(`${n}`);
      if (n >= 16) expect(await isReplayed(`${n - 16}`)).toBe(true);
      await store.advance(4_000);
    }
    expect(store.leases().length).toBeLessThanOrEqual(6);
    await store.advance(150_000);
    expect([store.keys("idempotent/"), store.leases()]).toEqual([{}, []]);
  });

  test.each([
    ["has been revoked", () => client.q.txn().deleteAll("idempotent/lease-").commit()],
    ["ends soon", () => client.q.host.sleep(110_000)],
  ])("saves a response for its retention although the lease that its claim has found %s", async (_, work) => {
    await store.run(pay(appWith({ retention: "64s" }), "first"));
    const app = appWith({ retention: "64s" }, async () => void (await work()));
    await store.run(pay(app, "a"));
    await store.advance(64_000);
    expect((await store.run(pay(app, "a"))).headers.has("idempotent-replayed")).toBe(true);
  });

  test("runs a request once, whichever response of the store is lost", async () => {
    for (let nth = 1; nth <= 3; nth++) {
      const before = client.network.requests.length;
      client.network.fault = ({ number }) => (number === before + nth ? "loseReply" : "none");
      const app = appWith();
      expect((await store.run(pay(app, `lost ${nth}`))).status).toBe(201);
      expect((await store.run(pay(app, `lost ${nth}`))).headers.get("idempotent-replayed")).toBe("true");
      expect(runs).toHaveLength(nth);
    }
  });

  test("rejects a retry while the first request runs, and after one that never ended", async () => {
    const { opened, open } = gate();
    const app = appWith({}, () => opened);
    const first = pay(app, "a");
    await store.advance(1_000);
    const early = await store.run(pay(app, "a"));
    expect(early.status).toBe(409);
    expect(early.headers.get("retry-after")).toBe("1");
    await store.advance(600_000);
    expect((await store.run(pay(app, "a"))).status).toBe(409);
    open();
    expect((await store.run(first)).status).toBe(201);
    expect((await store.run(pay(app, "a"))).status).toBe(201);
    expect(runs).toHaveLength(1);
  });

  test("refuses a different request with the same key, and keeps the keys of owners apart", async () => {
    const app = appWith();
    await store.run(pay(app, "a", "10"));
    expect((await store.run(pay(app, "a", "20"))).status).toBe(422);
    expect((await store.run(pay(app, "a", "20", { "x-user": "bob" }))).status).toBe(201);
    expect(runs).toEqual(["10", "20"]);
  });

  test("does not store a response that shouldStore() rejects, and reports an oversized one", async () => {
    const app = appWith({ shouldStore: ({ status }) => status !== 201 });
    await store.run(pay(app, "a"));
    await store.run(pay(app, "a"));
    expect(runs).toHaveLength(2);
    const large = new Hono().post("/pay", idempotent(client.q, { owner }), (c) => c.text("x".repeat(1_000_001)));
    expect((await store.run(pay(large, "b"))).status).toBe(200);
    expect((await store.run(pay(large, "b"))).status).toBe(410);
  });

  test("reruns a request whose response had Retry-After", async () => {
    const answers = [new Response("", { status: 503, headers: { "retry-after": "1" } }), new Response("", { status: 500 })];
    const app = new Hono().post("/pay", idempotent(client.q, { owner }), () => answers.shift()!);
    const replies = [await store.run(pay(app, "a")), await store.run(pay(app, "a")), await store.run(pay(app, "a"))];
    expect(replies.map(({ status }) => status)).toEqual([503, 500, 500]);
  });

  test.each([
    ["had no effect runs the handler again", "unreachable", [201, 2], "ok"],
    ["may have had one says so, and does not run it again", "timeout", [500, 1], "may or may not have been carried out"],
  ] as const)("a retry after a 503 from a write that %s", async (_, reason, expected, message) => {
    const app = new Hono().onError((_error, c) => c.body(null, 503));
    app.post("/pay", idempotent(client.q, { owner }), (c) => {
      if (runs.push("") === 1) throw new QuorateError("unavailable", reason, "the store is away");
      return c.text("ok", 201);
    });
    expect((await store.run(pay(app, "a"))).status).toBe(503);
    await store.advance(3_600_000);
    const retry = await store.run(pay(app, "a"));
    expect([retry.status, runs.length]).toEqual(expected);
    expect(await retry.text()).toContain(message);
  });

  test("lets requests without a key through, unless it is required", async () => {
    const send = (app: Hono) => store.run((async () => app.request("/pay", { method: "POST", body: "1" }))());
    expect((await send(appWith())).status).toBe(201);
    expect((await send(appWith({ required: true }))).status).toBe(400);
    expect(runs).toHaveLength(1);
  });

  test("follows onError during an outage, and runs a rejected request later", async () => {
    const app = appWith();
    client.network.partition();
    const refused = await store.run(pay(app, "a"));
    expect([refused.status, store.time.now]).toEqual([503, 2_000]);
    expect((await store.run(pay(appWith({ onError: "allow" }), "a"))).status).toBe(201);
    expect(runs).toHaveLength(1);
    client.network.heal();
    await store.advance(60_000);
    expect((await store.run(pay(app, "a"))).status).toBe(201);
    expect(runs).toHaveLength(2);
  });

  test("takes an empty key as none", async () => {
    expect((await store.run(pay(appWith({ required: true }), ""))).status).toBe(400);
    for (const body of ["1", "2"]) await store.run(pay(appWith(), "", body));
    expect(runs).toEqual(["1", "2"]);
  });

  test("leaves the body to a handler that reads the raw request, and takes it from middleware that has read it", async () => {
    const raw = new Hono().post("/pay", idempotent(client.q, { owner }), async (c) => c.text(await c.req.raw.text()));
    expect(await (await store.run(pay(raw, "a"))).text()).toBe("10");
    const read = new Hono().use((c, next) => c.req.text().then(next)).route("/", appWith());
    expect([(await store.run(pay(read, "b"))).status, (await store.run(pay(read, "b", "20"))).status]).toEqual([201, 422]);
  });

  test("recognizes a retried form, although its boundary differs", async () => {
    const send = async (amount: string): Promise<number> => {
      const body = new FormData();
      body.set("amount", amount);
      body.set("bill", new Blob([Uint8Array.of(0, 200)]), "bill.pdf");
      return (await appWith().request("/pay", { method: "POST", body, headers: { "idempotency-key": "a" } })).status;
    };
    expect([await store.run(send("1")), await store.run(send("1")), await store.run(send("2"))]).toEqual([201, 201, 422]);
    expect(runs).toHaveLength(1);
  });

  test("forwards a stream while it is written, and stores it at its end", async () => {
    const { opened, open } = gate();
    const app = new Hono().post("/pay", idempotent(client.q, { owner }), (c) =>
      stream(c, async (out) => {
        await out.write("begun, ");
        await opened;
        await out.write("done");
      }),
    );
    const first = await store.run(pay(app, "a"));
    expect(store.time.now).toBeLessThan(100);
    expect((await store.run(pay(app, "a"))).status).toBe(409);
    open();
    expect(await first.text()).toBe("begun, done");
    await store.advance(100);
    expect(await (await store.run(pay(app, "a"))).text()).toBe("begun, done");
  });

  test("recognizes a retried form that earlier middleware has read", async () => {
    const app = new Hono().use((c, next) => c.req.formData().then(next)).route("/", appWith());
    const send = async (body: string) =>
      (await store.run(pay(app, "a", body, { "content-type": "application/x-www-form-urlencoded" }))).status;
    expect([await send("n=1"), await send("n=1"), await send("n=2")]).toEqual([201, 201, 422]);
  });

  test.each([
    ["after half a minute", ".", 410],
    ["when it is too large to be kept", ".".repeat(200_000), 410],
  ])("ends an endless stream whose client has left %s", async (_, chunk, status) => {
    let isOver = false;
    const app = new Hono().post("/pay", idempotent(client.q, { owner }), (c) =>
      stream(c, async (out) => {
        while (!out.aborted) await Promise.all([out.write(chunk), client.q.host.sleep(1_000)]);
        isOver = true;
      }),
    );
    const left = new AbortController();
    const init = { method: "POST", body: "10", headers: { "idempotency-key": "a" }, signal: left.signal };
    void (await store.run((async () => app.request("/pay?to=ada", init))())).body!.cancel();
    left.abort();
    await store.advance(35_000);
    expect([isOver, (await store.run(pay(app, "a"))).status]).toEqual([true, status]);
  });

  test("delays a response by at most its timeout if the store hangs after the handler", async () => {
    const app = appWith({ timeout: "1s" }, async () => client.network.partition());
    expect((await store.run(pay(app, "a"))).status).toBe(201);
    expect(store.time.now).toBeLessThan(1_100);
  });

  test("lets a request run later if its claim arrived, but all responses were lost", async () => {
    const app = appWith();
    client.network.fault = () => "loseReply";
    expect((await store.run(pay(app, "a"))).status).toBe(503);
    client.network.fault = () => "none";
    await store.advance(60_000);
    expect((await store.run(pay(app, "a"))).status).toBe(201);
    expect(runs).toHaveLength(1);
  });
});

describe("exclusive", () => {
  test("lets one request at a time through for each name", async () => {
    let [inside, most] = [0, 0];
    const app = new Hono();
    app.post(
      "/accounts/:id",
      exclusive(client.q, (c) => `account/${c.req.param("id")}`),
      async (c) => {
        most = Math.max(most, ++inside);
        await client.q.host.sleep(100);
        inside--;
        return c.text(`${c.var.hold!.fence}`);
      },
    );
    const send = async (id: string) => app.request(`/accounts/${id}`, { method: "POST" });
    const replies = await store.run(Promise.all(Array.from({ length: 5 }, () => send("a"))));
    expect(replies.map(({ status }) => status)).toEqual([200, 200, 200, 200, 200]);
    expect(most).toBe(1);
    expect(new Set(await Promise.all(replies.map((reply) => reply.text()))).size).toBe(5);
    await store.run(Promise.all([send("a"), send("b")]));
    expect(most).toBe(2);
    expect(store.keys("/quorate/locks/")).toEqual({});
  });

  test("rejects a request that times out waiting, and renews the lock while the handler runs", async () => {
    const { opened, open } = gate();
    const app = new Hono().get("/", exclusive(client.q, "one", { wait: "1s", ttl: "5s" }), async (c) => {
      await opened;
      return c.text("done");
    });
    const send = async () => app.request("/");
    const first = send();
    await store.advance(60_000);
    const second = await store.run(send());
    expect(second.status).toBe(423);
    expect(second.headers.get("retry-after")).toBe("1");
    open();
    expect((await store.run(first)).status).toBe(200);
  });

  test("aborts a request that loses its lock, and responds at once", async () => {
    let signal: AbortSignal | undefined;
    const app = new Hono().get("/", exclusive(client.q, "one", { ttl: "5s" }), (c) => {
      signal = c.var.hold!.signal;
      return new Promise<Response>(() => {});
    });
    const reply = (async () => app.request("/"))();
    await store.advance(1_000);
    expect(signal!.aborted).toBe(false);
    client.network.partition();
    expect((await store.run(reply)).status).toBe(500);
    expect(signal!.aborted).toBe(true);
  });

  test("notices after a second that its lock was taken away, and accepts any text as a name", async () => {
    const app = new Hono().get(
      "/:id",
      exclusive(client.q, (c) => c.req.param("id") ?? ""),
      () => new Promise<Response>(() => {}),
    );
    const reply = (async () => app.request(`/${"x".repeat(400)}`))();
    await store.advance(100);
    const [key] = Object.keys(store.keys());
    await store.run(store.client().q.kv.delete(key!));
    expect([(await store.run(reply)).status, store.time.now]).toEqual([500, expect.closeTo(1_000, -2)]);
  });

  test.each([null, "done"])("fails a short request with the body %j if the release finds that its lock was taken away", async (body) => {
    const app = new Hono().get("/", exclusive(client.q, "one"), async () => (await client.q.breakLock("one"), new Response(body)));
    expect((await store.run((async () => app.request("/"))())).status).toBe(500);
    expect(client.network.requests.filter(({ path }) => path.includes("/watch"))).toEqual([]);
  });

  test("follows onError during an outage", async () => {
    client.network.partition();
    const send = (onError: "allow" | "deny", wait = "0s") => {
      const app = new Hono().get("/", exclusive(client.q, "one", { onError, wait }), (c) =>
        c.text(c.var.hold === undefined ? "no lock" : "a lock"),
      );
      return store.run((async () => app.request("/"))());
    };
    expect((await send("deny")).status).toBe(503);
    expect(await (await send("allow")).text()).toBe("no lock");
    expect((await send("deny", "5s")).status).toBe(503);
    expect(await (await send("allow", "5s")).text()).toBe("no lock");
    expect(store.time.now).toBeLessThanOrEqual(4 * 2_000);
  });

  test("keeps the order of requests that wait beyond its timeout, and removes the entry of one that stops waiting", async () => {
    const order: string[] = [];
    const app = new Hono().get("/:n", exclusive(client.q, "one", { wait: "11s" }), async (c) => {
      order.push(c.req.param("n"));
      await client.q.host.sleep(4_000);
      return c.body(null, 204);
    });
    const pending: Promise<Response>[] = [];
    for (const n of [1, 2, 3, 4]) {
      pending.push((async () => app.request(`/${n}`))());
      await store.advance(10);
    }
    expect((await store.run(Promise.all(pending))).map(({ status }) => status)).toEqual([204, 204, 204, 423]);
    expect([order, store.keys("/quorate/locks/")]).toEqual([["1", "2", "3"], {}]);
  });

  test("does not run the handler if the lock expired before the grant arrived", async () => {
    let runs = 0;
    const app = new Hono().get("/", exclusive(client.q, "one", { ttl: "2s", timeout: "1m" }), (c) => c.text(`${++runs}`));
    client.network.latencyMs = () => 2_200;
    expect([(await store.run((async () => app.request("/"))())).status, runs]).toEqual([503, 0]);
  });

  test("delays a response by at most its timeout if the store hangs after the handler", async () => {
    const app = new Hono().get("/", exclusive(client.q, "one", { timeout: "1s" }), (c) => (client.network.partition(), c.text("done")));
    expect(await (await store.run((async () => app.request("/"))())).text()).toBe("done");
    expect(store.time.now).toBeLessThan(1_100);
  });

  describe("with a response that is a stream", () => {
    let finish: () => void;
    let send: (method?: string) => Promise<Response>;
    beforeEach(() => {
      const { opened, open } = gate();
      finish = open;
      const app = new Hono().get("/", exclusive(client.q, "one", { wait: "1s", ttl: "5s" }), (c) =>
        stream(c, async (out) => {
          await out.write("begun, ");
          await opened;
          await out.write("done");
        }),
      );
      send = (method = "GET") => store.run((async () => app.request("/", { method }))());
    });
    const locks = async (): Promise<number> => (await store.advance(100), Object.keys(store.keys("/quorate/locks/")).length);

    test("holds the lock until it has ended", async () => {
      const first = await send();
      await store.advance(60_000);
      expect((await send()).status).toBe(423);
      finish();
      expect([await first.text(), await locks()]).toEqual(["begun, done", 0]);
    });

    test("releases the lock if the body is never read", async () => {
      await (await send()).body!.cancel();
      expect(await locks()).toBe(0);
      await send("HEAD");
      expect(await locks()).toBe(0);
    });

    test("aborts it when its client reads nothing for the TTL, but not for a slow client", async () => {
      const app = new Hono().get("/", exclusive(client.q, "one", { ttl: "5s" }), (c) =>
        stream(c, async (out) => {
          while (!out.aborted) await out.write(".");
        }),
      );
      const reader = (await store.run((async () => app.request("/"))())).body!.getReader();
      for (let n = 0; n < 3; n++) await store.advance(4_000).then(() => reader.read());
      expect(await locks()).toBe(1);
      await store.advance(5_000);
      expect(await locks()).toBe(0);
      await expect(reader.read()).rejects.toThrow("reads nothing");
    });

    test("aborts it when the lock is lost", async () => {
      const read = (await send()).text().catch((error: unknown) => error);
      client.network.partition();
      expect(await store.run(read)).toMatchObject({ reason: "sessionLost" });
    });
  });
});

describe("config", () => {
  const defaults = { theme: "light", items: 20 };

  test("has the values of the store over the defaults, and follows changes with few requests", async () => {
    const other = store.client().q.config("web");
    await store.run(other.set("theme", "dark"));
    const app = new Hono().get("/", config(client.q, "web", defaults, { maxAge: "5s" }), (c) => c.json(c.var.config));
    const send = async (): Promise<unknown> => (await store.run((async () => app.request("/"))())).json();
    expect(await send()).toEqual({ theme: "dark", items: 20 });
    const before = client.network.requests.length;
    await store.run(other.set("items", 5));
    expect(await send()).toEqual({ theme: "dark", items: 20 });
    expect(client.network.requests.length).toBe(before);
    await store.advance(5_000);
    expect(await send()).toEqual({ theme: "dark", items: 5 });
    client.network.partition();
    await store.advance(5_000);
    expect(await send()).toEqual({ theme: "dark", items: 5 });
  });

  test("reads a value that is not JSON as a string", async () => {
    const app = new Hono().get("/", config(client.q, "web", defaults), (c) => c.json(c.var.config));
    await store.run(new Config(store.client().q, "web", text).set("theme", "dark blue"));
    const reply = await store.run((async () => app.request("/"))());
    expect(await reply.json()).toEqual({ theme: "dark blue", items: 20 });
  });

  test("keeps a value as a string if its default is one", async () => {
    const app = new Hono().get("/", config(client.q, "web", defaults), (c) => c.json(c.var.config));
    for (const name of ["theme", "items"]) await store.run(new Config(store.client().q, "web", text).set(name, "1.10"));
    expect(await (await store.run((async () => app.request("/"))())).json()).toEqual({ theme: "1.10", items: 1.1 });
  });

  test("lets only some requests wait for a store that has never responded", async () => {
    client.network.partition();
    const app = new Hono().get("/", config(client.q, "web", defaults, { onError: "allow" }), (c) => c.json(c.var.config));
    for (let n = 0; n < 3; n++) await store.run((async () => app.request("/"))());
    expect(store.time.now).toBe(2_000);
  });

  test("follows onError until the store's first response", async () => {
    client.network.partition();
    const send = (onError?: "allow" | "deny") => {
      const app = new Hono().get("/", config(client.q, "web", defaults, { onError }), (c) => c.json(c.var.config));
      return store.run((async () => app.request("/"))());
    };
    expect(await (await send("allow")).json()).toEqual(defaults);
    expect((await send()).status).toBe(503);
  });
});
