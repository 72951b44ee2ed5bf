/** A gateway that forwards requests with Hono's `proxy`, or without it if they have the header `x-direct`. For `/send`, see senders.ts. */
import { Hono } from "hono";
import { proxy } from "hono/proxy";
import { connect, serviceFetch } from "../../../client/client.ts";
import { send } from "./senders.ts";

export default new Hono<{ Bindings: { STORE: string } }>().all("*", async (c) => {
  if (c.req.path === "/send") return c.text(await send(c.env.STORE, await c.req.json()));
  const customFetch = serviceFetch(connect(c.env.STORE), "orders");
  if (c.req.header("x-direct") !== undefined) return customFetch(c.req.raw);
  return proxy(c.req.url, { raw: c.req.raw, redirect: "manual", customFetch });
});
