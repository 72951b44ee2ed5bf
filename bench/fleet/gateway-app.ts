/** A gateway like that of the guide, or a plain Hono proxy. Arguments: its port and, for the plain proxy, that of the instances. */
import { serve } from "@hono/node-server";
import { Hono } from "hono";
import { proxy } from "hono/proxy";
import { fromContext } from "../../client/hono/hono.ts";

const [port, instancePort] = process.argv.slice(2);

const app = new Hono().all("/:name", (c) =>
  instancePort === undefined
    ? fromContext(c).services.fetch(c.req.param("name"), { gateway: true })(c.req.raw)
    : proxy(`http://127.0.0.1:${instancePort}${c.req.path}`, { raw: c.req.raw, redirect: "manual" }),
);

serve({ fetch: app.fetch, hostname: "127.0.0.1", port: Number(port) });
