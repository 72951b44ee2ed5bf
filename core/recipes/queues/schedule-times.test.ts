import { expect, test } from "vitest";
import { checkTimes } from "./schedule-times.ts";

const DAILY = "0 9 * * *";

test.each([
  [{ cron: DAILY, tz: "BST" }, "tz", "Europe/London"],
  [{ cron: DAILY, tz: "est" }, "tz", "America/New_York"],
  [{ cron: `CRON_TZ=IST ${DAILY}` }, "cron", "IST is an ambiguous time zone"],
  [{ cron: "0 0 12 ? * 2" }, "cron", "MON"],
  [{ cron: "TZ=UTC 0 0 12 ? * 2-6 2030" }, "cron", "MON"],
  [{ cron: "0 0 12 ? * 6#3" }, "cron", "FRI#3"],
  [{ cron: "0 0 12 ? * MON,6L" }, "cron", "by name"],
  [{ tz: "Europe/Berlin" }, "tz", "use cron"],
])("%j is refused", (times, field, advice) => {
  expect(() => checkTimes(times)).toThrow(expect.objectContaining({ details: { field }, message: expect.stringContaining(advice) }));
});

test.each([
  {},
  { cron: DAILY, tz: "utc" },
  { cron: DAILY, tz: "CET" },
  { cron: DAILY, tz: "EST5EDT" },
  { cron: "0 12 * * 1" },
  { cron: "0 12 ? * 1" },
  { cron: "0 0 12 * * 1" },
  { cron: "0 0 12 1 * ?" },
  { cron: "0 0 12 ? * FRI#3 2030" },
  { cron: "0 0 12 ? * */2" },
  { cron: "0 12 ? * 2 *" },
  { cron: "cron(0 12 ? * 2 2030)" },
])("%j is accepted", (times) => {
  expect(() => checkTimes(times)).not.toThrow();
});
