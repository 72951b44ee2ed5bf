/** What stops a job that nobody attends to, and how it says so. Authentication is on. */
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { LocalMember } from "../../test/support/members/local-member.ts";
import { localServices } from "../../test/support/members/local-services.ts";
import { ascii } from "../bytes/bytes.ts";
import { errTooManyWatches } from "../errors.ts";
import { readSchedule } from "../recipes/queues/schedule.ts";
import { setQueue } from "../recipes/queues/queue-settings.ts";
import { deleteOp, keysUnder, oneKey, putOp, readOf, txnOf } from "../recipes/requests.ts";
import type { Operation } from "../store/command.ts";
import { REVOCATION_LIST } from "../store/revocation-list.ts";
import { LATEST_STATE_VERSION } from "../store/state-machine-version.ts";
import type { RevisionRecord } from "../store/version-store-port.ts";
import { WatchCount } from "../store/watch/watch-count.ts";
import { createApp } from "../api/app/create-app.ts";
import { TokenIssuer } from "../access/token-issuer.ts";
import type { V1Services } from "../api/v1/framework/services.ts";
import { v1Routes } from "../api/v1/routes.ts";
import { type Runners, createRunners } from "./create-runners.ts";
import { findJobProblems } from "../health/find-problems.ts";
import { contextAs } from "./runner-context.ts";
import { earliest } from "./runner.ts";
import { PushRunner } from "./push-runner.ts";
import { PAUSED_KEY } from "./restore-keys.ts";
import { attenuate } from "../tokens/scoped-token.ts";

const HOUR = 3_600_000;
const SUBSCRIPTION = "/v1/subscriptions/s";
const ALLOW = ["subscriptions:*:manage", "queues:*:manage", "kv:a/*:read", "groups:*:read", "schedules:*:manage"];
const MESSAGES = keysUnder(ascii("/quorate/queues/s/i/"));
let member: LocalMember;
let services: V1Services;
let app: ReturnType<typeof createApp>["app"];
let runners: Runners;
let pushed: number;
let warnings: string[];

beforeEach(async () => {
  [member, pushed, warnings] = [new LocalMember(), 0, []];
  await member.propose({ kind: "rules", rules: LATEST_STATE_VERSION });
  await member.propose({ kind: "auth", change: { op: "userAdd", name: "root", hash: null } });
  await member.propose({ kind: "auth", change: { op: "userGrant", name: "root", role: "root" } });
  await member.propose({ kind: "auth", change: { op: "enable" } });
  services = localServices(member, {
    randomBytes: (count) => crypto.getRandomValues(new Uint8Array(count)),
    onWarning: (message) => warnings.push(message),
    outbound: { refusal: () => undefined, send: async () => (pushed++, { status: 204, retryAfter: undefined }) },
  });
  const access = { corsOrigins: [], hosts: ["*"] };
  app = createApp({
    member,
    routes: v1Routes(services),
    access,
    bodyBytesMax: 1e6,
    onError: (error) => expect.unreachable(String(error)),
  }).app;
  runners = createRunners(services);
});
afterEach(() => runners.stop());

const issue = () => new TokenIssuer(services).issue({ user: "root" }, { allow: ALLOW, ttlMs: HOUR });
const write = (operation: Operation) => contextAs(services, "root").store.txn(txnOf([], [operation]));
const change = () => write(putOp(ascii("a/1"), ascii("v")));
const countMessages = (): number => member.store.range(readOf(MESSAGES)).count;
const readProblems = async () => [(await call("GET", SUBSCRIPTION)).problem, (await call("GET", "/v1/queues/s/target")).problem];

async function call(method: string, path: string, body?: object, token?: string): Promise<{ problem?: string | null }> {
  const headers = { authorization: `Bearer ${token ?? (await issue()).token}` };
  const response = await app.fetch(new Request(`http://store.test${path}`, { method, headers, body: JSON.stringify(body) }));
  const text = await response.text();
  expect(response.ok, text).toBe(true);
  return JSON.parse(text || "{}") as object;
}

/** Advances the clock and runs all runners. Returns their next deadline. */
async function runAfter(ms: number): Promise<number | null> {
  member.advance(ms);
  const deadlines = [];
  for (const runner of runners.all) deadlines.push(await runner.runDue(new AbortController().signal));
  return earliest(deadlines);
}

