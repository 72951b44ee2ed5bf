import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { nextTick } from "../../../adapters/cron/next-tick.ts";
import { withEachFault } from "../../support/recipes/each-fault.ts";
import { RecipeLab } from "../../support/recipes/recipe-lab.ts";
import { EMPTY, ascii } from "../../../core/bytes/bytes.ts";
import { errPermissionDenied } from "../../../core/errors.ts";
import { overlay } from "../../../core/overlay.ts";
import type { RecipeContext, Store } from "../../../core/recipes/client-port.ts";
import { createdAt, putOp, txnOf } from "../../../core/recipes/requests.ts";
import { acknowledge } from "../../../core/recipes/queues/queue-flight.ts";
import { setQueue } from "../../../core/recipes/queues/queue-settings.ts";
import { queueState } from "../../../core/recipes/queues/queue-state.ts";
import { takeMessages } from "../../../core/recipes/queues/queue-take.ts";
import {
  type Schedule,
  type ScheduleState,
  deleteSchedule,
  listSchedules,
  putSchedule,
  readSchedule,
  runSchedule,
  scheduleKey,
  setSchedulePaused,
} from "../../../core/recipes/queues/schedule.ts";
import { type FireOptions, fireSchedules } from "../../../core/recipes/queues/schedule-firing.ts";

let lab: RecipeLab;
let context: RecipeContext;
beforeEach(async () => {
  lab = await RecipeLab.start();
  ({ context } = lab.client());
});
afterEach(() => lab.close());

const INTERVAL_MS = 10_000;
/** How many schedules one read returns. */
const PAGE_KEYS = 1_000;
const EVERY: Schedule = { everyMs: INTERVAL_MS, queue: "q", body: "tick", catchUp: "one" };
const declare = (more: Partial<Schedule> = {}): Promise<unknown> => lab.run(putSchedule(context, "s", { ...EVERY, ...more }));
const read = async (): Promise<ScheduleState> => (await lab.run(readSchedule(context, "s")))!;
/** One check of the leader. The first gives a new schedule its time. @returns when the next one is due */
const fire = (options?: FireOptions): Promise<number | null> => lab.run(fireSchedules(context, nextTick, options));
const passInterval = (): Promise<void> => lab.advance(INTERVAL_MS + 1);
const queueLength = async (): Promise<number> => (await lab.run(queueState(context, "q"))).visible;

describe("a scheduled message", () => {
  test("is sent once, at its time, however many members check", async () => {
    await declare();
    const others = Array.from({ length: 4 }, () => lab.client().context);
    await lab.run(Promise.all(others.map((by) => fireSchedules(by, nextTick))));
    expect(await queueLength()).toBe(0);
    for (let n = 1; n <= 3; n++) {
      await lab.advance(INTERVAL_MS);
      await lab.run(Promise.all(others.map((by) => fireSchedules(by, nextTick))));
      expect(await queueLength()).toBe(n);
    }
  });

  test("is sent also if it is behind many other schedules, which are not read all at once", async () => {
    for (let n = 0; n < PAGE_KEYS + 10; n++) await lab.run(putSchedule(context, `other ${n}`, { ...EVERY, everyMs: 3_600_000 }));
    await declare();
    await fire();
    await lab.advance(INTERVAL_MS);
    const range = vi.spyOn(context.store, "range");
    await fire();
    expect([range.mock.calls.map(([{ limit }]) => limit), await queueLength()]).toEqual([[PAGE_KEYS, PAGE_KEYS], 1]);
  });

  test("with catchUp none is that of the newest run, if several are within the tolerance", async () => {
    await declare({ everyMs: 2_000, catchUp: "none" });
    await fire();
    const firstMs = (await read()).nextAtMs!;
    await lab.advance(6_500);
    await fire();
    const [newest] = (await read()).runs!;
    expect([newest!.scheduledAt, await queueLength()]).toEqual([Math.floor(firstMs + 4_000), 1]);
  });

  test("is sent once, even if responses are lost", async () => {
    await withEachFault(
      async (one, client) => {
        await one.run(putSchedule(client.context, "s", EVERY));
        for (let n = 0; n < 4; n++) {
          await one.run(fireSchedules(client.context, nextTick)).catch(() => {});
          await one.advance(INTERVAL_MS);
        }
        await one.run(fireSchedules(one.client().context, nextTick));
        return (await one.run(queueState(one.client().context, "q"))).visible;
      },
      (count, expected) => expect(Math.abs(count - expected)).toBeLessThanOrEqual(1), // one check more or less moves the first message
    );
  });

  test.each([
    ["none", 0],
    ["one", 1],
    ["all", 31],
  ] as const)("that was missed, with catchUp %s, adds %i", async (catchUp, count) => {
    await declare({ catchUp });
    await fire();
    // The last of 31 runs is 6 s overdue, which is more than the tolerance.
    await lab.advance(31 * INTERVAL_MS + 6_000);
    await fire();
    expect(await queueLength()).toBe(count);
    await lab.advance(INTERVAL_MS - 6_000);
    await fire();
    expect(await queueLength()).toBe(count + 1);
  });
});

