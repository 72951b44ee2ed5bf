import { expect, test } from "vitest";
import { momentIn } from "./moments.ts";

/** A Monday. */
const NOW = new Date(2026, 11, 21, 10, 0, 0);
const local = (year: number, month: number, day: number, hour = 0, minute = 0, second = 0): string =>
  new Date(year, month - 1, day, hour, minute, second).toISOString();

test.each([
  ["41", "41"],
  ["revision 41", "41"],
  ["10m", "10m"],
  [" 10m ago ", "10m"],
  ["1.5h", "1.5h"],
  ["10 min ago", "600000ms"],
  ["2 hours ago", "7200000ms"],
  ["an hour ago", "3600000ms"],
  ["1h 30m ago", "5400000ms"],
  ["2 h 5 min", "7500000ms"],
  ["last 3 days", "259200000ms"],
  ["now", "0s"],
  ["9:30", local(2026, 12, 21, 9, 30)],
  ["10:30", local(2026, 12, 20, 10, 30)], // today's is still in the future
  ["23:59:30", local(2026, 12, 20, 23, 59, 30)],
  ["8 PM", local(2026, 12, 20, 20)],
  ["12:15am", local(2026, 12, 21, 0, 15)],
  ["today 8:00", local(2026, 12, 21, 8)],
  ["Yesterday  22:00", local(2026, 12, 20, 22)],
  ["22:00 yesterday", local(2026, 12, 20, 22)],
  ["yesterday at noon", local(2026, 12, 20, 12)],
  ["yesterday", local(2026, 12, 20)],
  ["friday 17:00", local(2026, 12, 18, 17)],
  ["Mon, 9:00", local(2026, 12, 21, 9)],
  ["monday 11:00", local(2026, 12, 14, 11)],
  ["2026-01-31", local(2026, 1, 31)],
  ["2026-01-31 08:00", local(2026, 1, 31, 8)],
  ["2026-01-31T08:00:00Z", "2026-01-31T08:00:00.000Z"],
  ["2026-01-31 08:00+01:00", "2026-01-31T07:00:00.000Z"],
  ["31.1.2026 8:00", local(2026, 1, 31, 8)],
  ["24.12.", local(2025, 12, 24)],
  ["20 Dec 22:00", local(2026, 12, 20, 22)],
  ["Dec 24, 2025 8:00", local(2025, 12, 24, 8)],
])("%j is %s", (text, moment) => {
  expect(momentIn(text, NOW)).toBe(moment);
});

test.each([
  "",
  "soon",
  "25:00",
  "13 pm",
  "10:75",
  "31.2.2026",
  "1/2/2026",
  "2026-13-01",
  "2026-02-29 08:00",
  "2 months ago",
  "10 m x",
  "toString",
  "5 constructor",
])("%j is refused with examples", (text) => {
  expect(() => momentIn(text, NOW)).toThrow(/not understood; write "10:30"/);
});
