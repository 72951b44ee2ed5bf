import { expect, test, vi } from "vitest";
import { nextTick } from "./next-tick.ts";

/** The first two times after Thursday, 1 January 2026, 00:00 UTC. */
function times(cron: string, tz?: string): string {
  const schedule = { cron, tz, queue: "q", body: "", catchUp: "one" } as const;
  const first = nextTick(schedule, Date.UTC(2026, 0, 1))!;
  return [first, nextTick(schedule, first)!].map((ms) => new Date(ms).toISOString().slice(0, 16).replace("2026-", "")).join(" ");
}

test.each([
  ["0/15 * * * *", "01-01T00:15 01-01T00:30"],
  ["5/20,7 * * * *", "01-01T00:05 01-01T00:07"],
  ["0 0 2/10 * *", "01-02T00:00 01-12T00:00"],
  ["0 0 1 2/3 *", "02-01T00:00 05-01T00:00"],
  [" CRON_TZ=Europe/Berlin  30 4 * * *\n", "01-01T03:30 01-02T03:30"],
  ['TZ="Asia/Tokyo"\n@daily', "01-01T15:00 01-02T15:00"],
  ["0 10 * * ? *", "01-01T10:00 01-02T10:00"],
  ["cron(0 10 * * ? *)", "01-01T10:00 01-02T10:00"],
  ["0/15 * ? * * *", "01-01T00:15 01-01T00:30"],
  ["0 8 1 * ? *", "01-01T08:00 02-01T08:00"],
  ["0 8 L * ? 2027", "2027-01-31T08:00 2027-02-28T08:00"],
  ["0 18 ? * MON-WED *", "01-05T18:00 01-06T18:00"],
  ["0 18 ? * 2-4 *", "01-05T18:00 01-06T18:00"],
  ["0 18 ? * SAT-SUN *", "01-03T18:00 01-04T18:00"],
  ["0 18 ? * 1,7 *", "01-03T18:00 01-04T18:00"],
  ["0 18 ? * 2/2 *", "01-02T18:00 01-05T18:00"],
  ["0 18 ? * L *", "01-03T18:00 01-10T18:00"],
  ["0 18 ? * 6L *", "01-30T18:00 02-27T18:00"],
  ["0 18 ? * 3#2 *", "01-13T18:00 02-10T18:00"],
  ["0 10 * * * *", "01-01T00:10 01-01T01:10"],
  ["0 0 12 * * ?", "01-01T12:00 01-02T12:00"],
  ["0 0 12 ? * MON", "01-05T12:00 01-12T12:00"],
  ["0 12 * * 1", "01-05T12:00 01-12T12:00"],
])("%j is due at %s", (cron, expected) => {
  expect(times(cron)).toBe(expected);
});

test.each([
  ["rate(5 minutes)", /set every/],
  ["@every 5m", /set every/],
  ["cron(0 10 * * *)", /AWS has six fields/],
  [`0 0 0 1 1 * ${Array(21).fill("*/2").join()}`, /at most 20 ranges/],
  ["0 10 ? * 0 *", /AWS counts days/],
  ["CRON_TZ=Asia/Tokyo 0 10 * * *", /UTC differs from Asia\/Tokyo/],
])("%j is refused with its cause", (cron, message) => {
  expect(() => times(cron, "UTC")).toThrow(message);
});

test("an unknown time zone is refused with an example of a valid one", () => {
  expect(() => times("@daily", "Berlin")).toThrow(/^"Berlin" is not a known time zone: use a name such as Europe\/Berlin$/);
});

/** The runs in the first hours of a day in Berlin, as local times. Those in summer time end with "s". */
function runsInBerlin(cron: string, midnight: string, hours: number): string {
  const schedule = { cron, tz: "Europe/Berlin", queue: "q", body: "", catchUp: "one" } as const;
  const format = new Intl.DateTimeFormat("en-GB", {
    timeZone: schedule.tz,
    hour: "2-digit",
    minute: "2-digit",
    timeZoneName: "shortOffset",
  });
  const endMs = Date.parse(midnight) + hours * 3_600_000;
  const runs = new Set<number>();
  // A schedule can be saved or resumed at any moment, also within the repeated hour.
  for (let ms = Date.parse(midnight); ms < endMs; ms += 15 * 60_000) {
    const next = nextTick(schedule, ms)!;
    expect(next).toBeGreaterThan(ms);
    if (next < endMs) runs.add(next);
  }
  return Array.from(runs, (ms) => format.format(ms).replace(" GMT+2", "s").replace(" GMT+1", "")).join(" ");
}

