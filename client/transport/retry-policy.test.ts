import { expect, test } from "vitest";
import { QuorateError, errNoLeader, errTimeout, errUnreachable } from "../../core/errors.ts";
import { platform } from "../host.ts";
import { type KnownStore, knownStore } from "./known-stores.ts";
import {
  type CallLimits,
  type Failure,
  type RepeatSafety,
  countsAsAttempt,
  endsWait,
  limitsOf,
  repeatSafety,
  shouldRetry,
} from "./retry-policy.ts";
import { TOKEN_SOURCE } from "./token-source.ts";

const url = "http://store.test";
const newStore = (urls = [url]): KnownStore => knownStore({ ...platform }, urls);
const LIMITS = limitsOf({}, undefined, newStore(), 0);
const REFUSED: Failure = {
  error: errUnreachable(url, "ECONNREFUSED"),
  nowMs: 1_000,
  hasAnswered: true,
  isBalanced: false,
  timedOutMs: -Infinity,
};
const CUT_OFF = { error: errNoLeader(), isBalanced: true };
const errorOf = (reason: string, details = {}) => ({ error: new QuorateError("unavailable", reason, reason, details) });
const NOT_FOUND = errorOf("unreachable", { url, httpStatus: 404 });

test.each<[string, Partial<Failure>, Partial<CallLimits>, counts: boolean, ends: boolean]>([
  ["a restart", {}, {}, false, false],
  ["a restart behind a proxy that drops the route", NOT_FOUND, {}, false, false],
  ["an election", { error: errNoLeader() }, {}, false, false],
  ["a store that has never responded", { hasAnswered: false }, {}, true, false],
  ["the same during a wait", { hasAnswered: false }, { waitUntilMs: 2_000 }, false, false],
  ["a wrong path, even during a wait", { ...NOT_FOUND, hasAnswered: false }, { waitUntilMs: 2_000 }, true, true],
  ["a timeout that the store reports", { error: errTimeout() }, {}, true, false],
  ["too many requests", errorOf("tooManyRequests"), {}, true, true],
  ["a failing token function", { error: errUnreachable(TOKEN_SOURCE, "down") }, {}, true, false],
  ["a restart during a clean-up", {}, { isCleanUp: true }, true, false],
  ["a restart with a chosen number of attempts", {}, { isExact: true }, true, true],
])("whether it uses up an attempt, and ends a wait: %s", (_, failure, limits, counts, ends) => {
  const given = [
    { ...REFUSED, ...failure },
    { ...LIMITS, ...limits },
  ] as const;
  expect([countsAsAttempt(...given), endsWait(...given)]).toEqual([counts, ends]);
});

test.each<[string, Partial<Failure>, Partial<CallLimits>, used: number, retries: boolean]>([
  ["with time and attempts left", { nowMs: 9_999 }, {}, 5, true],
  ["without attempts", {}, {}, 6, false],
  ["at the timeout", { nowMs: 10_000 }, {}, 0, false],
  ["at the timeout behind a load balancer", { nowMs: 10_000, isBalanced: true }, {}, 0, true],
  ["the same without a leader", { ...CUT_OFF, nowMs: 10_000 }, {}, 0, false],
  ["the same after one silent attempt", { ...CUT_OFF, nowMs: 10_000, timedOutMs: 5_000 }, {}, 0, false],
  ["the same after two silent attempts", { ...CUT_OFF, nowMs: 14_999, timedOutMs: 10_050 }, {}, 0, true],
  ["after the third timeout behind a load balancer", { ...CUT_OFF, nowMs: 15_000, timedOutMs: 14_000 }, {}, 0, false],
  ["at the timeout with a chosen number of attempts", { nowMs: 10_000 }, { isExact: true }, 5, true],
  ["with attempts from an unset variable", {}, { attempts: NaN }, 0, false],
  ["at an overloaded Durable Object", errorOf("unavailable", { overloaded: true }), {}, 0, false],
])("whether there is another attempt %s", (_, failure, limits, used, retries) => {
  expect(shouldRetry({ ...REFUSED, ...failure }, { ...LIMITS, ...limits }, used)).toBe(retries);
});

test.each<[string, Partial<KnownStore>, RepeatSafety]>([
  ["a store that has not responded", {}, "undetermined"],
  ["a single server that has not said that it recognizes repeats", { hasFailover: false }, "unsafe"],
  ["a single server that keeps its records", { hasFailover: false, recognizesRepeats: true }, "safe"],
  ["a cluster behind one address", { hasFailover: true }, "safe"],
  ["several addresses", newStore([url, "http://other.test"]), "safe"],
  ["a Durable Object", { isHosted: true }, "safe"],
])("whether a write may be repeated at %s", (_, facts, withId) => {
  const known = { ...newStore(), ...facts };
  expect(repeatSafety({ repeatable: false, headers: { "idempotency-key": "id" } }, known)).toBe(withId);
  expect(repeatSafety({ repeatable: false }, known)).toBe("unsafe");
});
