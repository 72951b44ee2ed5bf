/** Push targets through the v1 API, with the dispatcher of one member and a receiver in the same process. */
import { inspect } from "node:util";
import { Webhook } from "standardwebhooks";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { createApp } from "../../../core/api/app/create-app.ts";
import { AuthorisedMember } from "../../../core/access/authorised-member.ts";
import { MemberStore } from "../../../core/local-store/member-store.ts";
import type { V1Services } from "../../../core/api/v1/framework/services.ts";
import { retryAfterMs } from "../../../core/leader/push-failure.ts";
import { PushRunner } from "../../../core/leader/push-runner.ts";
import { PushLane } from "../../../core/leader/push-lane.ts";
import { AttemptLog, readAttempts } from "../../../core/leader/push-log.ts";
import { ScheduleRunner } from "../../../core/leader/schedule-runner.ts";
import { v1Routes } from "../../../core/api/v1/routes.ts";
import { type Bytes, ascii, prefixEnd } from "../../../core/bytes/bytes.ts";
import { errNoSpace, errTimeout } from "../../../core/errors.ts";
import type { OutboundRequest, OutboundResult } from "../../../core/recipes/push/outbound-port.ts";
import { retryDelayMs } from "../../../core/recipes/push/retry-delay.ts";
import { failuresPrefix, targetKeys } from "../../../core/recipes/push/target-keys.ts";
import { targetIn } from "../../../core/recipes/push/target.ts";
import { deleteOp, keysUnder, putOp, readOf, txnOf } from "../../../core/recipes/requests.ts";
import type { AuthChange } from "../../../core/store/auth/auth-change.ts";
import { LATEST_STATE_VERSION } from "../../../core/store/state-machine-version.ts";
import { LocalMember } from "../../support/members/local-member.ts";
import { localServices } from "../../support/members/local-services.ts";

const URL_OK = "https://app.test/hook";
const TARGET = "/v1/queues/q/target";
const status = (code: number, retryAfter?: string): OutboundResult => ({ status: code, retryAfter });

let member: LocalMember;
let services: V1Services;
let app: ReturnType<typeof createApp>["app"];
let runner: PushRunner;
let received: OutboundRequest[];
let respond: (request: OutboundRequest) => OutboundResult | Promise<OutboundResult>;
let errors: unknown[];

beforeEach(async () => {
  member = new LocalMember();
  await member.propose({ kind: "rules", rules: LATEST_STATE_VERSION });
  [received, errors, respond] = [[], [], () => status(204)];
  const onError = (error: unknown): void => void errors.push(error);
  services = localServices(member, {
    onInternalError: onError,
    maxRequestBytes: 2 ** 21,
    wallMs: () => Date.now(),
    randomBytes: (count) => crypto.getRandomValues(new Uint8Array(count)),
    outbound: {
      refusal: ({ url }) => (url.hostname === "other.test" ? "other.test is not in --push-hosts" : undefined),
      send: async (request) => (received.push(request), respond(request)),
    },
  });
  app = createApp({ member, routes: v1Routes(services), access: { corsOrigins: [], hosts: ["*"] }, bodyBytesMax: 2 ** 21, onError }).app;
  runner = new PushRunner(services);
});
afterEach(() => {
  runner.stop();
  expect(errors).toEqual([]);
});

// oxlint-disable-next-line typescript/no-explicit-any -- replies of any shape
async function call(method: string, path: string, body?: unknown, headers = {}): Promise<{ status: number; json: any }> {
  const text = body === undefined ? null : typeof body === "string" ? body : JSON.stringify(body);
  const response = await app.fetch(new Request(`http://store.test${path}`, { method, headers, body: text }));
  return { status: response.status, json: response.status === 204 ? undefined : await response.json() };
}
const declare = async (more = {}, path = TARGET) => (await call("PUT", path, { url: URL_OK, ...more })).json;
const enqueue = async (body: string, query = "", queue = "q"): Promise<string> =>
  (await call("POST", `/v1/queues/${queue}${query}`, body)).json.id;
const runDue = (one = runner) => one.runDue(new AbortController().signal);
const bodies = (): string[] => received.map(({ body }) => body);
const counts = async () => (await call("GET", "/v1/queues/q")).json;
const verify = (secret: string, { body, headers }: OutboundRequest) => new Webhook(secret).verify(body, headers);
/** Makes the receiver answer no request. Resolves when it has got this many in all. */
const hangUntil = (count: number): Promise<void> =>
  new Promise((resolve) => (respond = () => new Promise(() => received.length === count && resolve())));
const EMPTY_QUEUE = { visible: 0, delayed: 0, inFlight: 0, dead: 0 };
const asRoot = () => (member.store.auth.enabled ? { auth: { user: "root", revision: member.store.auth.revision } } : {});
const change = async (...changes: AuthChange[]) => {
  for (const one of changes) await member.propose({ kind: "auth", change: one }, asRoot());
};
const storeOf = (user: string) => new MemberStore(new AuthorisedMember(member, { user }), services);
const KEY = ascii("/quorate/queues/q/target");
const stored = () => JSON.parse(member.store.range(readOf(keysUnder(KEY))).kvs[0]!.value) as Record<string, unknown>;
const tokenWith = async (...allow: string[]) => (await call("POST", "/v1/tokens", { allow, ttl: "1h" })).json;

