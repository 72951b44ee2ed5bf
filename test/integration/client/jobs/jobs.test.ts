/** Jobs in one file, against the test store with authentication on. */
import { afterEach, beforeEach, expect, expectTypeOf, test, vi } from "vitest";
import * as z from "zod";
import { type FullClient, type JobDefinition, type Jobs, type SyncOptions, defineJobs, job } from "../../../../client/all.ts";
import { QuorateError } from "../../../../core/errors.ts";
import type { TestStore } from "../../../../testing/test-store.ts";
import { startTestStore } from "../../../support/recipes/deployed-test-store.ts";
import { signedDelivery } from "../../../support/recipes/signed-delivery.ts";

const url = "https://app.test/jobs";
const secret = "a signing secret for the tests";
const input = z.object({ email: z.email() });
const ann = { email: "ann@example.com" };
const idle = (): void => undefined;

let store: TestStore;
let q: FullClient;
let printed: string[];
let errors: string[];
beforeEach(async () => {
  store = await startTestStore({ allow: ["queues:jobs.*:manage", "schedules:jobs.*:manage"] });
  ({ q } = store.client());
  errors = [];
});
afterEach(() => store[Symbol.asyncDispose]());

async function deploy<D extends Record<string, JobDefinition>>(definitions: D, options: SyncOptions = {}, name?: string): Promise<Jobs<D>> {
  const jobs = defineJobs(definitions, { name, onError: (_error, queue) => void errors.push(queue) });
  jobs.configure({ client: q, secret });
  printed = [];
  store.serve(options.url ?? url, jobs.fetch);
  await store.run(jobs.sync({ url, log: (line) => void printed.push(line), ...options }));
  return jobs;
}

test("one route runs enqueued, scheduled and subscribed jobs", async () => {
  const runs: unknown[] = [];
  const jobs = await deploy({
    welcome: job({ input }, (run) => runs.push(run.input.email)),
    nightly: job({ cron: "0 3 * * *" }, ({ scheduledAt }) => runs.push(new Date(scheduledAt).toISOString().slice(11))),
    orders: job({ on: { prefix: "orders/" } }, ({ event }) => runs.push(event.type)),
    plain: job({}, () => runs.push("plain")),
  });
  expectTypeOf<Parameters<typeof jobs.welcome.enqueue>[0]>().toEqualTypeOf<{ email: string }>();
  await store.run(jobs.plain.enqueue());
  await store.advance(1_000);
  await store.run(jobs.welcome.enqueue(ann, { delay: "10m" }));
  await store.run(q.txn().put("orders/1", "paid").enqueue(jobs.welcome, { email: "bo@example.com" }, { delay: "1m" }).commit());
  await store.advance(4 * 3_600_000);
  expect(runs).toEqual(["plain", "key.put", "bo@example.com", ann.email, "03:00:00.000Z"]);
});

test("a job runs at a given time, or now if that has passed, and once for each idempotency key", async () => {
  const runs: string[] = [];
  const { a } = await deploy({ a: job({ input: z.string() }, (run) => runs.push(run.input)) });
  const at = new Date(q.host.clockMs() + 60_000);
  const enqueue = (time = at) => store.run(a.enqueue("direct", { at: time, idempotencyKey: "direct" }));
  const commit = () => store.run(q.txn().enqueue(a, "txn", { at }).commit({ idempotencyKey: "txn" }));
  const id = await enqueue();
  await commit();
  await store.run(a.enqueue("past", { at: new Date(0) }));
  for (const expected of [["past"], ["direct", "past", "txn"], ["direct", "past", "txn"]]) {
    await store.advance(50_000);
    expect(runs.toSorted()).toEqual(expected);
    expect(await enqueue()).toBe(id);
    await commit();
  }
  await expect(enqueue(new Date(0))).rejects.toMatchObject({ reason: "keyReused" });
  for (const [options, message] of [
    [{ at: new Date(Number.NaN) }, "valid Date"],
    [{ at: new Date("9999-01-01") }, "366 days"],
    [{ at, delay: "1m" }, "combined"],
    [{ delay: at as never }, "the option at"],
  ] as const) {
    await expect(store.run(a.enqueue("", options))).rejects.toThrow(message);
    await expect(store.run(q.txn().enqueue(a, "", options).commit())).rejects.toThrow(message);
  }
});

test("enqueue and other functions with options can be the callback of map, but a number is not an option", async () => {
  const handler = vi.fn(idle);
  const { a, b } = await deploy({ a: job({ input }, handler), b: job({ every: "1h" }, idle) });
  await store.run(Promise.all([ann, ann].map(a.enqueue)));
  await store.run(Promise.all([[ann], [ann]].map(a.enqueueAll as never)));
  await expect(store.run(a.enqueue(ann, 5_000 as never))).rejects.toMatchObject({ reason: "badField" });
  await store.runJobs(10_000);
  expect(handler).toHaveBeenCalledTimes(4);
  for (const call of [q.schedules.pause, q.schedules.status, q.subscriptions.get, q.services.list])
    await store.run(Promise.all([b.queue].map(call as never)));
});