describe("a subscription and a target that a token has declared", () => {
  const DECLARATION = { source: { prefix: "a/" }, target: { url: "https://app.test/" } };
  const stopped = (text: string): unknown[] => [expect.stringContaining(text), expect.stringContaining(text)];
  let token: string;
  let id: string;
  beforeEach(async () => {
    ({ token, id } = await issue());
    await call("PUT", SUBSCRIPTION, DECLARATION, token);
  });

  test("outlive the token", async () => {
    await change();
    await runAfter(2 * HOUR);
    expect([pushed, await readProblems()]).toEqual([1, [null, null]]);
  });

  test("stop with the derived token that has declared them, but not with its sibling", async () => {
    const [author, sibling] = [await attenuate(token, {}), await attenuate(token, {})];
    await call("PUT", SUBSCRIPTION, DECLARATION, author);
    await call("POST", "/v1/tokens/revoke", { token: sibling });
    await runAfter(0);
    expect(await readProblems()).toEqual([null, null]);
    await call("POST", "/v1/tokens/revoke", { token: author });
    await runAfter(2 * HOUR);
    expect(await readProblems()).toEqual(stopped("revoked"));
  });

  test("both show the problem of the target", async () => {
    await write(putOp(ascii("/quorate/targets/s"), ascii("{}")));
    await runAfter(0);
    expect(await readProblems()).toEqual(stopped("its secret is missing"));
  });

  test("are reported without a leader, with the cause only in the entry of the target", async () => {
    await write(putOp(ascii("/quorate/targets/s"), ascii("{}")));
    await runAfter(0);
    await write(putOp(ascii("/quorate/schedules/n"), ascii(JSON.stringify({ queue: "s", body: "", nextAtMs: null, problem: null }))));
    expect(await findJobProblems(services, [])).toMatchObject([
      { job: "target", subject: "s", problem: expect.stringContaining("its secret is missing") },
      { job: "schedule", subject: "n", problem: "the target of its queue s has a problem" },
      { job: "subscription", subject: "s", problem: "its target has a problem" },
    ]);
  });

  test.each([
    ["the request", () => call("POST", "/v1/tokens/revoke", { token })],
    ["only the leader", () => write(putOp(ascii(REVOCATION_LIST.key + id), ascii(""))).then(() => runAfter(0))],
  ])("stay stopped when the entry of a revocation that %s has seen is gone, until they are declared again", async (_, revoke) => {
    await runAfter(2 * HOUR);
    await revoke();
    await write(deleteOp(REVOCATION_LIST));
    await change();
    await runAfter(HOUR);
    expect([pushed, countMessages(), await readProblems()]).toEqual([0, 0, stopped("revoked")]);
    await runAfter(HOUR); // the checkpoint
    expect(await runAfter(HOUR)).toBeNull();
    await call("PUT", SUBSCRIPTION, DECLARATION);
    await runAfter(0);
    expect([pushed, runners.problems()]).toEqual([1, []]);
  });

  test("stay stopped after a revocation in a full store, although no runner has seen its entry", async () => {
    // A full store accepts changes to small values anyway, and a declaration contains the scope of its token.
    const allow = [...ALLOW, ...Array.from({ length: 20 }, (_, n) => `kv:${"long/".repeat(10)}${n}:read`)];
    ({ token } = await new TokenIssuer(services).issue({ user: "root" }, { allow, ttlMs: HOUR }));
    await call("PUT", SUBSCRIPTION, DECLARATION, token);
    const auth = { user: "root", revision: member.store.auth.revision };
    const alarm = { alarm: "nospace", memberId: "1" } as const;
    await change();
    await member.propose({ kind: "alarm", action: "activate", alarm }, { auth });
    await call("POST", "/v1/tokens/revoke", { token });
    member.advance(2 * HOUR);
    expect(member.store.range(readOf(REVOCATION_LIST)).count).toBe(0);
    await member.propose({ kind: "alarm", action: "deactivate", alarm }, { auth });
    await runAfter(0);
    expect([pushed, await readProblems()]).toEqual([0, stopped("revoked")]);
  });

  test.each([
    ["keep running if the token is still valid", 0, [null, null]],
    ["stay stopped if the token has expired", 2 * HOUR, stopped("expired")],
  ])("in a release before 0.4 %s", async (_, upgradeMs, problems) => {
    for (const key of ["/quorate/subscriptions/s", "/quorate/queues/s/target"].map((text) => ascii(text))) {
      const stored = JSON.parse(member.store.range(readOf(oneKey(key))).kvs[0]!.value) as { token: object };
      await write(putOp(key, ascii(JSON.stringify({ ...stored, token: { ...stored.token, exp: (member.nowMs + HOUR) / 1_000 } }))));
    }
    await change();
    await runAfter(upgradeMs);
    await runAfter(2 * HOUR);
    expect([pushed, await readProblems()]).toEqual([upgradeMs === 0 ? 1 : 0, problems]);
  });
});