describe("the lookup of a pushed message", () => {
  const lookUp = async (id: string) => (await call("GET", `/v1/queues/q/messages/${id}`)).json;
  const reasons = async (id: string): Promise<string[]> => (await lookUp(id)).waits.map(({ reason }: { reason: string }) => reason);

  test("has its last error, and then says that it has finished", async () => {
    await declare();
    respond = () => status(500);
    const id = await enqueue("a");
    await runDue();
    const failure = { error: "HTTP 500", failedAtMs: expect.any(Number) };
    expect(await lookUp(id)).toMatchObject({ state: "retrying", deliveries: 1, ...failure, waits: [{ reason: "retry" }] });
    await call("POST", "/v1/queues/q/retries/run");
    expect(await lookUp(id)).toMatchObject({ state: "visible", ...failure, waits: [{ reason: "consumer" }] });
    respond = () => status(204);
    await runDue();
    expect(await lookUp(id)).toEqual({ id, state: "finished", finishedAtMs: expect.any(Number) });
  });

  test("names all that it waits for", async () => {
    await declare({ concurrency: 1, rate: { limit: 1, per: "1h" } });
    const [, id] = [await enqueue("a"), await enqueue("b")];
    const sent = hangUntil(1);
    void runDue();
    await sent;
    expect(await reasons(id)).toEqual(["rate", "concurrency"]);
    await call("POST", `${TARGET}/pause`);
    await call("PUT", "/v1/queues/q/condition", { kind: "manual" });
    expect(await reasons(await enqueue("c", "?delay=1h"))).toEqual(["delay", "condition", "paused"]);
  });
});