test.each([
  ["none", 9],
  ["one", 9],
  ["all", 49],
] as const)("is not shifted by late checks, which with catchUp %s send %i of 49", async (catchUp, count) => {
  await declare({ everyMs: 1_000, catchUp });
  const first = (await fire())!;
  // Five rounds take 49.6 s. Unless all are caught up, a run is sent after each long gap, and once more in each round but the first.
  for (let round = 0; round < 5; round++) {
    for (const gapMs of [230, 230, 230, 9_230]) {
      await lab.advance(gapMs);
      await fire();
    }
  }
  expect(await queueLength()).toBe(count);
  expect(await fire()).toBe(first + 49_000);
});

describe("a queue with a maximum length", () => {
  const emptyQueue = async (): Promise<void> => {
    const { messages } = await lab.run(takeMessages(context, "q", { max: 100 }));
    for (const { receipt } of messages) await lab.run(acknowledge(context, "q", receipt!));
  };

  test("is never exceeded: messages wait for capacity", async () => {
    await lab.run(setQueue(context, "q", { maxLength: 2 }));
    await declare({ catchUp: "all" });
    // Five runs become due, and are delivered as two, two and one.
    for (let n = 0; n < 5; n++) {
      await fire();
      await passInterval();
      expect(await queueLength()).toBeLessThanOrEqual(2);
    }
    expect(await fire()).toBeGreaterThan(lab.client().context.host.clockMs());
    await emptyQueue();
    await fire();
    expect(await queueLength()).toBe(2);
    await emptyQueue();
    await fire();
    expect(await queueLength()).toBe(1);
  });

  test.each([
    ["none", 2],
    ["one", 3],
    ["all", 6],
  ] as const)("that is full for long has the effect of an outage, with catchUp %s", async (catchUp, expected) => {
    const maxLength = 2;
    await lab.run(setQueue(context, "q", { maxLength }));
    await declare({ everyMs: 5 * INTERVAL_MS, catchUp });
    // Six runs become due. The first two fill the queue, and the last is overdue by more than the tolerance.
    for (let n = 0; n < 31; n++) {
      await fire();
      await passInterval();
    }
    expect(await queueLength()).toBe(maxLength);
    let sent = maxLength;
    for (let n = 0; n < 10; n++) {
      await emptyQueue();
      await fire();
      sent += await queueLength();
    }
    expect(sent).toBe(expected);
  });

  test("that is full still lets a new schedule get its first time, and writes nothing else", async () => {
    await lab.run(setQueue(context, "q", { maxLength: 1 }));
    await declare();
    await lab.run(runSchedule(context, "s"));
    const queueKeys = lab.keys("/quorate/queues/");
    expect(await fire()).toBe(context.host.clockMs() + INTERVAL_MS);
    expect(lab.keys("/quorate/queues/")).toEqual(queueKeys);
  });

  test("that is full lets a run be skipped for its unfinished predecessor", async () => {
    await lab.run(setQueue(context, "q", { maxLength: 1 }));
    await declare({ overlap: "skip" });
    await fire();
    for (let n = 0; n < 2; n++) {
      await passInterval();
      await fire();
    }
    expect((await read()).runs?.map(({ outcome }) => outcome)).toEqual(["skipped", undefined]);
  });

  test("that is full makes a schedule with catchUp none miss its run, instead of waiting", async () => {
    await lab.run(setQueue(context, "q", { maxLength: 1 }));
    await declare({ catchUp: "none" });
    await lab.run(runSchedule(context, "s"));
    await fire();
    await passInterval();
    await fire();
    expect((await read()).runs).toMatchObject([{ outcome: "missed" }]);
  });

  test("that is full is reported to onFull, instead of being checked again", async () => {
    await lab.run(setQueue(context, "q", { maxLength: 1 }));
    await declare();
    await lab.run(runSchedule(context, "s"));
    await fire();
    await passInterval();
    const onFull = vi.fn();
    expect([await fire({ onFull }), onFull.mock.calls]).toMatchObject([null, [[{ name: "s" }]]]);
  });

  test("is not exceeded by two members that fire different schedules", async () => {
    await lab.run(setQueue(context, "q", { maxLength: 1 }));
    const names = ["a", "b"];
    for (const name of names) await lab.run(putSchedule(context, name, EVERY));
    await fire();
    await passInterval();
    await lab.run(Promise.all(names.map((name) => fireSchedules(lab.client().context, nextTick, { keys: [scheduleKey(name)] }))));
    expect(await queueLength()).toBe(1);
  });

  test("gets no further message if the maximum is set between two checks", async () => {
    await declare();
    await fire();
    await passInterval();
    await fire();
    await lab.run(setQueue(lab.client().context, "q", { maxLength: 1 }));
    await passInterval();
    // The first check fails on the new maximum, and the second finds the queue full.
    expect(await fire()).toBe(context.host.clockMs());
    expect(await fire()).toBeGreaterThan(context.host.clockMs());
    expect(await queueLength()).toBe(1);
    await expect(lab.run(runSchedule(context, "s"))).rejects.toMatchObject({ reason: "queueFull" });
  });
});

