/**
 * Passes an option that exists nowhere to every function and method of the SDK, as a program without type checks can. They are found by
 * reflection, so a new one is tested too.
 */
import { afterAll, beforeAll, expect, test } from "vitest";
import * as z from "zod";
import * as sdk from "../../../support/recipes/sdk.ts";
import { edgeReplica } from "../../../../client/edge.ts";
import * as hono from "../../../../client/hono/hono.ts";
import { betterAuthStorage } from "../../../../client/stores/better-auth.ts";
import { keyvStore } from "../../../../client/stores/keyv.ts";
import { rateLimitStore } from "../../../../client/stores/rate-limiter.ts";
import { unstorageDriver } from "../../../../client/stores/unstorage.ts";
import { TestStore } from "../../../../testing/test-store.ts";

type Callable = (...args: unknown[]) => unknown;

const UNKNOWN = { noSuchOption: 1 } as never;
const REFUSAL = /has no option "noSuchOption"/;
const URL = "http://store.test";
const SECRET = "a secret of more than 24 characters";

let store: TestStore;
let q: sdk.FullClient;
beforeAll(async () => {
  store = await TestStore.start();
  ({ q } = store.client());
});
afterAll(() => store[Symbol.asyncDispose]());

let names = 0;
const newName = (): string => `n${names++}`;

/** Values for the parameters that need more than text. */
const ARGUMENTS: Record<string, () => unknown> = {
  context: () => q,
  client: () => q,
  codec: () => sdk.text,
  build: () => () => {},
  definitions: () => ({}),
  env: () => ({ QUORATE_URL: URL }),
  handler: () => String,
  only: () => undefined,
  spec: () => ({ queue: "a" }),
  work: () => async () => {},
  handle: () => async () => {},
  signal: () => undefined,
  ifRevision: () => undefined,
  n: () => 1,
  permits: () => 1,
  limit: () => 1,
  parties: () => 1,
  visibility: () => "1s",
  drainFor: () => "1s",
  keys: () => q.kv,
  values: () => [],
  bodies: () => [],
  inputs: () => [undefined],
  input: () => undefined,
  changes: () => ({}),
  change: () => ({}),
  rule: () => ({ limit: 1, per: "1s" }),
  gate: () => ({ kind: "manual", mode: "latch", open: true }),
  retention: () => ({}),
  settings: () => ({}),
  filter: () => ({}),
  schedule: () => ({ queue: "a" }),
  info: () => ({ address: "a.example" }),
};

/** The names of the parameters, with an empty name for one that is taken apart. */
function parametersOf(run: Callable): string[] {
  let source = String(run).slice(String(run).indexOf("(") + 1);
  const nested = /\{[^{}()]*\}|\([^{}()]*\)/;
  while (nested.test(source) && source.search(nested) < source.indexOf(")")) source = source.replace(nested, "…");
  const list = source.slice(0, source.indexOf(")")).trim().replace(/,$/, "");
  return list === "" ? [] : list.split(",").map((one) => /^\s*([\w.]*)/.exec(one)![1]!);
}

/** Puts the unknown option into `options`, or after the last parameter if there is none. */
function argumentsFor(run: Callable): unknown[] {
  const parameters = parametersOf(run);
  const at = parameters.findIndex((name) => ["options", "given", "restriction"].includes(name));
  const valueOf = (name: string): unknown => (ARGUMENTS[name] ?? newName)();
  if (parameters[0] === "...args") return [newName(), newName(), newName(), UNKNOWN];
  return at < 0 ? [...parameters.map(valueOf), UNKNOWN] : parameters.map((name, index) => (index === at ? UNKNOWN : valueOf(name)));
}

/** @returns what has happened instead of a refusal before any write, if anything */
async function problemOf(call: () => unknown): Promise<string | undefined> {
  const outcome = async (): Promise<string> => {
    const result = await call();
    if (Symbol.asyncIterator in Object(result)) await (result as AsyncIterable<unknown>)[Symbol.asyncIterator]().next();
    return "accepted";
  };
  const before = store.keys("");
  const ended = await store.run(Promise.race([outcome().catch(String), store.time.sleep(1_000).then(() => "waits")]));
  if (!REFUSAL.test(ended)) return ended;
  return JSON.stringify(store.keys("")) === JSON.stringify(before) ? undefined : "has written";
}

function methodsOf(object: object): string[] {
  const found = new Set<string>();
  for (let from = object; from !== Object.prototype && from !== null; from = Object.getPrototypeOf(from) as object) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(from))) {
      if (typeof value === "function" && !String(value).startsWith("class") && !["constructor", "toJSON"].includes(name)) found.add(name);
    }
  }
  return [...found];
}

async function takeMessage(): Promise<object> {
  const queue = q.queue(newName());
  await queue.put("");
  return (await queue.take())[0]!;
}

const defineJobs = () => sdk.defineJobs({ a: sdk.job({}, String) }, { client: q, secret: SECRET });

