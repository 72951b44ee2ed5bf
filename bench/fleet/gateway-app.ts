/** A gateway like that of the guide, and a plain Hono proxy at `/plain`. Arguments: its port, and that of the instances. */
import { serve } from "@hono/node-server";
import { Hono } from "hono";
import { proxy } from "hono/proxy";
import { fromContext } from "../../quorate-client/hono/hono.ts";

const [port, instancePort] = process.argv.slice(2);

const app = new Hono()
  .all("/plain", (c) => proxy(`http://127.0.0.1:${instancePort}/plain`, { raw: c.req.raw, redirect: "manual" }))
  .all("/:name", (c) => fromContext(c).services.fetch(c.req.param("name"), { gateway: true })(c.req.raw));

serve({ fetch: app.fetch, hostname: "127.0.0.1", port: Number(port) });