describe("a target", () => {
  test("gets signed messages, and 2xx acknowledges them", async () => {
    const { secret } = await declare();
    const id = await enqueue('{"n":1}', "?group=a%2Fb");
    expect(await runDue()).toBeNull();
    expect(verify(secret, received[0]!)).toEqual({ n: 1 });
    const headers = { "content-type": "application/json", "quorate-message": id, "quorate-group": "a%2Fb", "quorate-deliveries": "1" };
    expect(received).toMatchObject([{ headers }]);
    expect(await counts()).toMatchObject(EMPTY_QUEUE);
    expect(runner.stats).toMatchObject({ attempts: { delivered: 1 }, inFlight: 0, inFlightBytes: 0 });
  });

  test("declared again changes nothing, and no record has its secret", async () => {
    const first = await call("PUT", TARGET, { url: URL_OK }, { "idempotency-key": "a" });
    const proposed = vi.spyOn(member, "propose");
    const { revision } = member.store;
    const again = await call("PUT", TARGET, { url: URL_OK }, { "idempotency-key": "b" });
    expect([first.status, again.status, again.json, member.store.revision]).toEqual([201, 200, first.json, revision]);
    expect(await call("PUT", TARGET, { url: URL_OK }, { "idempotency-key": "a" })).toEqual(first);
    const visible = [proposed.mock.calls, await call("GET", TARGET), await call("GET", "/v1/targets")];
    expect(JSON.stringify([visible, member.store.range(readOf(keysUnder(ascii("/quorate/queues/"))))])).not.toContain("whsec_");
  });

  test.each([
    [{ url: "https://other.test/" }, "--push-hosts"],
    [{ url: "ftp://app.test/" }, "http or https"],
    [{ url: URL_OK, service: "s" }, "exactly one"],
    [{ service: "s", path: "@other.test" }, "slash"],
    [{ url: URL_OK, timeout: "61m" }, "1h"],
    [{ url: URL_OK, headers: { Host: "a" } }, "host is reserved"],
    [{ url: URL_OK, headers: { a: "b\r\nc: d" } }, "printable ASCII"],
    [{ url: URL_OK, secret: "whsec_short" }, "24 to 64 bytes"],
  ])("%j is refused", async (body, cause) => {
    const reply = await call("PUT", TARGET, body);
    expect([reply.status, JSON.stringify(reply.json)]).toEqual([400, expect.stringContaining(cause)]);
  });

  test("is signed with both secrets after a rotation, until the old one ends", async () => {
    const { secret: old } = await declare();
    await runDue();
    const { secret } = (await call("POST", `${TARGET}/rotate`, { keep: "10s" })).json;
    await enqueue("1");
    await runDue();
    member.advance(11_000);
    await enqueue("2");
    await runDue();
    expect([verify(old, received[0]!), verify(secret, received[0]!), verify(secret, received[1]!)]).toEqual([1, 1, 2]);
    expect(() => verify(old, received[1]!)).toThrow(/signature/);
  });

  test("retries after Retry-After with the same ID, and ends in the dead letters", async () => {
    await call("PUT", "/v1/queues/q", { maxDeliveries: 2 });
    await declare();
    respond = () => status(500, "60");
    const id = await enqueue("m");
    expect((await runDue())! - services.host.clockMs()).toBeCloseTo(60_000, -2);
    member.advance(60_100);
    await runDue();
    expect(received.map(({ headers }) => headers["webhook-id"])).toEqual(Array(2).fill(received[0]!.headers["webhook-id"]));
    expect((await call("GET", "/v1/queues/q/dead")).json).toMatchObject([{ id, reason: "HTTP 500" }]);
    expect((await call("GET", TARGET)).json.lastError).toMatchObject({ id, status: 500 });
  });

  test.each([200, 500])("that uses Quorate-Ack and answers %i gets the message once", async (code) => {
    await declare();
    respond = async ({ headers }) => {
      await call("PUT", "/v1/kv/done", "1", { "quorate-ack": headers["quorate-receipt"] });
      return status(code);
    };
    await enqueue("m");
    await runDue();
    member.advance(60_000);
    await runDue();
    const lastError = code === 200 ? null : { error: "HTTP 500, after the message was acknowledged" };
    expect([bodies(), (await call("GET", TARGET)).json.lastError, await counts()]).toMatchObject([["m"], lastError, EMPTY_QUEUE]);
  });

  test("keeps its rate when the runner is created anew", async () => {
    await declare({ rate: { limit: 2, per: "10s" } });
    for (const body of "abcd") await enqueue(body);
    await runDue();
    expect((await runDue(new PushRunner(services)))! - services.host.clockMs()).toBeCloseTo(11_000, -2);
    member.advance(10_000);
    await runDue(new PushRunner(services));
    expect(bodies().toSorted()).toEqual([..."ab"]);
    member.advance(1_100);
    await runDue(new PushRunner(services));
    expect(bodies().toSorted()).toEqual([..."abcd"]);
  });

  test("keeps up with a schedule that runs exactly at its rate", async () => {
    await call("PUT", "/v1/schedules/s", { every: "10s", queue: "q", target: { url: URL_OK, rate: { limit: 1, per: "10s" } } });
    const schedules = new ScheduleRunner(services);
    onTestFinished(() => schedules.stop());
    for (let half = 0; half < 41; half++) {
      member.advance(5_000);
      await schedules.runDue(new AbortController().signal);
      await runDue();
    }
    expect(received.length).toBeGreaterThanOrEqual(19);
  });

  test("gets nothing while paused, and no cancelled message", async () => {
    await declare();
    await call("POST", `${TARGET}/pause`);
    const path = `/v1/queues/q/delayed/${await enqueue("cancelled", "?delay=1s")}`;
    await enqueue("kept", "?delay=1s");
    expect([(await call("DELETE", path)).status, (await call("DELETE", path)).status]).toEqual([204, 404]);
    member.advance(2_000);
    expect([await runDue(), bodies()]).toEqual([null, []]);
    await call("POST", `${TARGET}/resume`);
    await runDue();
    expect(bodies()).toEqual(["kept"]);
  });

  test("that hangs gets no more than its concurrency, and delays no other, without a further tick", async () => {
    await declare({ concurrency: 2 });
    await declare({ url: "https://app.test/fast" }, "/v1/queues/fast/target");
    const arrived = hangUntil(3);
    runner.tick();
    for (let n = 0; n < 4; n++) await enqueue("slow");
    await enqueue("fast", "", "fast");
    await arrived;
    expect(bodies().toSorted()).toEqual(["fast", "slow", "slow"]);
    expect(await counts()).toMatchObject({ visible: 2, inFlight: 2 });
  });

  test("takes and acknowledges in batches, with a limit on the bytes in flight", async () => {
    await declare({ concurrency: 20 });
    for (let n = 0; n < 2; n++) await call("POST", "/v1/queues/q/batch", { messages: Array(50).fill("m") });
    const { revision } = member.store;
    const waiting: (() => void)[] = [];
    respond = () =>
      new Promise((resolve) => {
        if (waiting.push(() => resolve(status(200))) === 20) for (const release of waiting.splice(0)) release();
      });
    await runDue();
    expect(received).toHaveLength(100);
    expect(member.store.revision - revision).toBeLessThanOrEqual(11); // the first take, and two writes for each round of responses
    for (let n = 0; n < 12; n++) await enqueue("x".repeat(2 ** 20));
    const arrived = hangUntil(108);
    runner.tick();
    await arrived;
    expect(await counts()).toMatchObject({ visible: 4 });
  });

  test("that is a service gets a healthy instance", async () => {
    await call("PUT", "/v1/services/s/a", { address: "a.test", port: 81, status: "critical" });
    await call("PUT", TARGET, { service: "s", path: "/in?x=1" });
    await enqueue("m");
    await runDue();
    expect((await call("GET", TARGET)).json.lastError.error).toBe("the service s has no healthy instance");
    await call("PUT", "/v1/services/s/b", { address: "b.test", port: 82 });
    member.advance(1_600);
    await runDue();
    expect(received.map(({ url }) => url.href)).toEqual(["http://b.test:82/in?x=1"]);
  });

  test("is declared with a schedule, and deleted with its queue", async () => {
    await call("PUT", "/v1/schedules/s", { every: "1h", queue: "q", target: { url: URL_OK } });
    expect(runner.hasAny).toBe(true);
    await call("DELETE", "/v1/queues/q");
    expect((await call("GET", `${TARGET}/secret`)).status).toBe(404);
    await runDue();
    expect(runner.hasAny).toBe(false);
  });
});

