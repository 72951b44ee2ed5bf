import { expect, test, vi } from "vitest";
import { SourceSurvey } from "./source-survey.ts";

const LEASE = { id: "255", ttlSeconds: 60 };

/** @returns what the survey prints about these keys, which are all attached to a lease */
function findings(keys: readonly string[], { keepsNames = true, created = {} } = {}): string {
  const printed = vi.spyOn(console, "error").mockImplementation(() => {});
  const survey = new SourceSurvey({ keepsNames });
  for (const key of keys) survey.add({ key: btoa(key), value: "", lease: LEASE, ...created });
  survey.skip("users", 0);
  survey.print();
  const text = printed.mock.calls.join("\n");
  printed.mockRestore();
  return text;
}

test("waiters of a lock are reported if the source does not have their order", () => {
  expect(findings(["mutex/ff", "plain"])).toContain("a waiter may become the holder: 1");
  expect(findings(["mutex/ff"], { created: { created: 5 } })).not.toContain("a waiter");
});

test("those of a semaphore get a notice of their own instead", () => {
  const text = findings(["/quorate/sem/pool/h/ff"]);
  expect(text).toContain("holders have new fencing tokens");
  expect(text).not.toContain("a waiter");
});

test("keys that get a prefix are no recipe's, and nothing is said about kinds that were not skipped", () => {
  expect(findings(["/quorate/sem/pool/h/ff"], { keepsNames: false })).toMatch(/^keys with a lease[^\n]*: 1$/);
});
