/** One call against scripted responses, on virtual time. test/integration/client/transport has whole clients and stores. */
import { describe, expect, test, vi } from "vitest";
import {
  QuorateError,
  errBadField,
  errConnectionLost,
  errInvalidAuthToken,
  errNoLeader,
  errPermissionDenied,
  errTimeout,
  errTooManyRequests,
  errUnreachable,
} from "../../core/errors.ts";
import { isUnknown, requestsFor } from "../../core/recipes/retry.ts";
import { unlessAborted } from "../../core/recipes/scope.ts";
import { virtualPlatform } from "../../test/support/time/virtual-platform.ts";
import type { Call } from "../wire/wire.ts";
import { HEARTBEAT_OVERDUE_MS } from "./early-headers.ts";
import { type HealthChecks, OVERDUE_MS, type Probe } from "./health-checks.ts";
import { type KnownStore, knownStore } from "./known-stores.ts";
import { RetriedCall, type Sender } from "./retried-call.ts";
import { ATTEMPT_MS, type RetryOptions } from "./retry-policy.ts";
import { tokenSource } from "./token-source.ts";

const [A, B] = ["http://a.test", "http://b.test"];
const WAIT_MS = 20_000;
const READ = { method: "GET", repeatable: true } as const;
const WAIT = { ...READ, waitMs: WAIT_MS };
const WRITE = { method: "POST", repeatable: false } as const;
const WRITE_WITH_ID = { ...WRITE, headers: { "idempotency-key": "key" } };

const lost = (): Error => errConnectionLost(A, "reset");
const refused = (): Error => errUnreachable(A, "ECONNREFUSED");

/** What an attempt gets, at once or after a delay. */
type Reply = "ok" | "silence" | Error | readonly [delayMs: number, "ok" | Error];

interface Setup {
  readonly facts?: Partial<KnownStore>;
  readonly retry?: RetryOptions;
  /** With two endpoints: after how long the health checks find an endpoint unresponsive. */
  readonly unresponsiveMs?: number;
}

/** The last reply is repeated. */
function scripted(call: Partial<Call<string>>, replies: readonly Reply[], { facts, retry, unresponsiveMs }: Setup = {}) {
  const { time, platform, host } = virtualPlatform();
  const known = Object.assign(knownStore(platform, unresponsiveMs ? [A, B] : [A]), { hasAnswered: true }, facts);
  const sentAt: number[] = [];
  const exchange = async (...[, , , signal]: Parameters<Sender["exchange"]>): Promise<never> => {
    const reply = replies[sentAt.push(time.now) - 1] ?? replies.at(-1)!;
    if (reply === "silence") return unlessAborted(new Promise<never>(() => {}), signal);
    const [delayMs, end] = reply === "ok" || reply instanceof Error ? [0, reply] : reply;
    if (delayMs > 0) await time.sleep(delayMs, signal);
    if (end instanceof Error) throw end;
    return end as never;
  };
  const cancelled = vi.fn<HealthChecks["cancelled"]>();
  const health: HealthChecks | undefined = unresponsiveMs
    ? { untilUnresponsive: (...[, , , signal]) => time.sleep(unresponsiveMs, signal), cancelled, recheck: () => {} }
    : undefined;
  const probe = vi.fn<Probe>(async () => {});
  const sender = { host, known, tokens: tokenSource(host, () => "token", ATTEMPT_MS), retry, health, probe, exchange };
  const stop = new AbortController();
  const retried = new RetriedCall(sender, { path: "/", ...call } as Call<string>, stop.signal);
  /** @returns the result or the error */
  const send = (): Promise<unknown> => time.run(retried.send().catch((error: unknown) => error));
  return { time, known, sentAt, probe, cancelled, stop, retried, send };
}