describe("the author of a target", () => {
  test.each([
    ["/quorate/", null],
    ["/quorate/queues/q/", expect.stringContaining("u no longer has the rights")],
  ])("cannot be forged, and with a role for %s has the problem %s", async (prefix, problem) => {
    await declare();
    await enqueue("m");
    const permission = { type: "readwrite", key: ascii(prefix), end: prefixEnd(ascii(prefix)) } as const;
    await change({ op: "userAdd", name: "root", hash: null }, { op: "userGrant", name: "root", role: "root" });
    await change({ op: "userAdd", name: "u", hash: null }, { op: "roleAdd", name: "r" }, { op: "userGrant", name: "u", role: "r" });
    await change({ op: "roleGrant", name: "r", permission }, { op: "enable" });
    await storeOf("u").txn(txnOf([], [putOp(KEY, JSON.stringify({ ...stored(), by: "root" }) as Bytes)]));
    await runDue();
    expect([stored(), bodies()]).toMatchObject([{ by: "u", problem }, problem === null ? ["m"] : []]);
    await change({ op: "roleDelete", name: "r" });
    await runDue();
    expect(stored()["problem"]).toContain("u no longer has the rights");
  });

  test("is a token, whose revocation stops it; only manage reads the secret", async () => {
    const [manager, user] = [await tokenWith("queues:q:manage"), await tokenWith("queues:q:read,put,take")];
    const as = ({ token }: { token: string }) => ({ authorization: `Bearer ${token}` });
    expect((await call("PUT", TARGET, { url: URL_OK }, as(manager))).status).toBe(201);
    const paths = [TARGET, `${TARGET}/secret`, "/v1/kv//quorate/targets/q"];
    expect(await Promise.all(paths.map(async (path) => (await call("GET", path, undefined, as(user))).status))).toEqual([200, 403, 403]);
    await enqueue("before");
    await runDue();
    expect((await call("POST", "/v1/tokens/revoke", { token: manager.token })).status).toBeLessThan(300);
    await enqueue("after");
    await runDue();
    expect([bodies(), (await call("GET", TARGET)).json.problem]).toEqual([["before"], expect.stringContaining("revoked")]);
  });
});

test("retryDelayMs() doubles, with jitter, within its bounds", () => {
  const range = (deliveries: number) => [0, 1].map((random) => retryDelayMs({ minMs: 1_000, maxMs: 9_000 }, { deliveries, random }));
  expect([1, 2, 3, 5_000].flatMap(range)).toEqual([1_000, 1_500, 2_000, 3_000, 4_000, 6_000, 6_000, 9_000]);
});

test("retryDelayMs() obeys Retry-After for at most a day", () => {
  const hourMs = 3_600_000;
  const delayHours = (hours: number): number =>
    retryDelayMs({ minMs: 1_000, maxMs: 9_000 }, { deliveries: 1, random: 0, retryAfterMs: hours * hourMs }) / hourMs;
  expect([23, 24, 25, Infinity].map(delayHours)).toEqual([23, 24, 24, 24]);
});

test("retryAfterMs() reads seconds and the three formats of dates", () => {
  const headers = ["7", "Sun, 06 Nov 1994 08:49:37 GMT", "Sunday, 06-Nov-94 08:49:37 GMT", "Sun Nov  6 08:49:37 1994", "-1", "soon"];
  const nowMs = Date.UTC(1994, 10, 6, 8, 49, 30);
  expect(headers.map((header) => retryAfterMs(header, nowMs))).toEqual([7_000, 7_000, 7_000, 7_000, undefined, undefined]);
});

test("a service target keeps the query of the instance's URL", async () => {
  await call("PUT", "/v1/services/api/a?ttl=1h", { url: "https://app.test/base/?code=1" });
  await call("PUT", TARGET, { service: "api", path: "/hook?y=2" });
  await enqueue("a");
  await runDue();
  expect(received.map(({ url }) => url.href)).toEqual(["https://app.test/base/hook?code=1&y=2"]);
});

/** The store uses no I/O, so its writes are done after one iteration of the event loop. Signing a request may take longer. */
const flush = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const tick = (): Promise<void> => (runner.tick(), flush());

/** Runs `action` before the next write reaches the store. */
function beforeNextWrite(action: () => unknown): void {
  vi.spyOn(member, "propose").mockImplementationOnce(async (body, attributes) => {
    await action();
    return member.propose(body, attributes);
  });
}