const COMPUTING = "assign etcdWire idbCache instanceUrl isQuorateError isUnavailable isUnknown json outcomeOf readToken shardOf";
const TXN = "ifRevision ifAbsent ifPresent ifValue ifHeld acknowledge else request discard trackUnder commitWith";
const HOLD = "guard releaseWith handOver deferWatch unwatch";

/** Each object with methods, and the methods to skip: those that are internal, send nothing and have no options, or are tested below. */
const OBJECTS: [name: string, create: () => object | Promise<object>, skipped?: string][] = [
  ["functions", () => sdk, `${COMPUTING} withLock whenGone pickInstance publishConfig revokeToken setLogger`],
  ["q", () => q, "withLock"],
  ["keys", () => q.keys(newName()), "under at withCodec watchDecoded"],
  ["nearCache", () => q.nearCache(q.keys(newName())), "get entries"],
  ["txn", () => q.txn(), TXN],
  ["session", () => q.session(), "grant check renewBy lose claim listClaims detachWhenIdle adopt detach"],
  ["lock", () => q.lock(newName()), HOLD],
  ["lock.txn", async () => ((await q.lock(newName(), { read: [] })) as sdk.LockHold).txn(), TXN],
  ["locks", () => q.locks([newName()]), HOLD],
  ["rwlock", () => q.rwlock(newName())],
  ["rwlock.write", () => q.rwlock(newName()).write(), HOLD],
  ["semaphore", () => q.semaphore(newName(), 1)],
  ["barrier", () => q.barrier(newName())],
  ["rendezvous", () => q.rendezvous(newName(), 1)],
  ["rendezvous.enter", () => q.rendezvous(newName(), 1).enter()],
  ["election", () => q.election(newName(), sdk.text)],
  ["leadership", () => q.election(newName(), sdk.text).campaign(""), HOLD],
  ["counter", () => q.counter(newName())],
  ["sequence", () => q.sequence(newName())],
  ["limiter", () => q.limiter(newName())],
  ["queue", () => q.queue(newName()), "enqueueOperation"],
  ["queue.target", () => q.queue(newName()).target],
  ["queue.condition", () => q.queue(newName()).condition],
  ["queue.dead", () => q.queue(newName()).dead],
  ["queue.retries", () => q.queue(newName()).retries],
  ["message", takeMessage, "guard pauseExtensions"],
  ["topic", () => q.topic(newName())],
  ["task", () => q.task(newName(), sdk.text)],
  ["schedules", () => q.schedules],
  ["subscriptions", () => q.subscriptions],
  ["services", () => q.services],
  ["registration", () => q.services.register(newName(), "a", { address: "a.example" })],
  ["group", () => q.group(newName())],
  ["membership", () => q.group(newName()).join({}), "members owns"],
  ["pool", () => q.pool(newName())],
  ["pool.open", () => q.pool(newName()).open(), "pick close"],
  ["pool.join", () => q.pool(newName()).join("a", {})],
  ["config", () => q.config(newName()), "near set delete"],
  ["typed config", () => q.config(newName(), z.object({ port: z.number().default(1) })), "near"],
  ["jobs", defineJobs, "fetch"],
  ["job", () => defineJobs().a, "enqueueOperation"],
  ["hono", () => hono, "fromContext"],
  ["adapters", () => ({ betterAuthStorage, keyvStore, rateLimitStore, unstorageDriver, edgeReplica })],
];

test.each(OBJECTS)("every method of %s refuses an unknown option", async (_, create, skipped = "") => {
  const problems: Record<string, string> = {};
  for (const name of methodsOf(await store.run(Promise.resolve(create())))) {
    if (skipped.split(" ").includes(name)) continue;
    const object = (await store.run(Promise.resolve(create()))) as Record<string, Callable>;
    // The wrapper that makes it a callback for `map` hides the name of its list.
    const args = name === "enqueueAll" ? [[newName()], UNKNOWN] : argumentsFor(object[name]!);
    const problem = await problemOf(() => object[name]!(...args));
    if (problem !== undefined) problems[name] = problem;
  }
  expect(problems).toEqual({});
});

const TARGET = { url: "https://app.test/hook" };

test.each<[string, () => unknown]>([
  ["withLock", () => q.withLock("a", UNKNOWN, async () => {})],
  ["whenGone", () => sdk.whenGone(q, "a", "b", UNKNOWN)],
  ["pickInstance", () => sdk.pickInstance(q, "a", UNKNOWN)],
  ["publishConfig", () => sdk.publishConfig(q, "a", [], UNKNOWN)],
  ["config.set", () => q.config("a").set("b", 1, UNKNOWN)],
  ["config.delete", () => q.config("a").delete("b", UNKNOWN)],
  ["config.near", () => q.config("a").near(UNKNOWN)],
  ["the retry of connect", () => sdk.connect({ url: URL, retry: UNKNOWN })],
  ["shards.for", () => sdk.connectShards({ url: URL, name: "a", count: 1 }).for("a", UNKNOWN)],
  ["a schedule", () => q.schedules.put("a", UNKNOWN)],
  ["a subscription", () => q.subscriptions.put("a", UNKNOWN)],
  ["a target", () => q.queue("a").pushTo(UNKNOWN)],
  ["the rate of a target", () => q.queue("a").pushTo({ ...TARGET, rate: UNKNOWN })],
  ["the backoff of a job", () => sdk.job({ backoff: UNKNOWN }, String)],
  ["a condition", () => q.queue("a").condition.set(UNKNOWN)],
  ["the settings of a queue", () => q.queue("a").configure(UNKNOWN)],
  ["a rule", () => q.limiter("a").setRule(UNKNOWN)],
  ["a retention", () => q.topic("a").setRetention(UNKNOWN)],
  ["the filter of services", () => q.services.list("a", UNKNOWN)],
  ["options in place of a revision", () => q.counter("a").set(1n, UNKNOWN)],
  ["options in place of a count", () => q.limiter("a").take("b", UNKNOWN)],
  ["TestStore.start", () => TestStore.start(UNKNOWN)],
])("an unknown option is refused in %s", async (_, call) => {
  expect(await problemOf(call)).toBeUndefined();
});

