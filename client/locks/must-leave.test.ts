import { expect, test } from "vitest";
import { errBadField, errConflict, errHeld, errNoResponse, errSessionLost, errUnreachable } from "../../core/errors.ts";
import { withUnknownOutcome } from "../../core/recipes/retry.ts";
import { type FailedAcquisition, mustLeave } from "./must-leave.ts";

const aborted = new Error("aborted");
const unreachable = errUnreachable("http://store.test", "connection refused");
const invalid = errBadField("ttl", "too long");

test.each<[string, Partial<FailedAcquisition>, boolean]>([
  ["a generated lease, aborted", { lease: "generated" }, true],
  ["a generated lease, refused", { lease: "generated", error: invalid }, true],
  ["a generated lease, timed out in the wait queue", { lease: "generated", error: errHeld("it") }, false],
  ["a generated lease whose first request was not sent", { lease: "generated", error: unreachable }, false],
  ["a generated lease whose second request was not sent", { lease: "generated", error: unreachable, requests: 2 }, true],
  ["the caller's ID, aborted", { lease: "id" }, false],
  ["a session, aborted", {}, true],
  ["a session, without a response", { error: errNoResponse({ url: "http://store.test" }) }, true],
  ["a session that is lost", { error: errSessionLost("it has ended") }, true],
  ["a session, timed out in the wait queue", { error: errHeld("it") }, false],
  ["a session that already holds it", { isHeldBySession: true }, false],
  ["a session that is queued for something else", { error: errConflict("other permits") }, false],
  ["a session whose first request was invalid", { error: invalid }, false],
  ["a session whose first request was not sent", { error: unreachable }, false],
  ["a session whose second request was not sent", { error: unreachable, requests: 2 }, true],
  ["a session that was refused after an unknown outcome", { error: withUnknownOutcome(invalid) }, true],
])("%s", (_, failure, leaves) => {
  expect(mustLeave({ error: aborted, lease: "session", requests: 1, isHeldBySession: false, ...failure })).toBe(leaves);
});