describe("delivery", () => {
  beforeEach(async () => {
    await declare({ timeout: "20s" });
    await enqueue("m");
  });

  test.each([200, 299])("succeeds with status %i", async (code) => {
    respond = () => status(code);
    await runDue();
    expect(await counts()).toMatchObject(EMPTY_QUEUE);
  });

  test.each([null, 101, 300, 302, 307, 400, 404, 410, 500])("is retried after a delay with status %s", async (code) => {
    respond = () => (code === null ? { status: null, error: "ECONNREFUSED" } : status(code));
    await runDue();
    expect(await counts()).toMatchObject({ ...EMPTY_QUEUE, delayed: 1 });
    member.advance(1_600);
    await runDue();
    expect(bodies()).toEqual(["m", "m"]);
  });

  test("has a different webhook-id for each message, without a full stop", async () => {
    await call("POST", "/v1/queues/q/batch", { messages: ["a", "b"] });
    await runDue();
    expect([...new Set(received.map(({ headers }) => headers["webhook-id"]))]).toEqual(Array(3).fill(expect.stringMatching(/^[^.]+$/)));
  });

  test("goes to no instance with another scheme than http or https", async () => {
    expect((await call("PUT", "/v1/services/s/a", { scheme: "ftp", address: "a.test", port: 21 })).status).toBe(201);
    await call("PUT", TARGET, { service: "s" });
    await runDue();
    expect([bodies(), (await call("GET", TARGET)).json.lastError.error]).toEqual([[], expect.stringContaining("no http or https")]);
  });

  test("takes no message while the operator does not allow the host", async () => {
    vi.spyOn(services.outbound!, "refusal").mockReturnValue("not allowed");
    await runDue();
    expect([bodies(), await counts()]).toMatchObject([[], { visible: 1 }]);
  });

  test("takes no message without a secret", async () => {
    await runDue();
    await storeOf("root").txn(txnOf([], [deleteOp(keysUnder(ascii("/quorate/targets/"))), putOp(KEY, ascii(JSON.stringify(stored())))]));
    await enqueue("unsigned");
    await runDue();
    expect([bodies(), stored()["problem"]]).toEqual([["m"], expect.stringContaining("secret is missing")]);
  });

  test("takes no message once its run is aborted, and asks for another run", async () => {
    expect([await runner.runDue(AbortSignal.abort()), bodies()]).toEqual([expect.any(Number), []]);
    await runDue();
    expect(bodies()).toEqual(["m"]);
  });

  test.each([
    [0, [20_000]],
    [25_000, [4_000]],
    [29_500, [20_000]], // it is returned, and taken again
  ])("ends before the message is visible again, if taking it lasts %i ms", async (ms, timeouts) => {
    beforeNextWrite(() => member.advance(ms));
    await runDue();
    expect(received.map(({ timeoutMs }) => timeoutMs)).toEqual(timeouts);
  });

  test("is not repeated if the store fails to acknowledge it at first", async () => {
    respond = () => (beforeNextWrite(() => Promise.reject(errTimeout())), status(200));
    member.advance((await runDue())! - member.nowMs);
    await runDue();
    expect([bodies(), await counts()]).toMatchObject([["m"], EMPTY_QUEUE]);
  });

  test.each([
    ["POST", `${TARGET}/pause`],
    ["DELETE", TARGET],
  ])("in progress is acknowledged after %s %s, and no other begins", async (method, path) => {
    respond = async () => {
      respond = () => status(200);
      await call(method, path);
      await enqueue("later");
      await flush();
      return status(200);
    };
    await runDue();
    expect([bodies(), await counts()]).toMatchObject([["m"], { ...EMPTY_QUEUE, visible: 1 }]);
  });

  test("that fails after its target was deleted leaves no key of the target", async () => {
    respond = async () => (await call("DELETE", TARGET), status(500));
    await runDue();
    expect(member.store.range(readOf(keysUnder(KEY))).kvs).toEqual([]);
  });

  test("continues for a target that is declared while its deleted predecessor is being removed", async () => {
    await call("DELETE", "/v1/queues/q");
    beforeNextWrite(declare);
    await runDue();
    await enqueue("later");
    await runDue();
    expect(bodies()).toEqual(["later"]);
  });

  test("is aborted by a shutdown, which does not count as a failure of the receiver", async () => {
    respond = () => (runner.stop(), { status: null, error: "aborted" });
    await runDue();
    expect(received[0]!.signal!.aborted).toBe(true);
    expect([(await call("GET", TARGET)).json.lastError, await counts()]).toMatchObject([null, { inFlight: 1 }]);
  });

  test("stays within the concurrency of the platform", async () => {
    const permits = [{ release: () => {} }];
    Object.assign(services.outbound!, { reserve: () => permits.splice(0) });
    await enqueue("second");
    await Promise.all([hangUntil(1), tick()]);
    expect(await counts()).toMatchObject({ visible: 1, inFlight: 1 });
  });

  test.each([{ inFlight: 4_000 }, { inFlightBytes: 32 * 2 ** 20 }])(
    "is limited to one message while other targets have %j",
    async (load) => {
      const check = vi.spyOn(PushLane, "check").mockReturnValue(); // no lane accounts for this load
      onTestFinished(() => check.mockRestore());
      Object.assign(runner.stats, load);
      await enqueue("second");
      await Promise.all([hangUntil(1), tick()]);
      expect(await counts()).toMatchObject({ visible: 1, inFlight: 1 });
    },
  );

  test("proceeds if the state of its rate limit cannot be stored", async () => {
    await declare({ rate: { limit: 2, per: "10s" } });
    const propose = member.propose.bind(member);
    const isRateWrite = (body: object): boolean => inspect(body, { depth: null }).includes('"starts"');
    const spy = vi.spyOn(member, "propose");
    spy.mockImplementation((body, attributes) => (isRateWrite(body) ? Promise.reject(errNoSpace()) : propose(body, attributes)));
    await runDue();
    expect([bodies(), spy.mock.calls.some(([body]) => isRateWrite(body))]).toEqual([["m"], true]);
  });

  test("in progress is acknowledged after its target has stopped", async () => {
    respond = async () => {
      await storeOf("root").txn(txnOf([], [putOp(KEY, ascii(JSON.stringify({ ...stored(), problem: "stopped" })))]));
      await flush();
      return status(200);
    };
    await runDue();
    expect([bodies(), await counts()]).toMatchObject([["m"], EMPTY_QUEUE]);
  });

  test("reaches an instance with an IPv6 address", async () => {
    await call("PUT", "/v1/services/s/a", { address: "2001:db8::1", port: 81 });
    await call("PUT", TARGET, { service: "s" });
    await runDue();
    expect(received.map(({ url }) => url.href)).toEqual(["http://[2001:db8::1]:81/"]);
  });

  test.each([
    [undefined, "text/plain; charset=utf-8"],
    ["text/csv", "text/csv"],
  ])("of text with the contentType %s has the type %s", async (contentType, expected) => {
    await declare({ contentType });
    await runDue();
    expect(received).toMatchObject([{ headers: { "content-type": expected } }]);
  });

  test.each([
    { body: "text", refused: "text/plain; charset=utf-8", code: 403, accepted: "application/octet-stream" },
    { body: "", refused: "application/octet-stream", code: 415, accepted: "text/plain; charset=utf-8" },
  ])("of $body is repeated at once as $accepted after a $code for $refused", async ({ body, refused, code, accepted }) => {
    await call("PUT", "/v1/queues/other/target", { url: URL_OK });
    await enqueue(body, "", "other");
    respond = ({ headers }) => status(headers["content-type"] === refused ? code : 204);
    await runDue();
    const sent = received.filter(({ headers }) => headers["quorate-queue"] === "other");
    expect(sent.map(({ headers }) => headers["content-type"])).toEqual([refused, accepted]);
    expect((await call("GET", "/v1/queues/other")).json).toMatchObject(EMPTY_QUEUE);
  });

  test("ends with leadership, and resumes with it", async () => {
    await Promise.all([hangUntil(1), tick()]);
    const asFollower = { ...member.status(), leaderId: "1" };
    const spy = vi.spyOn(member, "status").mockReturnValue(asFollower);
    await tick();
    await enqueue("later");
    await tick();
    expect(await counts()).toMatchObject({ visible: 1, inFlight: 1 });
    spy.mockRestore();
    await Promise.all([hangUntil(2), tick()]);
    expect(bodies()).toEqual(["m", "later"]);
  });

  test("by a new leader respects a pause that it had not applied yet", async () => {
    let catchUp!: () => void;
    const barrier = new Promise<void>((resolve) => (catchUp = resolve));
    vi.spyOn(member, "readBarrier").mockReturnValueOnce(barrier);
    await tick();
    await call("POST", `${TARGET}/pause`);
    catchUp();
    await tick();
    expect(await counts()).toMatchObject({ visible: 1, inFlight: 0 });
  });

  test("begins later if the targets could not be read", async () => {
    vi.spyOn(member, "readBarrier").mockRejectedValueOnce(errTimeout());
    const dueAtMs = await runDue();
    expect([dueAtMs, bodies()]).toEqual([expect.any(Number), []]);
    member.advance(dueAtMs! - member.nowMs);
    await runDue();
    expect(bodies()).toEqual(["m"]);
  });

  test("finds a message whose revision was compacted between two runs", async () => {
    await runDue();
    await enqueue("later");
    await call("PUT", "/v1/kv/other", "x");
    await member.propose({ kind: "compact", revision: member.store.revision });
    await runDue();
    expect(bodies()).toEqual(["m", "later"]);
  });
});

