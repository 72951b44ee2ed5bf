/** Forwards a request to a healthy instance of the service `api`. */
import { Hono } from "hono";
import { proxy } from "hono/proxy";
import { fromContext } from "quorate-client/hono";

export default new Hono().all("*", (c) =>
  proxy(c.req.url, { raw: c.req.raw, redirect: "manual", customFetch: fromContext(c).services.fetch("api") }),
);
