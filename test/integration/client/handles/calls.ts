/** Handles that are kept for long, but work only when they are called. */
import { Hono, type MiddlewareHandler } from "hono";
import { HTTPException } from "hono/http-exception";
import { text } from "../../../../client/all.ts";
import { config, exclusive, idempotent } from "../../../../client/hono/hono.ts";
import { rateLimitStore } from "../../../../client/stores/rate-limiter.ts";
import type { Context, Handle } from "./program.ts";
import { LONG, badKey } from "./watches.ts";

const LIMIT = 100;

export const serviceFetch: Handle = {
  ...badKey("services"),
  prepare: ({ peer, name }) => peer.services.register(name, "one", { address: "a.test", port: 80 }, LONG),
  open: async ({ q, name }) => ({
    call: async () => (await q().services.fetch(name, { fetch: () => new Response("on") })("/")).text(),
  }),
};

export const taskReport: Handle = {
  async open({ q, name, ttl }) {
    const session = await q().session({ ttl });
    const call = async (): Promise<string> => {
      await q().task(name, text).report("me", { state: "running" }, session);
      return "on";
    };
    return { call, close: () => session.end() };
  },
};

export const sequence: Handle = {
  ...badKey("counters", ""),
  async open({ q, name }) {
    const numbers = q().sequence(name, { block: 1 });
    let last = 0n;
    const call = async (): Promise<string> => {
      const before = last;
      last = await numbers.next();
      return last > before ? "on" : "repeats a number";
    };
    return { call };
  },
};

export const counter: Handle = {
  ...badKey("counters", ""),
  open: async ({ q, name }) => ({
    call: () =>
      q()
        .counter(name)
        .add()
        .then(() => "on"),
  }),
};

export const limiter: Handle = {
  open: async ({ q, name }) => ({
    async call() {
      const { ok, cause } = await q().limiter(name, { limit: LIMIT, per: "1h" }).take("me");
      if (ok) return "on";
      return cause?.message.includes("http://") ? "denies" : "denies without the address";
    },
  }),
};

export const rateLimits: Handle = {
  async open({ q, name }) {
    const store = rateLimitStore(q(), name);
    store.init({ limit: LIMIT, windowMs: 3_600_000, skipFailedRequests: false, skipSuccessfulRequests: false });
    return { call: async () => ((await store.increment("me")).totalHits > LIMIT ? "denies" : "on") };
  },
};

function middleware(create: (context: Context) => MiddlewareHandler): Handle {
  return {
    async open(context) {
      const app = new Hono<{ Variables: { configStale?: boolean } }>();
      app.use(create(context));
      app.post("/", (c) => c.text(c.var.configStale ? "stale" : "on"));
      app.onError((error, c) => c.text(error instanceof HTTPException ? `${error.status}` : "500"));
      let requests = 0;
      return { call: async () => (await app.request("/", { method: "POST", headers: { "idempotency-key": `${++requests}` } })).text() };
    },
  };
}

export const honoConfig: Handle = {
  ...badKey("config"),
  ...middleware(({ q, name }) => config(q, name, { bad: 1 }, { maxAge: "2s", onError: "allow" })),
};
export const honoExclusive = middleware(({ q, name, ttl }) => exclusive(q, name, { ttl }));
export const honoIdempotent = middleware(({ q }) => idempotent(q, { owner: () => "me" }));
