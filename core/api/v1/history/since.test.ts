import { expect, test } from "vitest";
import { stateAt } from "./since.ts";

const NOW_MS = 1_769_846_400_000; // 2026-01-31T08:00:00Z
const store = { revision: 5, compactedRevision: -1, origin: () => ({ time: NOW_MS, author: null }) };

test.each(["08:00:00.001", "08:01:00"])("%s from a clock that is slightly ahead means the latest state", (time) => {
  expect(stateAt(store, `2026-01-31T${time}Z`, NOW_MS)).toEqual({ revision: 5, isOldest: false });
});

test("a later time is refused", () => {
  expect(() => stateAt(store, "2026-01-31T08:01:00.001Z", NOW_MS)).toThrow("is in the future");
});
