import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { nextTick } from "../../../adapters/cron/next-tick.ts";
import { withEachFault } from "../../../test/helpers/each-fault.ts";
import { RecipeLab } from "../../../test/helpers/recipe-lab.ts";
import type { RecipeContext } from "../client-port.ts";
import { acknowledge } from "./queue-flight.ts";
import { setQueue } from "./queue-settings.ts";
import { peekMessages } from "./queue-state.ts";
import { takeMessages } from "./queue-take.ts";
import {
  type Schedule,
  deleteSchedule,
  fireSchedules,
  listSchedules,
  putSchedule,
  readSchedule,
  runSchedule,
  setSchedulePaused,
} from "./schedule.ts";

let lab: RecipeLab;
let context: RecipeContext;
beforeEach(async () => {
  lab = await RecipeLab.start();
  ({ context } = lab.client());
});
afterEach(() => lab.close());

const EVERY: Schedule = { everyMs: 10_000, queue: "q", body: "tick", catchUp: "one" };
const set = (more: Partial<Schedule> = {}): Promise<unknown> => lab.run(putSchedule(context, "s", { ...EVERY, ...more }));
const fire = (by = context): Promise<number | null> => lab.run(fireSchedules(by, nextTick));
const put = async (): Promise<number> => (await lab.run(peekMessages(context, "q", { limit: 500 }))).length;

describe("a scheduled message", () => {
  test("is sent once, at its time, however many members check", async () => {
    await set();
    const others = Array.from({ length: 4 }, () => lab.client().context);
    await lab.run(Promise.all(others.map((by) => fireSchedules(by, nextTick))));
    expect(await put()).toBe(0);
    for (let n = 1; n <= 3; n++) {
      await lab.advance(10_000);
      await lab.run(Promise.all(others.map((by) => fireSchedules(by, nextTick))));
      expect(await put()).toBe(n);
    }
  });

  test("is sent also if it is behind many other schedules, which are not read all at once", async () => {
    for (let n = 0; n < 1_010; n++) await lab.run(putSchedule(context, `other ${n}`, { ...EVERY, everyMs: 3_600_000 }));
    await set();
    await fire();
    await lab.advance(10_000);
    const range = vi.spyOn(context.store, "range");
    await fire();
    expect([range.mock.calls.map(([{ limit }]) => limit), await put()]).toEqual([[1_000, 1_000], 1]);
  });

  test("is sent once, even if responses are lost", async () => {
    await withEachFault(
      async (one, client) => {
        await one.run(putSchedule(client.context, "s", EVERY));
        for (let n = 0; n < 4; n++) {
          await one.run(fireSchedules(client.context, nextTick)).catch(() => {});
          await one.advance(10_000);
        }
        await one.run(fireSchedules(one.client().context, nextTick));
        return (await one.run(peekMessages(one.client().context, "q", { limit: 50 }))).length;
      },
      (count, expected) => expect(Math.abs(count - expected)).toBeLessThanOrEqual(1), // one check more or less moves the first message
    );
  });

  test.each([
    ["none", 0],
    ["one", 1],
    ["all", 31],
  ] as const)("that was missed, with catchUp %s, adds %i", async (catchUp, count) => {
    await set({ catchUp });
    await fire();
    await lab.advance(316_000);
    await fire();
    expect(await put()).toBe(count);
    await lab.advance(4_000);
    await fire();
    expect(await put()).toBe(count + 1);
  });
});

test.each([
  ["none", 9],
  ["one", 9],
  ["all", 49],
] as const)("is not shifted by late checks, which with catchUp %s send %i of 49", async (catchUp, count) => {
  await set({ everyMs: 1_000, catchUp });
  const first = (await fire())!;
  for (let n = 0; n < 20; n++) {
    await lab.advance(n % 4 === 3 ? 9_230 : 230);
    await fire();
  }
  expect(await put()).toBe(count);
  expect(await fire()).toBe(first + 49_000);
});

describe("a queue with a maximum length", () => {
  const take = async (): Promise<void> => {
    const { messages } = await lab.run(takeMessages(context, "q", { max: 100 }));
    for (const { receipt } of messages) await lab.run(acknowledge(context, "q", receipt!));
  };

  test("is never exceeded: messages wait for capacity", async () => {
    await lab.run(setQueue(context, "q", { maxLength: 2 }));
    await set({ catchUp: "all" });
    for (let n = 0; n < 5; n++) {
      await fire();
      await lab.advance(10_001);
      expect(await put()).toBeLessThanOrEqual(2);
    }
    expect(await fire()).toBeGreaterThan(lab.client().context.host.clockMs());
    await take();
    await fire();
    expect(await put()).toBe(2);
    await take();
    await fire();
    expect(await put()).toBe(1);
  });

  test.each([
    ["none", 2],
    ["one", 3],
    ["all", 6],
  ] as const)("that is full for long has the effect of an outage, with catchUp %s", async (catchUp, expected) => {
    const most = 2;
    await lab.run(setQueue(context, "q", { maxLength: most }));
    await set({ everyMs: 50_000, catchUp });
    for (let n = 0; n < 31; n++) {
      await fire();
      await lab.advance(10_001);
    }
    expect(await put()).toBe(most);
    let all = most;
    for (let n = 0; n < 10; n++) {
      await take();
      await fire();
      all += await put();
    }
    expect(all).toBe(expected);
  });

  test("gets no further message if the maximum is set between two checks", async () => {
    await set();
    await fire();
    await lab.advance(10_001);
    await fire();
    await lab.run(setQueue(lab.client().context, "q", { maxLength: 1 }));
    await lab.advance(10_001);
    await fire();
    await fire();
    expect(await put()).toBe(1);
    await expect(lab.run(runSchedule(context, "s"))).rejects.toMatchObject({ reason: "queueFull" });
  });
});

test("a schedule that is paused before its first time is known lists that time as missed", async () => {
  const read = async () => (await lab.run(readSchedule(context, "s")))!;
  await set();
  await lab.run(setSchedulePaused(context, await read(), true));
  await fire();
  await lab.advance(10_001);
  expect(await fire()).toBeNull();
  await lab.run(setSchedulePaused(context, await read(), false));
  await fire();
  expect([(await read()).runs, await put()]).toMatchObject([[{ outcome: "missed" }], 0]);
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
  await set();
  await fire();
  expect(await lab.run(readSchedule(context, "bad"))).toMatchObject({ problem: expect.stringMatching(/./) as string, nextAtMs: null });
  await lab.advance(10_001);
  await fire();
  expect(await put()).toBe(1);
});

test("a schedule can be listed, run by hand, and deleted", async () => {
  await set();
  await lab.run(runSchedule(context, "s"));
  expect(await put()).toBe(1);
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
  await expect(set(more)).rejects.toMatchObject({ details: { field } });
});