describe("after an unknown outcome", () => {
  test.each<[string, Partial<Call<string>>, Partial<KnownStore>, { attempts: number; probes: number }]>([
    ["a read", READ, {}, { attempts: 2, probes: 0 }],
    ["a write without an ID", WRITE, { hasFailover: true }, { attempts: 1, probes: 0 }],
    ["a write to a store that recognizes repeats", WRITE_WITH_ID, { hasFailover: true }, { attempts: 2, probes: 0 }],
    ["a write to a store that does not", WRITE_WITH_ID, { hasFailover: false }, { attempts: 1, probes: 0 }],
    ["a write to a store that does not say", WRITE_WITH_ID, {}, { attempts: 1, probes: 1 }],
  ])("%s", async (_, call, facts, expected) => {
    const error = lost();
    const { send, sentAt, probe } = scripted(call, [error, "ok"], { facts });
    expect(await send()).toBe(expected.attempts === 2 ? "ok" : error);
    expect({ attempts: sentAt.length, probes: probe.mock.calls.length }).toEqual(expected);
  });

  test("a write is repeated once a probe has shown that the store recognizes repeats", async () => {
    const { send, known, probe } = scripted(WRITE_WITH_ID, [lost(), "ok"]);
    probe.mockImplementation(async () => (known.hasFailover = true));
    expect(await send()).toBe("ok");
  });

  test("a write is repeated if the error shows that the store is hosted", async () => {
    const fromWorker = new QuorateError("unavailable", "unavailable", "no response", { outcome: "unknown" });
    expect(await scripted(WRITE_WITH_ID, [fromWorker, "ok"], { facts: { hasFailover: false } }).send()).toBe("ok");
  });

  test("the error is that of the last attempt that may have taken effect, and never that of a probe", async () => {
    const [first, second] = [lost(), errTimeout()];
    expect(await scripted(READ, [first, second, refused()], { retry: { attempts: 3 } }).send()).toBe(second);
    const { send, probe } = scripted(WRITE_WITH_ID, [first], { retry: { attempts: 3 } });
    probe.mockRejectedValue(second);
    expect(await send()).toBe(first);
  });

  test.each<[string, Partial<Call<string>>, Reply[], boolean]>([
    ["a write", { repeatable: true, method: "PUT" }, [lost(), errPermissionDenied()], true],
    ["an invalid write", { repeatable: true, method: "PUT" }, [lost(), errBadField("key", "is empty")], false],
    ["a read", READ, [lost(), errPermissionDenied()], false],
    ["a write that had not arrived", WRITE, [refused(), errPermissionDenied()], false],
  ])("whether the refusal of %s has an unknown outcome", async (_, call, replies, expected) => {
    const error = await scripted(call, replies).send();
    expect(error).toMatchObject({ reason: (replies[1] as QuorateError).reason });
    expect(isUnknown(error)).toBe(expected);
  });
});

describe("a failure", () => {
  test.each<[string, Partial<Call<string>>, () => Error, Setup, object]>([
    ["a write that must not be repeated", WRITE, lost, {}, { sent: 1, max: 6, endsWait: true }],
    ["a write that never arrives", WRITE, refused, {}, { sent: 6, max: 6, endsWait: false }],
    ["a read", READ, lost, {}, { sent: 6, max: 6, endsWait: false }],
    ["a read with a chosen number of attempts", READ, lost, { retry: { attempts: 2 } }, { sent: 2, max: 2, endsWait: true }],
  ])("of %s tells a wait whether to continue", async (_, call, error, setup, expected) => {
    expect(requestsFor.get((await scripted(call, [error()], setup).send()) as Error)).toEqual(expected);
  });

  test("uses up an attempt unless the store may be restarting", async () => {
    const [overloaded, restarting] = [scripted(READ, [errTooManyRequests()]), scripted(READ, [errNoLeader()])];
    await overloaded.send();
    await restarting.send();
    expect(overloaded.sentAt).toHaveLength(6);
    expect(restarting.sentAt.length).toBeGreaterThan(6);
  });

  test("is followed by a backoff only when every endpoint has been tried", async () => {
    const { send, sentAt } = scripted(READ, [refused(), refused(), "ok"], { unresponsiveMs: 1_000 });
    await send();
    expect(sentAt).toEqual([0, 0, 50]);
  });

  test("behind a load balancer, leaves one more timeout for elections after a silent attempt", async () => {
    const lastSentMs = async (replies: Reply[]): Promise<number> => {
      const { send, sentAt } = scripted(READ, replies, { facts: { hasFailover: true } });
      await send();
      return sentAt.at(-1)!;
    };
    expect(await lastSentMs([errNoLeader()])).toBeLessThan(2 * ATTEMPT_MS + 1_000);
    expect(await lastSentMs([[4_000, errNoLeader()], "silence", errNoLeader()])).toBeGreaterThan(4_000 + 2 * ATTEMPT_MS);
  });

  test.each<[string, number, Setup, boolean]>([
    ["slow", OVERDUE_MS, { unresponsiveMs: 1_000 }, true],
    ["quick", 0, { unresponsiveMs: 1_000 }, false],
    ["slow, at the only endpoint", OVERDUE_MS, {}, false],
  ])("that is %s: whether it suspends the endpoint", async (_, delayMs, setup, isSuspended) => {
    const { send, known } = scripted(WRITE, [[delayMs, lost()]], setup);
    await send();
    expect(known.endpoints.all[0]!.isSuspended).toBe(isSuspended);
  });

  test("counts as time in the client's queue until a request may have arrived", async () => {
    const onDequeue = vi.fn<() => void>();
    await scripted({ ...READ, onDequeue }, [refused(), errNoLeader(), refused(), "ok"]).send();
    expect(onDequeue).toHaveBeenCalledOnce();
  });

  test("of `fetch` is a lost connection, unless it interrupts a prerendering", async () => {
    expect(await scripted(WRITE, [new TypeError("fetch failed")]).send()).toMatchObject({ reason: "connectionLost" });
    const interrupt = Object.assign(new Error("dynamic"), { digest: "DYNAMIC_SERVER_USAGE" });
    const { send, known } = scripted(READ, [interrupt]);
    expect(await send()).toBe(interrupt);
    expect(known.status.respondedMs).toBe(-Infinity);
  });
});