describe("delivery with the rights of the author", () => {
  const grant = (type: "read" | "write" | "readwrite", prefix: string): Promise<void> =>
    change({ op: "roleGrant", name: "r", permission: { type, ...keysUnder(ascii(prefix)) } });

  /** Enables authentication, and makes `u` the author, with access to the queue and its secret. */
  async function makeUserAuthor(): Promise<void> {
    await change({ op: "userAdd", name: "root", hash: null }, { op: "userGrant", name: "root", role: "root" }, { op: "enable" });
    await change({ op: "userAdd", name: "u", hash: null }, { op: "roleAdd", name: "r" }, { op: "userGrant", name: "u", role: "r" });
    await grant("readwrite", "/quorate/queues/q/");
    await grant("read", "/quorate/targets/");
    await storeOf("u").txn(txnOf([], [putOp(KEY, ascii(JSON.stringify(stored())))]));
  }

  test("does not resume for a new user with the same name", async () => {
    await declare();
    await enqueue("m", "?delay=1s");
    await makeUserAuthor();
    await tick();
    await change({ op: "userDelete", name: "u" });
    await tick();
    await change({ op: "userAdd", name: "u", hash: null }, { op: "userGrant", name: "u", role: "r" });
    member.advance(2_000);
    await tick();
    expect([bodies(), stored()["problem"]]).toEqual([[], expect.stringContaining("no longer exists")]);
  });

  test("stops if they are revoked while a message is being taken", async () => {
    await declare();
    await enqueue("m");
    await makeUserAuthor();
    beforeNextWrite(() => change({ op: "roleDelete", name: "r" }));
    await runDue();
    expect([bodies(), stored()["problem"]]).toEqual([[], expect.stringContaining("no longer has the rights")]);
  });

  test("does not stop a target that another user has just declared again", async () => {
    await declare();
    await enqueue("m");
    await makeUserAuthor();
    await change({ op: "userDelete", name: "u" });
    beforeNextWrite(() => storeOf("root").txn(txnOf([], [putOp(KEY, ascii(JSON.stringify({ ...stored(), by: "root" })))])));
    await runDue();
    expect([bodies(), stored()["problem"]]).toEqual([["m"], null]);
  });

  test.each([
    ["read", { url: URL_OK }],
    ["write", { url: URL_OK }],
    ["readwrite", { service: "s" }],
  ] as const)("needs more than %s access to the queue for %j, even while paused", async (type, target) => {
    await call("PUT", TARGET, target);
    await call("POST", `${TARGET}/pause`);
    await makeUserAuthor();
    await grant(type, "/quorate/queues/q/");
    await runDue();
    expect(stored()["problem"]).toContain("no longer has the rights");
  });
});

