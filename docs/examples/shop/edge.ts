/**
 * A shop that uses all eight coordination scenarios and a schedule. It does no work between requests: whenever there is something to do, the
 * store sends it a request under /hooks.
 */
import { type Context, Hono } from "hono";
import { env } from "hono/adapter";
import { bearerAuth } from "hono/bearer-auth";
import { HTTPException } from "hono/http-exception";
import * as quorate from "quorate-client";
import { delivery, exclusive, fromContext } from "quorate-client/hono";

const { json, text } = quorate;

const settings = (c: Context) => env<{ PUSH_SECRET: string; ADMIN_TOKEN: string }>(c);
const hookUrl = (c: Context, name: string): string => new URL(`/hooks/${name}`, c.req.url).href;
const queue = (c: Context, name: string) => new quorate.Queue(fromContext(c), name, text);

const secret = (c: Context): string => settings(c).PUSH_SECRET;

// Middleware that verifies a request of the store, and sets `c.var.message`.
const pushedText = delivery({ secret });
const pushedEvent = delivery({ secret, codec: json<quorate.SubscriptionEvent>() });

/** A transaction that adds a line to the journal and acknowledges the message: it takes effect once, however often that is delivered. */
const record = (c: Context, message: quorate.Guard, line: string) => fromContext(c).txn().acknowledge(message).append("journal/", line);

/** Commits such a transaction, and responds to the store. */
async function finish(txn: quorate.Txn): Promise<Response> {
  await txn.commit();
  return new Response(null, { status: 204 });
}

const app = new Hono();

app.use("/admin/*", (c, next) => bearerAuth({ token: settings(c).ADMIN_TOKEN })(c, next));

// Call this after each deployment, at the address that the store is to use. Declaring the same again changes nothing.
app.post("/admin/setup", async (c) => {
  const q = fromContext(c);
  const options = { secret: secret(c), timeout: "3s" };
  const hook = (name: string) => ({ url: hookUrl(c, name), ...options });
  await quorate.setSubscription(q, "packers", { source: { service: "packers" }, target: hook("packers") });
  await quorate.setSubscription(q, "prices", { source: { config: "prices" }, target: hook("prices") });
  await quorate.setSubscription(q, "shipped", { source: { topic: "shipped" }, target: hook("shipped") });
  await quorate.setSubscription(q, "buyer", { source: { election: "buyer" }, target: hook("buyer") });
  await quorate.setSubscription(q, "visitors", { source: { prefix: "visitors/" }, target: hook("visitors") });
  await quorate.setTarget(q, "orders", { service: "packers", ...options });
  await quorate.setGate(q, "parcels", { kind: "size", size: 3, mode: "cycle", open: false });
  await quorate.setTarget(q, "parcels", hook("parcels"));
  await quorate.putSchedule(q, "report", {
    cron: c.req.query("report") ?? "0 18 * * *",
    queue: "reports",
    body: "",
    catchUp: "one",
    target: hook("report"),
  });
  return c.text("ready\n");
});

app.get("/admin/journal", async (c) => {
  const { entries } = await fromContext(c).keys("journal/").all();
  return c.text(entries.map(({ value }) => `${value}\n`).join(""));
});

// 1. Service discovery: a packer registers its URL once, with a TTL. The store reports when it is up, and when it has expired.
app.put("/admin/packers/:id", async (c) => {
  const id = c.req.param("id");
  const url = hookUrl(c, `pack/${encodeURIComponent(id)}`);
  await quorate.announceService(fromContext(c), "packers", id, { url }, { ttl: c.req.query("ttl") ?? "3d" });
  return c.body(null, 204);
});
app.post("/hooks/packers", pushedEvent, (c) => {
  const { message } = c.var;
  const event = message.value;
  const line =
    "instance" in event ? `packer ${event.instance.id} is ${event.type === "service.up" ? "up" : "down"}` : "packers may have changed";
  return finish(record(c, message, line));
});

// 2. Configuration: prices are published together, and the store reports each change. Reading all of them also handles a reset event.
const prices = (c: Context) => new quorate.Config(fromContext(c), "prices", json<number>());
app.patch("/admin/prices", async (c) => {
  const changed = Object.entries(await c.req.json<Record<string, number>>());
  await prices(c).transact((changes) => changed.forEach(([article, price]) => changes.set(article, price)));
  return c.body(null, 204);
});
app.post("/hooks/prices", pushedEvent, async (c) => {
  const { entries } = await prices(c).read();
  const list = [...entries].map(([article, { value }]) => `${article} ${value}`).join(", ");
  return finish(record(c, c.var.message, `prices: ${list}`));
});