test("a schedule that is paused before its first time is known lists that time as missed", async () => {
  await declare();
  await lab.run(setSchedulePaused(context, await read(), true));
  await fire();
  await passInterval();
  expect(await fire()).toBeNull();
  await lab.run(setSchedulePaused(context, await read(), false));
  await fire();
  expect([(await read()).runs, await queueLength()]).toMatchObject([[{ outcome: "missed" }], 0]);
});

describe("declaring a schedule again", () => {
  const DUE_MS = 1_000;
  const FIRST_AT_MS = 2_000;
  const RUNS = [{ scheduledAt: 1, at: 1, outcome: "skipped" }];

  /** Stores a schedule that is overdue, as a leader would. */
  function store(fields: object = {}): Promise<void> {
    const value = JSON.stringify({ ...EVERY, nextAtMs: DUE_MS, problem: null, runs: RUNS, ...fields });
    return lab.txn(txnOf([], [putOp(scheduleKey("s"), ascii(value))]));
  }

  async function redeclare(changes: Partial<Schedule>, options = {}, by = context): Promise<ScheduleState> {
    await lab.run(putSchedule(by, "s", { ...EVERY, ...changes }, { firstAtMs: FIRST_AT_MS, ...options }));
    return read();
  }

  test.each([
    { stored: {}, options: {}, isWritten: false },
    { stored: { by: "u", token: { id: "t" } }, options: { author: "u", tokenId: "t" }, isWritten: false },
    { stored: { by: "u" }, options: { author: "v" }, isWritten: true },
    { stored: { token: { id: "t" } }, options: { tokenId: "other" }, isWritten: true },
    { stored: { token: { id: "t", derivation: "d" } }, options: { tokenId: "t" }, isWritten: true },
    { stored: { problem: "stopped" }, options: {}, isWritten: true },
  ])("with $options over $stored writes it: $isWritten", async ({ stored, options, isWritten }) => {
    await store(stored);
    const { revision } = lab;
    expect((await redeclare({ overlap: "allow" }, options)).modRevision > revision).toBe(isWritten);
  });

  test.each([
    { stored: {}, nextAtMs: DUE_MS },
    { stored: { nextAtMs: null }, nextAtMs: null },
    { stored: { problem: "stopped" }, nextAtMs: DUE_MS },
    { stored: { problem: "stopped", nextAtMs: null }, nextAtMs: FIRST_AT_MS },
  ])("with the same times over $stored is due at $nextAtMs, and keeps its runs", async ({ stored, nextAtMs }) => {
    await store(stored);
    expect(await redeclare({ body: "other" })).toMatchObject({ nextAtMs, problem: null, runs: RUNS });
  });

  test("with other times lists its overdue run as missed", async () => {
    await store();
    const runs = [{ scheduledAt: DUE_MS, outcome: "missed" }, ...RUNS];
    expect(await redeclare({ everyMs: 2 * INTERVAL_MS })).toMatchObject({ nextAtMs: FIRST_AT_MS, runs });
  });

  test("with another queue forgets its runs", async () => {
    await store();
    expect(await redeclare({ queue: "other" })).not.toHaveProperty("runs");
  });

  test("as it was read does not keep its token", async () => {
    await store({ token: { id: "t" } });
    expect(await redeclare(await read())).not.toHaveProperty("token");
  });

  test.each([true, false])("is repeated if a condition of the caller fails, with permission to read: %s", async (mayRead) => {
    await store();
    const unmet = { compare: [createdAt(ascii("absent"), 1)], operations: [] };
    const met = { compare: [], operations: [putOp(ascii("beside"), EMPTY)] };
    const beside = vi.fn().mockResolvedValueOnce(unmet).mockResolvedValue(met);
    const range: Store["range"] = () => Promise.reject(errPermissionDenied());
    const writer = mayRead ? context : { ...context, store: overlay(context.store, { range }) };
    expect(await redeclare({ body: "other" }, { beside }, writer)).toMatchObject({ body: "other" });
    expect(lab.keys("beside")).toHaveLength(1);
  });
});