describe("a subscription", () => {
  const LOGGED = ["a subscription has a problem", "a subscription has recovered"];
  beforeEach(async () => {
    await call("PUT", SUBSCRIPTION, { source: { prefix: "a/" } });
    await change();
  });

  function refuseWatches(isRefused: (options: Parameters<typeof member.store.watch>[0]) => boolean) {
    const watch = member.store.watch.bind(member.store);
    return vi.spyOn(member.store, "watch").mockImplementation((options) => {
      if (isRefused(options)) throw errTooManyWatches();
      return watch(options);
    });
  }

  test("runs at the watch limit, and does not count towards it", async () => {
    using opened = vi.spyOn(WatchCount.prototype, "opened");
    using _ = refuseWatches(({ isBrief }) => isBrief !== true);
    await runAfter(0);
    expect(countMessages()).toBe(1);
    expect(opened).not.toHaveBeenCalled();
  });

  test("shows and logs an error that persists", async () => {
    const refusing = refuseWatches(({ key }) => key === "a/");
    for (let n = 0; n < 3; n++) await runAfter(HOUR);
    expect((await call("GET", SUBSCRIPTION)).problem).toContain("too many watches");
    refusing.mockRestore();
    await runAfter(HOUR);
    expect([countMessages(), (await call("GET", SUBSCRIPTION)).problem, warnings]).toEqual([1, null, LOGGED]);
  });

  test("waits for a write to its full queue, without a deadline", async () => {
    await setQueue(contextAs(services, "root"), "s", { maxLength: 1 });
    await change();
    await runAfter(0);
    expect(await runAfter(HOUR)).toBeNull();
    await write(deleteOp(MESSAGES));
    await runAfter(0);
    expect([countMessages(), warnings]).toEqual([1, LOGGED]);
  });
});

describe.each([
  { kind: "members", group: "crew", size: 1, mode: "latch" },
  { kind: "members", group: "crew", size: 1, mode: "cycle" },
  { kind: "key", key: "/quorate/groups/crew/one", mode: "cycle" },
])("a target whose queue has a $kind condition in $mode mode", (condition) => {
  beforeEach(async () => {
    await call("PUT", "/v1/queues/s/condition", condition);
    await call("PUT", "/v1/queues/s/target", { url: "https://app.test/" });
    await call("POST", "/v1/queues/s", {});
  });

  /** Adds a member to a group. Returns whether that needs an alarm, for the running runner and after a restart. */
  async function join(group: string): Promise<boolean[]> {
    const key = ascii(`/quorate/groups/${group}/one`);
    await write(putOp(key, ascii("{}")));
    const record = { kvs: member.store.range(readOf(oneKey(key))).kvs } as unknown as RevisionRecord;
    return [runners.all.find((runner) => runner instanceof PushRunner)!, new PushRunner(services)].map((runner) =>
      runner.isConcernedBy(record),
    );
  }

  test("waits for a write to that group, without a deadline", async () => {
    expect([await runAfter(0), pushed]).toEqual([null, 0]);
    expect(await join("other")).toEqual([false, false]);
    expect(await join("crew")).toEqual([true, true]);
    await runAfter(0);
    expect(pushed).toBe(1);
  });

  test("neither writes nor has a deadline once the queue is empty", async () => {
    await join("crew");
    const { revision } = member.store;
    const propose = member.propose.bind(member);
    // An endless series of writes must fail the test, not block it.
    using _ = vi.spyOn(member, "propose").mockImplementation((...args) => {
      if (member.store.revision > revision + 20) runners.stop();
      return propose(...args);
    });
    await runAfter(0);
    expect(member.store.revision - revision).toBeLessThan(20);
    expect([await runAfter(HOUR), pushed]).toEqual([null, 1]);
    await call("POST", "/v1/queues/s", {});
    await runAfter(0);
    expect(pushed).toBe(2);
  });
});