// 3. Locks: one request at a time numbers the orders of an article. The store refuses the write of a request that has lost the lock.
app.post(
  "/orders/:article",
  exclusive(fromContext, (c) => `article ${c.req.param("article")}`),
  async (c) => {
    const q = fromContext(c);
    const article = c.req.param("article");
    if ((await prices(c).get(article)) === null) return c.text("no such article\n", 404);
    const sold = Number((await q.kv.get(`sold/${article}`))?.value ?? 0) + 1;
    await q.txn().ifHeld(c.var.hold!).put(`sold/${article}`, `${sold}`).enqueue(queue(c, "orders"), `${article}-${sold}`).commit();
    return c.text(`${article}-${sold}\n`, 201);
  },
);

// 4. Load balancing: the target of the queue "orders" is a service, so the store picks a live packer for each order.
app.post("/hooks/pack/:id", pushedText, (c) => {
  const { message } = c.var;
  return finish(record(c, message, `${message.value} packed by ${c.req.param("id")}`).enqueue(queue(c, "parcels"), message.value));
});

// 5. A queue with a condition: parcels are pushed only when there are three.
app.post("/hooks/parcels", pushedText, async (c) => {
  const { message } = c.var;
  // This is not part of the transaction, so it needs a key that is the same for each delivery.
  await new quorate.Topic(fromContext(c), "shipped", text).publish(message.value, { idempotencyKey: message.webhookId });
  return finish(record(c, message, `${message.value} shipped`));
});

// 6. Notification: each event of the topic arrives here, in order.
app.post("/hooks/shipped", pushedEvent, (c) => {
  const { message } = c.var;
  const event = message.value;
  return finish(
    record(c, message, event.type === "topic.event" ? `customer notified of ${textOf(event.value)}` : "notifications were lost"),
  );
});

// 7. Monitoring and leader election: buyers, which have numbers, send heartbeats. When those of the leader stop, the next one leads.
app.put("/admin/buyers/:number", async (c) => {
  const id = c.req.param("number");
  const options = { id, ttl: c.req.query("ttl") ?? "1m", wait: 0 };
  const result = await quorate.queueForElection(fromContext(c), "buyer", text.encode(`buyer ${id}`), options);
  if (!(result instanceof quorate.Leadership)) return c.text("waiting\n");
  result.session.detach(); // the next heartbeat renews the lease, not this process
  return c.text("leading\n");
});
app.post("/hooks/buyer", pushedEvent, (c) => {
  const { message } = c.var;
  const event = message.value;
  const line =
    event.type === "election.changed" ? `${event.leader ? textOf(event.leader.value) : "nobody"} leads` : "the leader may have changed";
  return finish(record(c, message, line));
});

// 8. Coordination as in ZooKeeper: visitors line up as ephemeral sequential nodes, and a watch on the children finds the first.
app.post("/visitors/:name", async (c) => {
  const q = fromContext(c);
  const { value: number } = await quorate.addToCounter(q, "visitors", 1n);
  await q.keys("visitors/").put(`${number}`.padStart(10, "0"), c.req.param("name"), { ttl: c.req.query("ttl") ?? "10m" });
  return c.text(`${number}\n`, 201);
});
app.post("/hooks/visitors", pushedEvent, async (c) => {
  const [first] = (await fromContext(c).keys("visitors/").all({ limit: 1 })).entries;
  return finish(record(c, c.var.message, `${first?.value ?? "nobody"} is first in line`));
});

// A schedule adds a message to the queue "reports", which is pushed like any other.
app.post("/hooks/report", pushedText, async (c) => {
  const { entries } = await fromContext(c).keys("sold/").all();
  return finish(record(c, c.var.message, `report: ${entries.reduce((sum, { value }) => sum + Number(value), 0)} sold`));
});

/** Values in events are text, unless they are binary or too large. */
const textOf = (value: unknown): string => (typeof value === "string" ? value : "(no text)");

app.onError((error, c) => {
  if (error instanceof HTTPException) return error.getResponse();
  if (quorate.isQuorateError(error) && error.reason === "badField") return c.text(`${error.message}\n`, 400);
  console.error(error);
  return c.text("internal error\n", 500); // the store retries a delivery that fails
});

export default app;
