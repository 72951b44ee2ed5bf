import { expect, test } from "vitest";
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
  ["0 10 ? * 0 *", /AWS counts days/],
  ["CRON_TZ=Asia/Tokyo 0 10 * * *", /UTC differs from Asia\/Tokyo/],
])("%j is refused with its cause", (cron, message) => {
  expect(() => times(cron, "UTC")).toThrow(message);
});

test("an unknown time zone is refused with an example of a valid one", () => {
  expect(() => times("@daily", "Berlin")).toThrow(/^"Berlin" is not a known time zone: use a name such as Europe\/Berlin$/);
});