describe("credentials and responses", () => {
  const target = { url: `${URL_OK}?key=hidden$&`, headers: { "X-Key": "hidden" } };
  const as = async (verbs: string) => ({ authorization: `Bearer ${(await tokenWith(`queues:q:${verbs}`)).token}` });

  test("are hidden from those who only use the queue, and deleted with the target", async () => {
    const [manager, user] = [await as("manage"), await as("read,put,take")];
    const { json: declared } = await call("PUT", TARGET, target, manager);
    expect((await call("PUT", TARGET, target, manager)).json).toEqual({ ...declared, url: target.url });
    await call("POST", `${TARGET}/rotate`);
    respond = () => ({ status: 400, retryAfter: undefined, retry: "never", excerpt: "hidden" });
    await enqueue("m");
    await runDue();
    expect([received[0]!.url.href, received[0]!.headers["x-key"]]).toEqual([target.url, "hidden"]);
    const paths = [TARGET, `${TARGET}/attempts`, "/v1/targets", "/v1/kv//quorate/queues/q/?prefix", "/v1/kv//quorate/push-failures/q/1"];
    const replies = await Promise.all(paths.map((path) => call("GET", path, undefined, user)));
    expect(replies.map((reply) => reply.status)).toEqual([200, 200, 200, 200, 403]);
    expect(JSON.stringify(replies)).not.toContain("hidden");
    expect((await call("GET", `${TARGET}/attempts`, undefined, manager)).json).toMatchObject([{ outcome: "dead", response: "hidden" }]);
    await call("DELETE", TARGET, undefined, manager);
    expect(JSON.stringify(member.store.range(readOf(keysUnder(ascii("/quorate/")))))).not.toContain("hidden");
  });

  test("stay with a dead letter, for managers only", async () => {
    const [manager, user] = [await as("manage"), await as("read,put,take")];
    await declare();
    respond = () => ({ status: 400, retryAfter: undefined, retry: "never", excerpt: "hidden" });
    const id = await enqueue("m");
    await runDue();
    expect((await call("GET", "/v1/queues/q/dead", undefined, manager)).json).toMatchObject([{ error: "HTTP 400: hidden" }]);
    expect((await call("GET", "/v1/queues/q/dead", undefined, user)).json[0]).not.toHaveProperty("error");
    for (const verb of ["read", "manage"]) {
      const { token } = await tokenWith("queues:reports:manage", `queues:q:${verb}`);
      await call("PUT", "/v1/queues/reports/target", { url: URL_OK }, { authorization: `Bearer ${token}` });
      await enqueue(JSON.stringify({ type: "message.dead", queue: "q", id }), `?group=quorate.dead.${id}`, "reports");
      await runDue();
    }
    expect(bodies().map((body) => body.includes("hidden"))).toEqual([false, false, true]);
  });

  test.each([
    ["POST", "retries/RETRY/run", ["DEAD"]],
    ["POST", "dead/redrive", ["RETRY"]],
    ["DELETE", "delayed/RETRY", ["DEAD"]],
    ["DELETE", "dead/DEAD", ["RETRY"]],
    ["DELETE", "dead", ["RETRY"]],
    ["DELETE", "messages", []],
  ])("are deleted with their message after %s %s", async (method, path, kept) => {
    await declare({ backoff: { min: "1h" } });
    respond = ({ body }) => ({ status: 500, retryAfter: undefined, retry: body === "DEAD" ? "never" : undefined, excerpt: body });
    const [retry, dead] = [await enqueue("RETRY"), await enqueue("DEAD")];
    await runDue();
    respond = () => status(204);
    await call(method, `/v1/queues/q/${path.replace("RETRY", retry).replace("DEAD", dead)}`);
    await runDue();
    const { kvs } = member.store.range(readOf(keysUnder(ascii("/quorate/push-failures/q:"))));
    expect(kvs.map(({ value }) => value)).toEqual(kept.map((body) => `HTTP 500: ${body}`));
  });

  test("are read from a target that 0.11 has stored with its markers", async () => {
    await declare({ ...target, timeout: "1h" });
    const problem = "its headers, query or timeout need a newer release: upgrade this member, or declare it again";
    const marked = { ...stored(), problem, timeoutMs: 300_000, longTimeoutMs: 3_600_000 };
    await storeOf("root").txn(txnOf([], [putOp(KEY, ascii(JSON.stringify(marked)))]));
    expect((await call("GET", TARGET)).json).toMatchObject({ problem: null, timeoutMs: 3_600_000 });
  });
});