test.each<[RegExp, () => unknown]>([
  [/lock with a session has no option "ttl"/, async () => q.lock("a", { session: await q.session(), ttl: "1m" })],
  [/connect takes one argument/, () => (sdk.connect as Callable)(URL, { token: "a" })],
  [/url and endpoints both name the store/, () => sdk.connect({ url: URL, endpoints: [URL] })],
  [/jurisdiction has no effect without binding/, () => sdk.connect({ url: URL, jurisdiction: "eu" })],
  [/given a value of the type AbortSignal/, () => q.kv.put("a", "", AbortSignal.abort() as never)],
  [/per is missing/, () => q.limiter("a", { limit: 1 })],
  [/for has no effect without reserve/, () => q.limiter("a", { for: "1s" })],
  [/onError must be/, () => q.limiter("a", { onError: "open" as never })],
  [/zone has no effect with the strategy "hash"/, () => q.pool("a").pick({ key: "a", zone: "b" })],
  [/key has no effect with the strategy "p2c"/, () => q.pool("a").pick({ strategy: "p2c", key: "a" })],
  [/needs the option zone/, () => q.pool("a").open({ strategy: "zone" })],
  [/overlap has no effect without cron or every/, () => sdk.job({ overlap: "skip" }, String)],
  [/state must be running, done or failed/, async () => q.task("a", sdk.text).report("b", { state: "ok" } as never, await q.session())],
  [/has no option "ifrevision": write "ifRevision"/, () => q.kv.put("a", "", { ifrevision: 0 } as never)],
  [/fromEnv has no option "namespce"/, () => sdk.fromEnv({ QUORATE_URL: URL }, { waitUntil: String, namespce: "a" } as never)],
  [
    /for has no option "ttl"/,
    () =>
      sdk
        .connectShards({ url: URL, name: "a", count: 1, fetch: () => expect.unreachable() })
        .for("a", { waitUntil: String, ttl: 1 } as never),
  ],
  [/onError must be "allow" or "deny"; it is "alow"/, () => hono.config(q, "a", {}, { onError: "alow" as never })],
  [/onError must be "allow" or "deny"/, () => hono.exclusive(q, "a", { onError: String as never })],
  [/timeout needs a unit/, () => hono.idempotent(q, { owner: String, timeout: 2 as never })],
  [/fair must be "strict" or "weighted"/, () => q.queue("a").configure({ fair: "weigthed" as never })],
  [/status must be "passing", /, () => q.services.list("a", { status: "healthy" as never })],
  [/status must be "passing", /, () => q.services.watch("a", { status: "healthy" as never }).next()],
  [/catchUp must be "none", "one" or "all"/, () => sdk.job({ every: "1h", catchUp: "never" as never }, String)],
  [/overlap must be "allow" or "skip"/, () => sdk.job({ every: "1h", overlap: false as never }, String)],
])("an option that would have no effect is refused: %s", async (message, call) => {
  await expect(store.run((async () => call())())).rejects.toThrow(message);
});

test("an option that is undefined is absent", async () => {
  await store.run(q.kv.put("a", "1", { noSuchOption: undefined } as never));
  sdk.job({ tz: undefined, noSuchOption: undefined } as never, String);
});

test("objects of a platform may have other members", async () => {
  const netlifyContext = { waitUntil: () => {}, url: new globalThis.URL("https://app.test"), geo: {} };
  sdk.fromEnv({ QUORATE_URL: URL }, netlifyContext as never);
  sdk.fromEnv({ QUORATE_URL: URL }, { waitUntil: () => {}, passThroughOnException: () => {}, functionPath: "/" } as never);
  sdk.fromEnv({ QUORATE_URL: URL }, Object.assign(Object.create({ waitUntil: () => {} }), { sourcePage: "/" }));
  await store.run(q.kv.put("a", "1", new Request(URL)));
});

test("a put refuses a lease that is no session, instead of writing a key that never expires", async () => {
  const unawaited = q.session();
  await expect(q.kv.put("temporary", "", { lease: unawaited as never })).rejects.toThrow("lease must be a session");
  await store.run(unawaited);
});