test("the first run follows the time at which the schedule was written", async () => {
  await declare();
  const writtenAtMs = context.host.clockMs() - 3_000;
  expect(await fire({ writtenAtMs: () => writtenAtMs })).toBe(writtenAtMs + INTERVAL_MS);
});

test("a schedule without further times is not written", async () => {
  await declare();
  const { revision } = lab;
  expect([await lab.run(fireSchedules(context, () => null)), lab.revision]).toEqual([null, revision]);
});

test("a schedule whose next time cannot be calculated stops, and is no longer due", async () => {
  await declare({ catchUp: "all" });
  await fire();
  await passInterval();
  const failing = (): never => {
    throw new Error("no such time zone");
  };
  expect(await lab.run(fireSchedules(context, failing))).toBeNull();
  expect([(await read()).problem, await queueLength()]).toEqual(["no such time zone", 0]);
});

test("runs that are skipped are not caught up", async () => {
  await declare({ overlap: "skip", catchUp: "all" });
  const firstAtMs = (await fire())!;
  await passInterval();
  await fire();
  await lab.advance(2 * INTERVAL_MS);
  expect([await fire(), await queueLength()]).toEqual([firstAtMs + 3 * INTERVAL_MS, 1]);
});

test("cron expressions apply to a time zone", () => {
  const at = (text: string): number => Date.parse(text);
  expect(nextTick({ ...EVERY, everyMs: undefined, cron: "30 4 * * *", tz: "Europe/Berlin" }, at("2026-07-01T00:00:00Z"))).toBe(
    at("2026-07-01T02:30:00Z"),
  );
  expect(nextTick({ ...EVERY, everyMs: undefined, cron: "*/5 * * * * *" }, at("2026-07-01T00:00:01Z"))).toBe(at("2026-07-01T00:00:05Z"));
});

test("an invalid schedule shows why, and does not delay others", async () => {
  await lab.run(putSchedule(context, "bad", { ...EVERY, everyMs: undefined, cron: "every monday" }));
  await declare();
  await fire();
  expect(await lab.run(readSchedule(context, "bad"))).toMatchObject({ problem: expect.stringMatching(/./) as string, nextAtMs: null });
  await passInterval();
  await fire();
  expect(await queueLength()).toBe(1);
});

test("a schedule can be listed, run by hand, and deleted", async () => {
  await declare();
  await lab.run(runSchedule(context, "s"));
  expect(await queueLength()).toBe(1);
  expect(await lab.run(listSchedules(context))).toMatchObject([{ name: "s", queue: "q" }]);
  await lab.run(deleteSchedule(context, "s"));
  expect(await lab.run(listSchedules(context))).toEqual([]);
  await expect(lab.run(runSchedule(context, "s"))).rejects.toMatchObject({ reason: "keyAbsent" });
});

test.each([
  ["cron", { cron: "* * * * *" }],
  ["every", { everyMs: 10 }],
  ["queue", { queue: "" }],
])("an invalid %s is rejected by name", async (field, more) => {
  await expect(declare(more)).rejects.toMatchObject({ details: { field } });
});
