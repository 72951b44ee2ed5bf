/** Forwards a request to the less busy of two random nodes. */
import { Hono } from "hono";
import { proxy } from "hono/proxy";
import { fromContext } from "quorate-client/hono";

export default new Hono().all("*", async (c) => {
  const node = await fromContext(c).pool("web").pick();
  if (node === undefined) return c.text("no node of web is alive\n", 503);
  const { pathname, search } = new URL(c.req.url);
  const response = await proxy(`http://${node.address}${pathname}${search}`, { raw: c.req.raw, redirect: "manual" });
  response.headers.set("x-node", node.id);
  return response;
});
