import { expect, test } from "vitest";
import { EMPTY, ascii } from "../../bytes/bytes.ts";
import type { Role } from "./auth-state.ts";
import { PermissionCache } from "./permission-cache.ts";

const permissions = Array.from({ length: 10_000 }, (_, n) => ({ type: "read" as const, key: ascii(`k${10_000 + n}`), end: EMPTY }));
const source = { bytes: 0, role: (name: string): Role => ({ name, permissions: name === "large" ? permissions : [] }) };

test("users with the same roles share their merged permissions until one of the roles changes", () => {
  const rights = new PermissionCache(source);
  const first = rights.of(["a", "large"]);
  rights.forget("b");
  expect(rights.of(["a", "large"]) === first).toBe(true);
  rights.forget("a");
  expect(rights.of(["a", "large"]) === first).toBe(false);
});

test("a large role is cached only a few times, however many users combine it with their own role", () => {
  const rights = new PermissionCache(source);
  for (let n = 0; n < 12; n++) {
    expect(rights.of(["large", `own-${n}`]).read.covers(ascii("k10007"), EMPTY)).toBe(true);
    expect(rights.size).toBeLessThan(5);
  }
});
