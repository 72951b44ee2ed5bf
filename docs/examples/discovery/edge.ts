/** Forwards a request to a healthy instance of the service `api`. */
import { Hono } from "hono";
import { fromContext } from "quorate-client/hono";

export default new Hono().all("*", (c) => {
  const api = fromContext(c).services.fetch("api", { gateway: true });
  return api(c.req.raw);
});