test.each([
  ["30 2 * * *", "03:00s", "02:30s"],
  ["30 2,14 * * *", "03:00s", "02:30s"],
  ["15,45 2 * * *", "03:00s", "02:15s 02:45s"],
  ["30 1-3 * * *", "01:30 03:00s 03:30s", "01:30s 02:30s 03:30"],
  ["0 2,3 * * *", "03:00s", "02:00s 03:00"],
  ["0 30 2,14 * * *", "03:00s", "02:30s"],
  ["cron(30 2,14 * * ? *)", "03:00s", "02:30s"],
  ["30 2-14/12 * * *", "03:00s", "02:30s"],
  ["0-30/30 2 * * *", "03:00s", "02:00s 02:30s"],
  ["30 * * * *", "00:30 01:30 03:30s", "00:30s 01:30s 02:30s 02:30 03:30"],
  ["@hourly", "01:00 03:00s", "01:00s 02:00s 02:00 03:00"],
  ["30 */2 * * *", "00:30", "00:30s 02:30s 02:30"],
  ["*/30 2 * * *", "", "02:00s 02:30s 02:00 02:30"],
  ["0/30 2 * * *", "", "02:00s 02:30s 02:00 02:30"],
])("before 04:00, %j runs at %j when the clocks go forward, and at %j when they go back", (cron, forward, back) => {
  expect(runsInBerlin(cron, "2027-03-28T00:00+01:00", 3)).toBe(forward);
  expect(runsInBerlin(cron, "2027-10-31T00:00+02:00", 5)).toBe(back);
});

test.each(["0 2-24/12 * * *", "0 5-2/2 * * *", "0 2-5/0 * * *"])("the range in %j is refused", (cron) => {
  expect(() => times(cron)).toThrow(/CronPattern/);
});

test.each([
  ["@daily", "America/Santiago", "2024-09-07T12:00-04:00", "2024-09-08T01:00-03:00"],
  ["15 2,14 * * *", "Australia/Lord_Howe", "2024-10-06T00:00+10:30", "2024-10-06T02:30+11:00"],
  ["30 23 * * *", "America/Nuuk", "2024-03-30T12:00-02:00", "2024-03-31T23:30-01:00"],
])("%j in %s, whose next time after %s is skipped, runs at %s", (cron, tz, after, next) => {
  expect(nextTick({ cron, tz, queue: "q", body: "", catchUp: "one" }, Date.parse(after))).toBe(Date.parse(next));
});

const after = (cron: string, tz: string, time: string): string | null => {
  const ms = nextTick({ cron, tz, queue: "q", body: "", catchUp: "one" }, Date.parse(time));
  return ms === null ? null : new Date(ms).toISOString().slice(0, 19);
};

test.each([
  ["* * 2 25-31 3 +0", "Europe/Berlin"],
  ["*/10 * 2 * 3 0#2", "America/New_York"],
  ["30 23 24-30 3 +6", "America/Nuuk"],
])("%j, whose times %s always skips, is refused", (cron, tz) => {
  expect(() => after(cron, tz, "2027-01-01")).toThrow(`the clocks of ${tz} skip every time of this expression`);
});

test.each([
  ["* * * * * *", "2027-03-28T00:59:59Z", "2027-03-28T01:00:00"],
  ["* * 2 28 3 *", "2027-01-01", "2028-03-28T00:00:00"],
  ["0-59 0-59 2 * * *", "2027-10-31T01:00:00Z", "2027-11-01T01:00:00"],
])("%j passes a change of the clocks without trying each of its seconds", (cron, time, next) => {
  using format = vi.spyOn(Intl.DateTimeFormat.prototype, "formatToParts");
  expect(after(cron, "Europe/Berlin", time)).toBe(next);
  expect(format.mock.calls.length).toBeLessThan(100);
});

test.each([
  ["0 0 29 2 +MON", "2072-03-01", "2112-02-29T00:00:00"],
  ["0 0 0 1 1 * 9000", "2027-01-01", "9000-01-01T00:00:00"],
  ["0 0 0 1 1 * 2020", "2027-01-01", null],
  ["2030-05-01T10:00:00", "2027-01-01", "2030-05-01T10:00:00"],
])("the rare date of %j after %s is %s", (cron, time, next) => {
  expect(after(cron, "UTC", time)).toBe(next);
});

test("the search for a date that does not exist ends after each calendar was tried once", () => {
  using days = vi.spyOn(Date.prototype, "getUTCDay");
  expect(after("0 0 0 1 * +MON#2 1-9999", "UTC", "2027-01-01")).toBeNull();
  expect(days.mock.calls.length).toBeLessThan(16 * 366);
});

test("an expression may have 1,000 characters", () => {
  const ofLength = (length: number): string => "0,".repeat(450) + "0 * * * *".padEnd(length - 900);
  expect(after(ofLength(1_000), "UTC", "2027-01-01")).toBe("2027-01-01T01:00:00");
  expect(() => after(ofLength(1_001), "UTC", "2027-01-01")).toThrow("at most 1000 characters");
});