describe("a refusal", () => {
  const expiredAfter = (delayMs: number): Reply => [delayMs, errInvalidAuthToken()];

  test.each<[string, Partial<Call<string>>, Reply[], number]>([
    ["is final", READ, [errPermissionDenied()], 1],
    ["of a token replaces it once", WAIT, [expiredAfter(0)], 2],
    ["of a token that may have expired during a wait replaces it again", WAIT, [expiredAfter(0), expiredAfter(1_000), expiredAfter(0)], 3],
    ["of a new token is final outside a wait", READ, [expiredAfter(0), expiredAfter(1_000)], 2],
    ["of a token replaces it again after a failure", READ, [expiredAfter(0), refused(), expiredAfter(0)], 4],
  ])("%s", async (_, call, replies, attempts) => {
    const { send, sentAt } = scripted(call, replies);
    expect(await send()).toBeInstanceOf(QuorateError);
    expect(sentAt).toHaveLength(attempts);
  });

  test.each([
    ["the store", errPermissionDenied(), true],
    ["a Worker without subrequests", errTooManyRequests({ limit: "subrequests" }), false],
  ])("by %s: whether the store has responded", async (_, error, hasResponded) => {
    const { send, retried, known } = scripted(READ, [error]);
    await send();
    expect([retried.hasResponse, known.status.respondedMs === 0]).toEqual([hasResponded, hasResponded]);
  });
});

describe("a silent attempt", () => {
  const BALANCED = { hasFailover: true, sendsHeartbeats: true };

  test.each<[string, Partial<Call<string>>, Setup, number]>([
    ["a read", READ, {}, ATTEMPT_MS],
    ["a read at an unresponsive member", READ, { unresponsiveMs: 300 }, OVERDUE_MS + 300],
    ["a last attempt there", READ, { unresponsiveMs: 300, retry: { attempts: 1 } }, ATTEMPT_MS],
    ["a write there that must not be repeated", WRITE, { unresponsiveMs: 300 }, ATTEMPT_MS],
    ["a wait behind a load balancer", WAIT, { facts: BALANCED }, HEARTBEAT_OVERDUE_MS + ATTEMPT_MS],
    ["a wait there that expects no heartbeats", WAIT, { facts: { hasFailover: true } }, WAIT_MS + ATTEMPT_MS],
    ["a wait at a single server", WAIT, { facts: { sendsHeartbeats: true } }, WAIT_MS + ATTEMPT_MS],
  ])("when it is given up: %s", async (_, call, setup, expectedMs) => {
    const { send, known } = scripted(call, ["silence", errPermissionDenied()], setup);
    const failed = vi.spyOn(known.status, "failed");
    await send();
    expect(failed.mock.calls.map(([error]) => error.reason)).toEqual(["timeout"]);
    expect(known.status.failedMs).toBe(expectedMs);
  });

  test.each([
    [WAIT_MS, true],
    [ATTEMPT_MS, false],
  ])("with a wait of %i ms: whether the only endpoint is probed", async (waitMs, isProbed) => {
    const { send, probe } = scripted({ ...READ, waitMs }, [[9_000, "ok"]]);
    await send();
    expect(probe.mock.calls.length > 0).toBe(isProbed);
  });

  test.each([
    [READ, 100],
    [WAIT, 0],
  ])("only a call without a wait measures the latency: %o", async (call, latencyMs) => {
    const { send, known } = scripted(call, [[100, "ok"]]);
    await send();
    expect(known.endpoints.all[0]!.latencyMs).toBe(latencyMs);
  });
});

describe("a cancelled call", () => {
  const timeout = new DOMException("too late", "TimeoutError");

  test.each<[string, Partial<Call<string>>, Reply[], Error, string | undefined]>([
    ["by a timeout", READ, ["silence"], timeout, "timeout"],
    ["by a timeout after another failure", READ, [refused(), "silence"], timeout, "unreachable"],
    ["by a timeout during its wait", WAIT, ["silence"], timeout, undefined],
    ["for another reason", READ, ["silence"], errNoLeader(), undefined],
  ])("%s: what it says about the store", async (_, call, replies, reason, failure) => {
    const { time, stop, send, known, cancelled } = scripted(call, replies, { unresponsiveMs: 1_000 });
    time.after(100, () => stop.abort(reason));
    expect(await send()).toBe(reason);
    expect(known.status.failure?.reason).toBe(failure);
    expect(cancelled).toHaveBeenCalledOnce();
  });
});