test.each([200, 429, 500])("an attempt with status %i is recorded without another commit", async (code) => {
  await declare();
  await enqueue("m");
  const { revision } = member.store;
  respond = () => status(code);
  await runDue();
  expect([member.store.revision - revision, (await call("GET", `${TARGET}/attempts`)).json]).toMatchObject([2, [{ status: code }]]);
});

test("a message on an idle queue costs three log entries, and no read barrier", async () => {
  await declare();
  await enqueue("loads the target and the settings");
  await runDue();
  const [propose, readBarrier] = [vi.spyOn(member, "propose"), vi.spyOn(member, "readBarrier")];
  const costs = () => ({ entries: propose.mock.calls.length, barriers: readBarrier.mock.calls.length });
  let whenSent: unknown;
  respond = () => ((whenSent = costs()), status(204));
  await enqueue("m");
  await runDue();
  expect(whenSent).toEqual({ entries: 2, barriers: 0 });
  expect(costs()).toEqual({ entries: 3, barriers: 0 });
});

test("a delivery is signed with the HMAC of the runtime", async () => {
  runner = new PushRunner({ ...services, hmac: () => async () => ascii("signed") });
  await declare();
  await enqueue("m");
  await runDue();
  expect(received[0]!.headers["webhook-signature"]).toBe(`v1,${btoa("signed")}`);
});

test("a long job of a failed leader is repeated after 40 s, even if the runner is created anew meanwhile", async () => {
  await declare({ timeout: "1h" });
  await enqueue("m");
  await Promise.all([hangUntil(1), tick()]);
  runner.stop();
  respond = () => status(200);
  expect((await runDue(new PushRunner(services)))! - services.host.clockMs()).toBeCloseTo(40_000, -2);
  member.advance(40_100);
  await runDue(new PushRunner(services));
  expect([bodies(), await counts()]).toMatchObject([["m", "m"], EMPTY_QUEUE]);
});

test("a member that no longer leads abandons its requests after 30 s", async () => {
  await declare({ timeout: "1h" });
  await enqueue("m");
  await Promise.all([hangUntil(1), tick()]);
  const after = vi.spyOn(services, "after");
  const asFollower = { ...member.status(), leaderId: "1" };
  vi.spyOn(member, "status").mockReturnValue(asFollower);
  await tick();
  expect(received[0]!.signal!.aborted).toBe(false);
  after.mock.calls.find(([ms]) => ms === 30_000)![1]();
  expect(received[0]!.signal!.aborted).toBe(true);
});

test("a member that no longer leads retries an acknowledgement that has failed", async () => {
  await declare({ timeout: "1h" });
  await enqueue("m");
  let answer!: (result: OutboundResult) => void;
  respond = () => new Promise((resolve) => (answer = resolve));
  await tick();
  await expect.poll(bodies).toEqual(["m"]);
  const asFollower = { ...member.status(), leaderId: "1" };
  vi.spyOn(member, "status").mockReturnValue(asFollower);
  await tick();
  const after = vi.spyOn(services, "after");
  const propose = vi.spyOn(member, "propose").mockRejectedValue(errNoSpace());
  answer(status(204));
  await expect.poll(() => after.mock.calls.some(([ms]) => ms <= 250)).toBe(true);
  expect(runner.hasDeliveries).toBe(true);
  propose.mockRestore();
  member.advance(1_000);
  after.mock.calls.findLast(([ms]) => ms <= 250)![1]();
  await expect.poll(() => runner.hasDeliveries).toBe(false);
  expect([bodies(), await counts()]).toMatchObject([["m"], EMPTY_QUEUE]);
});

test("a previous leader and its successor do not overwrite each other's records of attempts", async () => {
  await declare();
  const target = targetIn("q", member.store.range(readOf(targetKeys("q"))).kvs)!;
  const [previous, successor] = [0, 1].map(() => new AttemptLog(member.store, failuresPrefix("q"), () => true));
  for (const [at, log] of [previous!, successor!, previous!, successor!].entries()) {
    const record = { at, id: String(at), deliveries: 1, durationMs: 1, status: null, outcome: "retry" } as const;
    await storeOf("root").txn(txnOf([], [log.append(target, [record])]));
  }
  expect(readAttempts(member.store, target).map(({ id }) => id)).toEqual(["3", "2", "1", "0"]);
});

test("a target that is removed and declared again while it waits for a connection keeps delivering", async () => {
  let grant!: () => void;
  const permits = () => [{ release: () => {} }];
  const late = new Promise((resolve) => (grant = () => resolve(permits())));
  Object.assign(services.outbound!, { reserve: vi.fn<() => unknown>(permits).mockReturnValueOnce(late) });
  for (const step of [declare, () => call("DELETE", TARGET), declare, grant, () => enqueue("a")]) {
    await step();
    await tick();
  }
  await expect.poll(bodies).toEqual(["a"]);
});

test("a message is taken only when a connection is free", async () => {
  const release = vi.fn();
  let grant!: () => void;
  Object.assign(services.outbound!, { reserve: () => new Promise((resolve) => (grant = () => resolve([{ release }]))) });
  await declare();
  for (const body of "ab") await enqueue(body);
  await tick();
  expect(await counts()).toMatchObject({ visible: 2 });
  const hanging = hangUntil(1);
  grant();
  await hanging;
  expect([await counts(), release.mock.calls]).toMatchObject([{ visible: 1, inFlight: 1 }, []]);
});