test("enqueueAll adds all inputs or none", async () => {
  const handler = vi.fn(idle);
  const { a } = await deploy({ a: job({ input }, handler) });
  const inputs = Array.from({ length: 50 }, () => ann);
  await expect(store.run(a.enqueueAll([ann, { email: "nobody" }]))).rejects.toMatchObject({ reason: "badValue" });
  await expect(a.enqueueAll([...inputs, ann])).rejects.toThrow("at most 50 inputs");
  expect(await a.enqueueAll([])).toEqual([]);
  expect(await store.run(a.enqueueAll(inputs))).toHaveLength(50);
  await store.advance(10_000);
  expect(handler).toHaveBeenCalledTimes(50);
});

test("sync reports a queue that overrides maxAttempts, and keeps its settings", async () => {
  expect(() => job({ maxAttempts: 0 }, idle)).toThrow("at least 1");
  await store.run(q.queue("jobs.a").configure({ maxDeliveries: 7 }));
  const limited = job({ cron: "@daily", maxAttempts: 2 }, idle);
  await deploy({ a: limited, b: limited, c: job({ on: { config: "prices" }, maxAttempts: 100 }, idle) });
  expect(printed.filter((line) => line.includes("overrides"))).toEqual([expect.stringContaining("jobs.a sets maxDeliveries to 7")]);
  await deploy({ a: job({}, idle) });
  expect((await store.run(q.queue("jobs.a").state())).settings.maxDeliveries).toBe(7);
});

test("a job of ten minutes commits its writes and the next job once, although it fails afterwards", async () => {
  const jobs = await deploy({
    slow: job({}, async ({ txn }) => {
      await store.time.sleep(600_000);
      await txn().append("done/", "slow").enqueue(jobs.next, ann).commit();
      throw new Error("too late");
    }),
    next: job({ input }, ({ txn }) => txn().append("done/", "next").commit()),
  });
  await store.run(jobs.slow.enqueue());
  await store.advance(1_300_000);
  expect(Object.values(store.keys("done/"))).toEqual(["slow", "next"]);
});

test("a handler's error is recorded and retried, even a validation error; an invalid input fails permanently", async () => {
  const jobs = await deploy({
    welcome: job({ input }, async ({ message }) => {
      if (message.deliveries === 1) await jobs.welcome.enqueue({ email: "nobody" });
    }),
  });
  const queue = q.queue(jobs.welcome.queue);
  await store.run(jobs.welcome.enqueue(ann));
  await store.advance(10_000);
  await store.run(queue.put("{"));
  await store.advance(10_000);
  expect(await store.run(queue.target.attempts())).toMatchObject([
    { outcome: "dead", deliveries: 1, status: 422, response: "the value is not valid JSON" },
    { outcome: "delivered", deliveries: 2 },
    { outcome: "retry", status: 500, response: expect.stringContaining("does not match its schema: email") },
  ]);
  expect(errors).toEqual(["jobs.welcome", "jobs.welcome"]);
});

test("a signature is valid only for its own job, and a deployment without that job asks for a retry", async () => {
  const jobs = await deploy({ a: job({}, idle), b: job({}, idle) });
  const secretOfA = await store.run(q.queue("jobs.a").target.secret());
  const request = (queue: string): Request => signedDelivery(secretOfA, "", { headers: { "quorate-queue": queue } });
  const statuses = [];
  for (const queue of ["jobs.a", "jobs.b", "jobs.c", ""]) statuses.push((await jobs.fetch(request(queue), { params: {} })).status);
  expect(statuses).toEqual([204, 401, 401, 401]);
  const older = await defineJobs({}, { secret }).fetch(request("jobs.a"));
  expect([older.status, older.headers.get("quorate-retry")]).toEqual([404, null]);
});

test("a delivery is refused after the signing secret has changed", async () => {
  const handler = vi.fn(idle);
  const jobs = await deploy({ a: job({}, handler) });
  const oldSecret = await store.run(q.queue("jobs.a").target.secret());
  const deliver = (): Promise<Response> => jobs.fetch(signedDelivery(oldSecret, "", { headers: { "quorate-queue": "jobs.a" } }));
  expect((await deliver()).status).toBe(204);
  jobs.configure({ secret: `${secret}2` });
  expect((await deliver()).status).toBe(401);
  expect(handler).toHaveBeenCalledOnce();
});

test("a short signing secret is refused", async () => {
  const jobs = defineJobs({ a: job({}, idle) }, { client: q, secret: "x".repeat(23) });
  await expect(store.run(jobs.sync({ url }))).rejects.toThrow("is too short");
});

