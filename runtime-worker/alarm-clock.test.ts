import { expect, test } from "vitest";
import { AlarmClock } from "./alarm-clock.ts";

function setup(at: number | null = null) {
  const set: number[] = [];
  const errors: unknown[] = [];
  const storage = {
    getAlarm: () => Promise.resolve(at),
    setAlarm: (ms: number) => {
      set.push(ms);
      return Promise.resolve();
    },
  };
  return { set, errors, alarm: new AlarmClock(storage, (error) => errors.push(error)) };
}

test("the alarm is only ever moved to an earlier time", () => {
  const { alarm, set } = setup();
  for (const at of [500, 700, null, 400, undefined, 400, 450]) alarm.notLaterThan(at);
  expect([set, alarm.at]).toEqual([[500, 400], 400]);
});

test("the alarm of an earlier instance is known and not set again", async () => {
  const { alarm, set } = setup(300);
  await alarm.load();
  alarm.notLaterThan(300);
  alarm.notLaterThan(200);
  expect(set).toEqual([200]);
});

test("after it has fired, the alarm is set for the earliest due time, but not immediately", () => {
  const { alarm, set } = setup();
  alarm.notLaterThan(100);
  alarm.fired();
  alarm.rearm(1_000, undefined, null);
  expect([set, alarm.at]).toEqual([[100], null]);
  alarm.fired();
  alarm.rearm(1_000, 5_000, 3_000);
  alarm.fired();
  alarm.rearm(4_000, 900);
  expect(set).toEqual([100, 3_000, 4_100]);
});

test("a failure to set the alarm is reported", async () => {
  const errors: unknown[] = [];
  const storage = { getAlarm: () => Promise.resolve(null), setAlarm: () => Promise.reject(new Error("no")) };
  new AlarmClock(storage, (error) => errors.push(error)).notLaterThan(1);
  await Promise.resolve();
  await Promise.resolve();
  expect(errors.map(String)).toEqual(["Error: no"]);
});

test("the alarm is not set while its handler runs, because that would cancel the platform's retry after a crash", () => {
  const { alarm, set } = setup();
  alarm.fired();
  alarm.notLaterThan(7_000);
  expect(set).toEqual([]);
  alarm.rearm(1_000, 9_000);
  expect(set).toEqual([7_000]);
});

test("an alarm that the platform has not fired for two minutes is set again", async () => {
  const { alarm, set } = setup(1_000);
  await alarm.load();
  for (const nowMs of [61_000, 122_000, 123_000]) alarm.renewIfOverdue(nowMs);
  expect(set).toEqual([122_000]);
});
