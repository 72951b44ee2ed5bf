/** The routes of a shop that does no work between requests: whenever there is something to do, the store calls /jobs or /pack. */
import { type Context, Hono } from "hono";
import { env } from "hono/adapter";
import { bearerAuth } from "hono/bearer-auth";
import { HTTPException } from "hono/http-exception";
import { Leadership, isQuorateError, isUnavailable, text } from "quorate-client";
import { delivery, fromContext } from "quorate-client/hono";
import { jobs, record, timeout } from "./jobs.ts";

const settings = (c: Context) => env<{ QUORATE_SIGNING_SECRET: string; ADMIN_TOKEN: string }>(c);
const secret = (c: Context): string => settings(c).QUORATE_SIGNING_SECRET;

const app = new Hono();

app.use((c, next) => {
  jobs.configure({ env: settings(c) }); // for Workers without process.env
  return next();
});
app.use("/admin/*", (c, next) => bearerAuth({ token: settings(c).ADMIN_TOKEN })(c, next));
app.post("/jobs", (c) => jobs.fetch(c.req.raw));

// Call this after each deployment, at the address that the store is to use.
app.post("/admin/setup", async (c) => {
  const q = fromContext(c);
  await jobs.sync({ url: new URL("/jobs", c.req.url).href });
  await q.queue(jobs.parcels.queue).condition.set({ kind: "size", size: 3, mode: "cycle", open: false });
  await q.queue("orders").pushTo({ service: "packers", secret: secret(c), timeout });
  return c.text("ready\n");
});

app.get("/admin/journal", async (c) => {
  const { entries } = await fromContext(c).keys("journal/").all();
  return c.text(entries.map(({ value }) => `${value}\n`).join(""));
});

app.post("/admin/report", async (c) => {
  await jobs.report.enqueue();
  return c.body(null, 202);
});

// Service discovery: a packer registers its URL once, with a TTL.
app.put("/admin/packers/:id", async (c) => {
  const id = c.req.param("id");
  const url = new URL(`/pack/${encodeURIComponent(id)}`, c.req.url).href;
  await fromContext(c).services.announce("packers", id, { url }, { ttl: c.req.query("ttl") ?? "3d" });
  return c.body(null, 204);
});

// Configuration: prices are published together.
app.patch("/admin/prices", async (c) => {
  const changed = Object.entries(await c.req.json<Record<string, number>>());
  const prices = fromContext(c).config("prices");
  await prices.transact((changes) => changed.forEach(([article, price]) => changes.set(article, price)));
  return c.body(null, 204);
});

// Locks: one request at a time numbers the orders of an article. The store refuses the write of a request that has lost the lock.
app.post("/orders/:article", async (c) => {
  const q = fromContext(c);
  const article = c.req.param("article");
  if ((await q.config("prices").get(article)) === null) return c.text("no such article\n", 404);
  const key = `sold/${article}`;
  return q.withLock(`article ${article}`, { read: [key], wait: "10s" }, async (hold, { values }) => {
    const sold = Number(values[key]?.value ?? 0) + 1;
    await hold.txn().put(key, `${sold}`).enqueue(q.queue("orders"), `${article}-${sold}`).commitAndRelease();
    return c.text(`${article}-${sold}\n`, 201);
  });
});

// Load balancing: the target of the queue "orders" is a service, so the store picks a live packer for each order.
app.post("/pack/:id", delivery({ secret }), async (c) => {
  const { message } = c.var;
  const txn = fromContext(c).txn().acknowledge(message).enqueue(jobs.parcels, message.value);
  await record(txn, `${message.value} packed by ${c.req.param("id")}`);
  return c.body(null, 204);
});

// Leader election: buyers, which have numbers, send heartbeats. When those of the leader stop, the next one leads.
app.put("/admin/buyers/:number", async (c) => {
  const id = c.req.param("number");
  const election = fromContext(c).election("buyer", text);
  const result = await election.join(`buyer ${id}`, { id, ttl: c.req.query("ttl") ?? "1m", wait: 0 });
  if (!(result instanceof Leadership)) return c.text("waiting\n");
  result.session.detach(); // the next heartbeat renews the lease, not this process
  return c.text("leading\n");
});

// Coordination as in ZooKeeper: visitors line up as ephemeral sequential nodes.
app.post("/visitors/:name", async (c) => {
  const q = fromContext(c);
  const number = await q.counter("visitors").add();
  await q.keys("visitors/").put(`${number}`.padStart(10, "0"), c.req.param("name"), { ttl: c.req.query("ttl") ?? "10m" });
  return c.text(`${number}\n`, 201);
});

app.onError((error, c) => {
  if (error instanceof HTTPException) return error.getResponse();
  if (isQuorateError(error) && error.reason === "badField") return c.text(`${error.message}\n`, 400);
  if (isUnavailable(error)) return c.text("the store is unavailable\n", 503);
  if (isQuorateError(error) && error.reason === "held") return c.text(`${error.message}\n`, 423);
  console.error(error);
  return c.text("internal error\n", 500);
});

export default app;