test("a handler's own authentication error is reported as a failure of the job", async () => {
  const jobs = await deploy({ a: job({}, () => Promise.reject(new QuorateError("unauthenticated", "unauthenticated", "expired"))) });
  const request = signedDelivery(await store.run(q.queue("jobs.a").target.secret()), "", { headers: { "quorate-queue": "jobs.a" } });
  expect([(await jobs.fetch(request)).status, errors]).toEqual([500, ["jobs.a"]]);
});

test("the variables are read on use, also from the bindings of a Worker", async () => {
  await deploy({ a: job({}, idle) });
  const signed = await store.run(q.queue("jobs.a").target.secret());
  const request = (): Request => signedDelivery(signed, "", { headers: { "quorate-queue": "jobs.a" } });
  const jobs = defineJobs({ a: job({}, idle), chained: job({}, () => jobs.a.enqueue()) }, { onError: idle });
  await expect(jobs.a.enqueue()).rejects.toThrow("QUORATE_URL");
  expect(await (await jobs.fetch(request())).text()).toContain("QUORATE_SIGNING_SECRET is not set");
  expect((await jobs.fetch(request(), { QUORATE_URL: "http://store.test", QUORATE_SIGNING_SECRET: `${secret}\n` })).status).toBe(204);
});

test("sync prints the difference, removes only its own declarations, and keeps waiting messages", async () => {
  const welcome = vi.fn(idle);
  const first = { a: job({ input }, welcome), b: job({ cron: "@daily" }, idle), c: job({ on: { config: "prices" } }, idle) };
  await store.run(q.schedules.put("by-hand", { cron: "@daily", queue: "jobs.b" }));
  const jobs = await deploy(first);
  expect(printed).toEqual(["+ job jobs.a", "+ job jobs.b", "+ job jobs.c", "+ schedule jobs.b", "+ subscription jobs.c"]);
  await deploy(first);
  expect(printed).toEqual(["Jobs are up to date."]);
  await deploy({ ...first, b: job({ every: "1h", concurrency: 1 }, idle) });
  expect(printed).toEqual(["~ job jobs.b", "~ schedule jobs.b"]);

  await store.run(jobs.a.enqueue(ann, { delay: "1m" }));
  await deploy({ b: job({ concurrency: 1 }, idle) });
  expect(printed).toEqual([
    "! the queue jobs.a keeps 1 waiting message",
    "- job jobs.a",
    "- job jobs.c",
    "- schedule jobs.b",
    "- subscription jobs.c",
  ]);
  expect(await store.run(q.schedules.status("by-hand"))).not.toBeNull();
  await store.advance(120_000);
  await deploy(first);
  await store.advance(10_000);
  expect(welcome).toHaveBeenCalledOnce();
});

test("sync prints the names that commands take, and returns those of the definitions", async () => {
  const jobs = defineJobs({ nightly: job({ cron: "@daily" }, idle) }, { name: "shop", client: q, secret });
  store.serve("https://app.test", jobs.fetch);
  const lines: string[] = [];
  const result = await store.run(jobs.sync({ url, log: (line) => void lines.push(line) }));
  expect(lines).toEqual(["+ job shop.nightly", "+ schedule shop.nightly"]);
  expect(await store.run(q.schedules.status("shop.nightly"))).not.toBeNull();
  expect(result).toEqual({ added: ["job nightly", "schedule nightly"], changed: [], removed: [] });
});

test("sync changes nothing for another origin or another set of jobs, unless it is told to", async () => {
  const definitions = { a: job({}, idle) };
  await deploy(definitions);
  const before = store.keys("/quorate/queues/");
  const preview = "https://preview.test/jobs";
  await expect(deploy(definitions, { url: preview })).rejects.toThrow("the jobs run at https://app.test");
  await expect(deploy({ b: job({}, idle) }, { url: `${url}2` })).rejects.toThrow("needs its own name");
  await expect(deploy(definitions, { url: "app.test:3000/jobs" })).rejects.toThrow("full address");
  expect(store.keys("/quorate/queues/")).toEqual(before);
  await deploy({ b: job({}, idle) }, { url: `${url}2` }, "jobs2");
  await deploy(definitions, { url: preview, move: true });
  expect(printed).toEqual(["~ job jobs.a"]);
});

test("sync treats another service as another origin", async () => {
  const jobs = defineJobs({ a: job({}, idle) }, { client: q, secret });
  await store.run(jobs.sync({ service: "shop", log: idle }));
  await expect(store.run(jobs.sync({ service: "preview", log: idle }))).rejects.toThrow("the jobs run at service shop");
});

test.each([
  ["only one of", () => job({ cron: "@daily", every: "1h" }, idle)],
  ["timeout needs a unit", () => job({ timeout: "30" }, idle)],
  ['no option "schedule"', () => job({ schedule: "@daily" } as never, idle)],
  ["cannot be called sync", () => defineJobs({ sync: job({}, idle) })],
  ["ASCII letters", () => defineJobs({ "a.b": job({}, idle) })],
])("a definition is refused: %s", (message, define) => {
  expect(define).toThrow(message);
});
