/** The recipes and jobs of a namespace, after the member's clock was wrong and has been corrected. */
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { nextTick } from "../../../adapters/cron/next-tick.ts";
import { MemoryLogDisk, MemoryLogStorage } from "../../../adapters/memory/log-storage.ts";
import { Authenticator } from "../../../core/access/authenticator.ts";
import { createApp } from "../../../core/api/app/create-app.ts";
import { v1Services } from "../../../core/api/v1/framework/services.ts";
import { v1Routes } from "../../../core/api/v1/routes.ts";
import { v2Routes } from "../../../core/api/v2/routes.ts";
import { createRunners } from "../../../core/leader/create-runners.ts";
import { Xoshiro128 } from "../../../core/raft/prng.ts";
import { Replica } from "../../../core/replica/replica.ts";
import { Solo } from "../../../core/replica/consensus/solo.ts";
import { LATEST_STATE_VERSION } from "../../../core/store/state-machine-version.ts";
import { STARTED_AT, randomBytes, storeOptions } from "../../../testing/memory-member.ts";
import { VirtualTime } from "../../../testing/virtual-time.ts";

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;

let time: VirtualTime;
let wrongMs: number;
let disk: MemoryLogDisk;
let compact: () => Promise<unknown>;
let fetchStore: (request: Request) => Response | Promise<Response>;
let stop: () => Promise<void>;

beforeEach(() => {
  [time, wrongMs, disk] = [new VirtualTime(), 0, new MemoryLogDisk()];
  return start();
});

async function start(): Promise<void> {
  const prng = new Xoshiro128(1, "member");
  const clock = { wallMs: () => STARTED_AT + time.now + wrongMs, monotonicMs: () => time.now };
  const host = { ...clock, randomBytes: (count: number) => randomBytes(prng, count) };
  const fail = (error: unknown): never => expect.unreachable(String(error));
  const replica = new Replica({
    ...host,
    consensus: new Solo({
      storage: new MemoryLogStorage(disk),
      newIdentity: () => ({ clusterId: "7", memberId: "1", diskId: "5" }),
      meta: { name: "memory", peerUrls: [], clientUrls: [] },
    }),
    clock,
    pause: () => Promise.resolve(),
    tickMs: SECOND,
    snapshotEntries: 1_000_000,
    quotaBytes: 2 ** 30,
    autoCompaction: { mode: "off" },
    strictReconfigCheck: true,
    attributes: () => null,
    onFailed: fail,
    onRemoved: () => {},
    onNotice: () => {},
    diskBytes: () => 0,
    logReserve: () => "ok",
  });
  await replica.start();
  await replica.propose({ kind: "rules", rules: LATEST_STATE_VERSION });
  const member = replica.namespace("shop");
  const passwords = { hash: fail, matches: fail };
  const authenticator = new Authenticator({ ...clock, member, passwords, randomToken: () => "" });
  const after = (ms: number, wake: () => void) => time.after(ms, wake);
  const deps = {
    ...storeOptions(),
    ...host,
    member,
    authenticator,
    after,
    nextTick,
    onInternalError: fail,
    maxRequestBytes: 1e6,
    version: "",
  };
  const routes = [...v1Routes(deps), ...v2Routes({ ...deps, now: clock.wallMs, every: () => () => {} })];
  const runners = createRunners(v1Services(deps));
  const tick = (): void => {
    replica.tick();
    runners.tick();
  };
  const stopTicks = time.every(SECOND, tick, () => 0);
  compact = () => time.run(member.propose({ kind: "compact", revision: member.store.revision }));
  fetchStore = createApp({ member, routes, access: { corsOrigins: [], hosts: ["*"] }, bodyBytesMax: 1e6, onError: fail }).app.fetch;
  stop = () => {
    stopTicks();
    runners.stop();
    return replica.stop();
  };
}

afterEach(async () => {
  await time.run(stop());
  time.close();
});