describe.each([
  ["none", ["missed"]],
  ["one", ["queued"]],
  ["all", ["queued", "queued", "queued"]],
])("the runs of a schedule with catchUp %s", (catchUp, outcomes) => {
  const SCHEDULE = "/v1/schedules/n";
  const declaration = { every: "1h", queue: "s", catchUp };
  let token: string;
  const revoke = () => call("POST", "/v1/tokens/revoke", { token });
  const declare = (changes = {}) => call("PUT", SCHEDULE, { ...declaration, ...changes });
  const pause = () => call("POST", `${SCHEDULE}/pause`);
  const resume = () => call("POST", `${SCHEDULE}/resume`);

  test.each<[string, () => Promise<unknown>, () => Promise<unknown>, string[]]>([
    ["follow it after a revocation", revoke, declare, outcomes],
    ["follow it in a restored copy", () => write(putOp(PAUSED_KEY, ascii(""))), () => write(deleteOp(oneKey(PAUSED_KEY))), outcomes],
    ["are missed if it restarts with other times", revoke, () => declare({ every: "2h" }), ["missed"]],
    ["are missed during a pause", pause, resume, ["missed"]],
    ["are missed if it is paused while they are overdue", revoke, () => pause().then(declare).then(resume), ["missed"]],
  ])("%s", async (_, stop, restart, expected) => {
    ({ token } = await issue());
    await call("PUT", SCHEDULE, declaration, token);
    const { next } = (await call("GET", SCHEDULE)) as { next?: number };
    await stop();
    expect([await runAfter(3.5 * HOUR), countMessages()]).toEqual([null, 0]);
    await restart();
    await runAfter(0);
    const runs = expected.map((outcome, n) => ({ outcome, scheduledAt: next! + n * HOUR })).toReversed();
    expect(await call("GET", SCHEDULE)).toMatchObject({ problem: null, runs });
  });
});

test("a health check that is refused is a problem until its instance is gone", async () => {
  const key = ascii("/quorate/services/web/1");
  await write(putOp(key, ascii('{"address":"a","check":{"url":"https://app.test/"}}')));
  for (let n = 0; n < 2; n++) await runAfter(HOUR);
  expect(runners.problems()).toMatchObject([{ job: "check", subject: "web/1" }]);
  await write(deleteOp(oneKey(key)));
  await runAfter(HOUR);
  expect([runners.problems(), warnings]).toEqual([[], ["a health check has a problem"]]);
});

test.each([
  ["POST", "dead/redrive", "finished"],
  ["DELETE", "dead", "failed"],
])("after %s %s, the failed run of a schedule is %s", async (method, path, outcome) => {
  const root = contextAs(services, "root");
  await call("PUT", "/v1/schedules/n", { every: "1h", queue: "s" });
  await runAfter(HOUR);
  const [message] = member.store.range(readOf(MESSAGES)).kvs;
  const deadKey = ascii(`/quorate/queues/s/x/${message!.key.split("/").at(-1)}`);
  await root.store.txn(txnOf([], [deleteOp(MESSAGES), putOp(deadKey, ascii('{"priority":5}\n'))]));
  await runAfter(HOUR);
  expect((await readSchedule(root, "n"))!.runs!.at(-1)!.outcome).toBe("failed");
  await call(method, `/v1/queues/s/${path}`);
  await runAfter(0);
  await write(deleteOp(MESSAGES));
  const { runs } = (await call("GET", "/v1/schedules/n")) as { runs: { outcome: string }[] };
  expect(runs.at(-1)!.outcome).toBe(outcome);
});
