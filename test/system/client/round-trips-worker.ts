/** The samples of the manual in a Worker, for `round-trips.test.ts`. It responds with the requests that a sample has sent to the store. */
import { type Context, Hono } from "hono";
import { z } from "zod";
import { defineJobs, job } from "../../../client/all.ts";
import { config, exclusive, fromContext, idempotent } from "../../../client/hono/hono.ts";

/** The host of a store for which the isolate knows nothing yet. Every request to one is sent to `store` instead. */
const ALIAS = /^(http|ws):\/\/[\w-]+\.test/;
const timeout = "20s";

let store = "";
let sent: string[] = [];

function record(method: string, url: string): string {
  const path = url.replace(ALIAS, "");
  sent.push(`${method} ${path.split("?")[0]}`);
  return store + path;
}

const { fetch: realFetch, WebSocket: RealWebSocket } = globalThis;
globalThis.fetch = (url, init) => realFetch(record(init?.method ?? "GET", url as string), init);
globalThis.WebSocket = class extends RealWebSocket {
  constructor(url: string | URL) {
    super(record("WebSocket", url as string).replace("http", "ws"));
  }
};

function handler(c: Context): Response {
  sent.push("handler");
  return c.text("done");
}

const { mail } = defineJobs({ mail: job({}, async () => {}) });

const samples = new Hono()
  .post("/idempotent", idempotent(fromContext, { owner: () => "ada", timeout }), handler)
  .post("/exclusive", exclusive(fromContext, "account", { timeout }), handler)
  .post("/config", config(fromContext, "shop", z.object({ sale: z.boolean().default(false) }), { maxAge: "1h", timeout }), handler)
  .post("/withLock", (c) => fromContext(c).withLock("account", async ({ signal }) => (signal.throwIfAborted(), handler(c))))
  .post("/lockedUpdate", (c) =>
    fromContext(c).withLock("account", { read: ["last"], wait: "10s" }, async (hold) => {
      const response = handler(c);
      await hold.txn().put("last", "1").commitAndRelease();
      return response;
    }),
  )
  .post("/take", async (c) => (await fromContext(c).limiter("api", { limit: 9, per: "1h", timeout }).take("ada"), handler(c)))
  .post("/enqueue", async (c) => (await fromContext(c).txn().enqueue(mail, undefined).commit(), handler(c)));

export default {
  async fetch(request: Request, env: { readonly STORE: string }): Promise<Response> {
    const { pathname, searchParams } = new URL(request.url);
    if (pathname === "/") return new Response();
    [store, sent] = [env.STORE, []];
    const pending: Promise<unknown>[] = [];
    const bindings = { QUORATE_URL: `http://${pathname.slice(1)}.test`, QUORATE_TOKEN: searchParams.get("token") };
    const context = { waitUntil: (work: Promise<unknown>) => void pending.push(work), passThroughOnException() {}, props: {} };
    const response = await samples.request(
      pathname,
      { method: "POST", headers: { "idempotency-key": crypto.randomUUID() } },
      bindings,
      context,
    );
    const body = await response.text();
    while (pending.length > 0) await pending.shift();
    return Response.json({ body, sent });
  },
};