/** Sends a request that must succeed. @returns its body, which is parsed if it is JSON */
async function send<T>(method: string, path: string, body?: string | object, type = "application/json"): Promise<T> {
  const init = typeof body === "object" ? { body: JSON.stringify(body), headers: { "content-type": type } } : { body: body ?? null };
  const reply = await time.run(Promise.resolve(fetchStore(new Request(`http://store${path}`, { method, ...init }))));
  const text = await time.run(reply.text());
  expect(reply.ok, text).toBe(true);
  return (/^[[{]/.test(text) ? JSON.parse(text) : text) as T;
}

const realTime = (inMs = 0): string => new Date(STARTED_AT + time.now + inMs).toISOString();
const visible = async (queue: string): Promise<number> => (await send<{ visible: number }>("GET", `/v1/queues/${queue}`)).visible;

async function take(queue: string, query = ""): Promise<string[]> {
  const messages = await send<{ body: string }[] | "">("POST", `/v1/queues/${queue}/take?max=10&ack=auto${query}`);
  return messages === "" ? [] : messages.map(({ body }) => body);
}

/** Makes the clock wrong for about four seconds. */
async function whileWrong(ms: number, work?: () => Promise<unknown>): Promise<void> {
  wrongMs = ms;
  await time.advance(2 * SECOND);
  await work?.();
  await time.advance(2 * SECOND);
  wrongMs = 0;
  await time.advance(2 * SECOND);
}

describe.each([
  ["ahead", 5 * MINUTE],
  ["behind", -5 * MINUTE],
])("after a clock that was five minutes %s", (_, errorMs) => {
  test("a message is delivered at its time of day, whenever it was added", async () => {
    const [soon, late] = [realTime(MINUTE), realTime(7 * MINUTE)];
    await send("POST", `/v1/queues/late?at=${late}`, "before");
    await whileWrong(errorMs, () => send("POST", `/v1/queues/late?at=${late}`, "during"));
    await send("POST", `/v1/queues/soon?at=${soon}`, "after");
    const seen = [];
    for (const ms of [50 * SECOND, 10 * SECOND, 5 * MINUTE + 50 * SECOND, 10 * SECOND]) {
      await time.advance(ms);
      seen.push(`${await visible("soon")} ${await visible("late")}`);
    }
    expect(seen).toEqual(["0 0", "1 0", "1 0", "1 2"]);
  });

  test("undo restores the value of a time before or after the error", async () => {
    const since: string[] = [];
    const write = async (value: string): Promise<void> => {
      await send("PUT", "/v1/kv/price", value);
      await time.advance(2 * SECOND);
      since.push(realTime());
      await time.advance(2 * SECOND);
    };
    await write("first");
    await whileWrong(errorMs, () => send("PUT", "/v1/kv/price", "during"));
    for (const value of ["good", "wrong"]) await write(value);
    const values = [];
    for (const at of since) {
      const { revision } = await send<{ revision: number }>("GET", `/v1/revision?at=${at}`);
      values.push(await send("GET", `/v1/kv/price?revision=${revision}`));
    }
    expect(values).toEqual(["first", "good", "wrong"]);
  });

  test.each([
    [{ cron: "30 * * * * *" }, "none"],
    [{ cron: "30 * * * * *" }, "all"],
    [{ every: "1m" }, "all"],
  ])("the schedule %j with catchUp %s has sent each run once", async (times, catchUp) => {
    await send("PUT", "/v1/schedules/s", { ...times, catchUp, queue: "runs" });
    await whileWrong(errorMs);
    await time.advance(6 * MINUTE);
    expect(await visible("runs")).toBe(6);
  });
});

test("nothing that began while the clock was an hour behind ends early", async () => {
  await send("PUT", "/v1/limits/api/.rule", { limit: 10, per: "10m" });
  await whileWrong(-HOUR, async () => {
    await send("POST", "/v1/queues/q", "held");
    await send("POST", "/v1/queues/q/take?visibility=10m");
    await send("POST", "/v1/queues/q?delay=30m", "delayed");
    await send("POST", "/v1/limits/api/ann");
  });
  expect(await take("q")).toEqual([]);
  expect(await send("POST", "/v1/limits/api/ann")).toMatchObject({ remaining: 8 });
});

test("a schedule has missed no run at the times that a slow clock has repeated", async () => {
  await send("PUT", "/v1/schedules/s", { every: "10m", queue: "runs" });
  await whileWrong(-HOUR);
  await time.advance(MINUTE);
  expect(JSON.stringify(await send("GET", "/v1/schedules/s"))).not.toContain("missed");
});

test("a schedule repeats no run when the clock is set back by less than a minute", async () => {
  await send("PUT", "/v1/schedules/s", { cron: "* * * * * *", queue: "runs" });
  await time.advance(25 * SECOND);
  const before = await visible("runs");
  wrongMs = -22 * SECOND;
  await time.advance(20 * SECOND);
  expect(await visible("runs")).toBe(before);
  await time.advance(5 * SECOND);
  expect(await visible("runs")).toBe(before + 3);
});

describe("after a clock that was an hour ahead", () => {
  test.each([
    ["one", 1],
    ["none", 0],
  ])("a daily schedule with catchUp %s, whose time the clock has passed, runs once", async (catchUp, early) => {
    await send("PUT", "/v1/schedules/s", { cron: "1 0 * * *", catchUp, queue: "runs" });
    await whileWrong(HOUR);
    expect(await visible("runs")).toBe(early);
    await time.advance(2 * MINUTE);
    expect(await visible("runs")).toBe(1);
  });

  test("delays and visibility timeouts that began meanwhile last as long as requested, and their receipts stay valid", async () => {
    let receipt = "";
    await whileWrong(HOUR, async () => {
      await send("POST", "/v1/queues/delayed?delay=30s", "x");
      for (const queue of ["abandoned", "done"]) {
        await send("POST", `/v1/queues/${queue}`, "x");
        [{ receipt }] = await send<[{ receipt: string }]>("POST", `/v1/queues/${queue}/take?visibility=30s`);
      }
    });
    const counts = async () => [await visible("delayed"), await visible("abandoned"), await visible("done")];
    await time.advance(24 * SECOND);
    expect(await counts()).toEqual([0, 0, 0]);
    await send("POST", "/v1/queues/done/ack", { receipt });
    await time.advance(6 * SECOND); // timestamps that are ahead run a tenth slower
    expect(await counts()).toEqual([1, 1, 0]);
  });

  test("they also end in time after a compaction and a restart", async () => {
    await whileWrong(HOUR, async () => {
      await send("POST", "/v1/queues/q", "held");
      await send("POST", "/v1/queues/q/take?visibility=25s");
      await send("POST", "/v1/queues/q?delay=25s", "delayed");
    });
    await compact();
    await time.run(stop());
    await time.run(start());
    expect(await take("q")).toEqual([]);
    await time.advance(30 * SECOND);
    expect(await take("q")).toEqual(["held", "delayed"]);
  });

  test("a waiting take gets a delayed message in time, behind any number that wait for a time of day", async () => {
    await whileWrong(HOUR);
    for (let n = 0; n < 300; n++) await send("POST", `/v1/queues/q?at=${realTime(MINUTE)}`, "at");
    await send("POST", "/v1/queues/q?delay=9s", "delay");
    const startedMs = time.now;
    expect(await take("q", "&wait=30s")).toEqual(["delay"]);
    expect(time.now - startedMs).toBeCloseTo(10 * SECOND, -2);
    expect(await take("q")).toEqual([]);
  });

  test("lists show times of day, in their order", async () => {
    await whileWrong(HOUR);
    await send("POST", "/v1/queues/q", "held");
    await send("POST", "/v1/queues/q/take?visibility=90s");
    await send("POST", `/v1/queues/q?at=${realTime(MINUTE)}`, "at");
    await send("POST", "/v1/queues/q?delay=9s", "delay");
    const inSeconds = (ms: number): number => Math.round((ms - STARTED_AT - time.now) / SECOND);
    const delayed = async (limit: number): Promise<number[]> =>
      (await send<{ dueAtMs: number }[]>("GET", `/v1/queues/q/delayed?limit=${limit}`)).map(({ dueAtMs }) => inSeconds(dueAtMs));
    expect([await delayed(1), await delayed(5)]).toEqual([[10], [10, 60]]);
    const [{ until }] = await send<[{ until: number }]>("GET", "/v1/queues/q/flight");
    expect(inSeconds(until)).toBe(100);
    await time.advance(11 * SECOND);
    expect([await delayed(5), await visible("q")]).toEqual([[49], 1]);
  });

  test("a delay that a member with only the timestamp has stored ends in time", async () => {
    await whileWrong(HOUR);
    const { headers } = await time.run(Promise.resolve(fetchStore(new Request("http://store/v1/queues/q"))));
    const timestamp = Number(headers.get("quorate-time"));
    expect(timestamp).toBeGreaterThan(STARTED_AT + HOUR);
    expect(timestamp - Number(headers.get("quorate-time-ahead"))).toBeCloseTo(STARTED_AT + time.now, -1);
    const key = `/quorate/queues/q/d/00${timestamp + 9 * SECOND}/5/${"1".padStart(20, "0")}!${timestamp.toString(36)}`;
    await send("PUT", `/v1/kv/${encodeURIComponent(key)}`, "x");
    expect(await take("q")).toEqual([]);
    await time.advance(11 * SECOND);
    expect(await take("q")).toEqual(["x"]);
  });

  test("a subject of a rate limit has the tokens that it had", async () => {
    await send("PUT", "/v1/limits/api/.rule", { limit: 10, per: "10m" });
    await whileWrong(HOUR, () => send("POST", "/v1/limits/api/ann"));
    expect(await send("POST", "/v1/limits/api/ann")).toMatchObject({ remaining: 8 });
  });

  test("a v2 node shows when its TTL ends", async () => {
    await whileWrong(HOUR);
    for (const [method, query] of [
      ["PUT", "?ttl=60&value=v"],
      ["GET", ""],
      ["GET", "?wait=true&waitIndex=1"],
    ] as const) {
      const { node } = await send<{ node: { ttl: number; expiration: string } }>(method, `/v2/keys/k${query}`);
      expect(Math.abs(Date.parse(node.expiration) - Date.parse(realTime(MINUTE)))).toBeLessThan(10);
      expect(node.ttl).toBeGreaterThanOrEqual(60);
      expect(node.ttl).toBeLessThanOrEqual(61);
    }
  });
});
