/** Books seats, in Hono: a repeated request books nothing new, and one request at a time decides about a seat. */
import { Hono } from "hono";
import { config, exclusive, fromContext, idempotent } from "quorate-client/hono";
import { z } from "zod";

const Settings = z.object({ open: z.boolean().default(true) });

const app = new Hono().use(config(fromContext, "theatre", Settings, { maxAge: "1s" })).post(
  "/seats/:seat",
  exclusive(fromContext, (c) => `seat ${c.req.param("seat")}`),
  idempotent(fromContext, { owner: () => "everyone" }), // guests do not sign in
  async (c) => {
    if (!c.var.config.open) return c.text("the box office is closed\n", 403);
    const seats = fromContext(c).keys("seats/");
    const seat = c.req.param("seat");
    const taken = await seats.get(seat);
    if (taken !== null) return c.text(`taken by ${taken.value}\n`, 409);
    const guest = await c.req.text();
    await seats.put(seat, guest);
    return c.text(`booked for ${guest}\n`, 201);
  },
);

export default app;
