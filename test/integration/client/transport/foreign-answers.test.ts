/** A proxy or another server may respond instead of the store, even with status 200 and JSON. No call accepts such a response. */
import { Hono } from "hono";
import { bearerAuth } from "hono/bearer-auth";
import { describe, expect, test, vi } from "vitest";
import {
  type Client,
  Limiter,
  acknowledge,
  acknowledgeConfig,
  acquireLock,
  acquirePermits,
  acquireRead,
  acquireWrite,
  addToCounter,
  breakLock,
  campaign,
  checkFence,
  closeBarrier,
  connect,
  downgradeRw,
  deleteLimit,
  deleteQueue,
  deleteSemaphore,
  deleteTopic,
  directTask,
  enqueue,
  enterRendezvous,
  leaveRendezvous,
  limitState,
  pickInstance,
  pickNode,
  publish,
  purgeDead,
  putSchedule,
  queueForElection,
  queueForLock,
  queueForPermits,
  queueForRendezvous,
  queueForRw,
  queueState,
  readGate,
  redriveDead,
  registerService,
  rejectMessage,
  releaseCandidature,
  releaseLock,
  releasePermits,
  releaseRw,
  removeGate,
  resumeCampaign,
  resumeHold,
  resumeLock,
  resumePermits,
  resumeRw,
  resumeWrite,
  rollBackConfig,
  runSchedule,
  setCounter,
  setGate,
  takeFromLimit,
  transferElection,
  tryLock,
  tryPermits,
  waitAtBarrier,
} from "../../../../client/tiny.ts";
import { extendMessage, takeMessages } from "../../../../client/queues/queue-operations.ts";
import { publishConfig } from "../../../../client/config/config-operations.ts";
import { etcdWire } from "../../../../client/etcd.ts";
import type * as recipes from "../../../../client/operations/recipes-here.ts";
import { EMPTY, ascii } from "../../../../core/bytes/bytes.ts";
import type { Store } from "../../../../core/recipes/client-port.ts";
import { oneKey, readOf, txnOf } from "../../../../core/recipes/requests.ts";

const FOREIGN = ["{}", "[]", "null", '"ok"', "1", '{"status":"ok"}', '{"message":"Sign in"}', '{"lease":', "<h1>Sign in</h1>", ""];

const HOLD = { key: "/quorate/rw/a/q/1w", created: 1, fence: "1", beside: [], lease: "7", ttlSeconds: 15 };

type Call = (q: Client) => Promise<unknown>;

/**
 * All operations, except `unregister`, which cannot fail because the registry entry expires, and `waitForMessages`, which sends no request.
 */
const OPERATIONS: Readonly<Record<Exclude<keyof typeof recipes, "unregister" | "waitForMessages">, Call>> = {
  acquireLock: (q) => acquireLock(q, "a"),
  tryLock: (q) => tryLock(q, "a"),
  queueForLock: (q) => queueForLock(q, "a"),
  resumeLock: (q) => resumeLock(q, "a", "7"),
  releaseLock: (q) => releaseLock(q, "a", "7"),
  acquireRead: (q) => acquireRead(q, "a"),
  acquireWrite: (q) => acquireWrite(q, "a"),
  queueForRw: (q) => queueForRw(q, "a", "read"),
  resumeRw: (q) => resumeRw(q, "a", "7"),
  releaseRw: (q) => releaseRw(q, "a", "7"),
  downgradeRw: (q) => downgradeRw(q, "a", "7"),
  toReader: async (q) => (await resumeWrite(q, HOLD)).downgrade(),
  acquirePermits: (q) => acquirePermits(q, "a"),
  tryPermits: (q) => tryPermits(q, "a"),
  queueForPermits: (q) => queueForPermits(q, "a"),
  resumePermits: (q) => resumePermits(q, "a", "7"),
  releasePermits: (q) => releasePermits(q, "a", "7"),
  campaign: (q) => campaign(q, "a", EMPTY),
  queueForElection: (q) => queueForElection(q, "a", EMPTY),
  resumeCampaign: (q) => resumeCampaign(q, "a", "7"),
  releaseCandidature: (q) => releaseCandidature(q, "a", "7"),
  transferElection: (q) => transferElection(q, "a", "7"),
  waitAtBarrier: (q) => waitAtBarrier(q, "a"),
  enterRendezvous: (q) => enterRendezvous(q, "a", 2),
  queueForRendezvous: (q) => queueForRendezvous(q, "a", 2),
  leaveRendezvous: (q) => leaveRendezvous(q, "a", { generation: 1, lease: "7" }),
  setCounter: (q) => setCounter(q, "a", 1n),
  directTask: (q) => directTask(q, "a", EMPTY),
  deleteQueue: (q) => deleteQueue(q, "a"),
  deleteSemaphore: (q) => deleteSemaphore(q, "a"),
  deleteTopic: (q) => deleteTopic(q, "a"),
  register: (q) => registerService(q, "a", "1", { address: "10.0.0.1" }),
  checkFence: (q) => checkFence(q, "a", 1n),
  publishConfig: (q) => publishConfig(q, "a", [{ key: "b", value: ascii("1") }]),
  rollBackConfig: (q) => rollBackConfig(q, "a", 1),
  acknowledgeConfig: (q) => acknowledgeConfig(q, "a", "me", 1),
  pickNode: (q) => pickNode(q, "a"),
  pickInstance: (q) => pickInstance(q, "a"),
  publish: (q) => publish(q, "a", EMPTY),
  enqueue: (q) => enqueue(q, "a", [EMPTY]),
  takeMessages: (q) => takeMessages(q, "a"),
  acknowledge: (q) => acknowledge(q, "a", "r"),
  extendMessage: (q) => extendMessage(q, "a", "r", 1_000),
  rejectMessage: (q) => rejectMessage(q, "a", "r"),
  queueState: (q) => queueState(q, "a"),
  redriveDead: (q) => redriveDead(q, "a"),
  purgeDead: (q) => purgeDead(q, "a"),
  setGate: (q) => setGate(q, "a", { kind: "manual", open: true, mode: "latch" }),
  readGate: (q) => readGate(q, "a"),
  removeGate: (q) => removeGate(q, "a"),
  runSchedule: (q) => runSchedule(q, "a"),
};

const OTHER_REQUESTS: Readonly<Record<string, Call>> = {
  addToCounter: (q) => addToCounter(q, "a", 1n),
  takeFromLimit: (q) => takeFromLimit(q, "a", "me"),
  limitState: (q) => limitState(q, "a", "me"),
  resetLimit: (q) => new Limiter(q, "a").reset("me"),
  deleteLimit: (q) => deleteLimit(q, "a"),
  resumeHold: (q) => resumeHold(q, HOLD),
  breakLock: (q) => breakLock(q, "a"),
  closeBarrier: (q) => closeBarrier(q, "a", { ttl: "5s" }),
  putSchedule: (q) => putSchedule(q, "a", { everyMs: 1_000, queue: "a", body: "", catchUp: "none" }),
  "a message redriven by its ID": (q) => redriveDead(q, "a", { id: "1" }),
  "a key with a TTL": (q) => q.kv.put("a", "1", { ttl: "5s" }),
  "two keys at once": (q) => Promise.all([q.kv.get("a"), q.kv.get("b")]),
};

const STORE: Readonly<
  Record<
    Exclude<
      keyof Store,
      "opsMax" | "hasFixedToken" | "isMember" | "minLeaseTtlSeconds" | "watch" | "revokeWith" | "leaseKeys" | "isReplica" | "localLeaseKeys"
    >,
    Call
  >
> = {
  range: ({ store }) => store.range(readOf(oneKey(ascii("a")))),
  txn: ({ store }) => store.txn(txnOf([], [])),
  grant: ({ store }) => store.grant("7", 5),
  keepAlive: ({ store }) => store.keepAlive("7"),
  remaining: ({ store }) => store.remaining("7"),
  revoke: ({ store }) => store.revoke("7"),
};

/** The store's real responses, for the setup before the call. */
const FIRST_ANSWERS: Readonly<Record<string, string>> = { toReader: '{"lease":"7","ttl":15}' };

async function expectLost(
  call: Call,
  answer: string,
  options: Partial<Parameters<typeof connect>[0] & object>,
  first?: string,
): Promise<void> {
  let isFirst = first !== undefined;
  const send = async (): Promise<Response> => {
    const body = isFirst ? first! : answer;
    isFirst = false;
    return new Response(body);
  };
  const q = connect({ url: "http://store.test", retry: { attempts: 1 }, fetch: send, caller: "app", ...options });
  await expect(call(q), answer).rejects.toMatchObject({ reason: "connectionLost" });
}

describe("responses that do not come from the store", () => {
  test.each(Object.entries({ ...OPERATIONS, ...OTHER_REQUESTS, ...STORE }))("%s", async (name, call) => {
    for (const answer of FOREIGN) await expectLost(call, answer, {}, FIRST_ANSWERS[name]);
  });

  test.each(Object.entries(STORE))("%s, over etcd's wire", async (_, call) => {
    for (const answer of FOREIGN) await expectLost(call, answer, { wire: etcdWire() });
  });

  test.each([
    ["v1", undefined],
    ["etcd's wire", etcdWire()],
  ])("a foreign JSON error is not mistaken for a store error: %s", async (_, wire) => {
    for (const body of ['{"message":"no healthy upstream"}', '{"code":"ServiceUnavailable","message":"later"}', '{"code":"x"}']) {
      const send = async (): Promise<Response> => new Response(body, { status: 404 });
      const { kv } = connect({ url: "http://store.test", retry: { attempts: 1 }, fetch: send, wire });
      await expect(kv.get("a"), body).rejects.toMatchObject({ reason: "connectionLost" });
    }
  });

  test("a watch resumes when the store is back", async () => {
    const change = {
      events: [{ type: "put", key: "a", kv: { key: "a", value: "1", createRevision: 2, modRevision: 2, version: 1 }, revision: 2 }],
    };
    const answers = [...FOREIGN, '{"code":"ServiceUnavailable"}', `data: ${JSON.stringify({ ...change, revision: 2 })}`];
    const platform = {
      monotonicMs: () => performance.now(),
      wallMs: () => Date.now(),
      sleep: (ms: number, signal?: AbortSignal) =>
        // Only the pauses between two connections are short.
        ms < 2_000
          ? Promise.resolve()
          : new Promise<void>((_, reject) => signal?.addEventListener("abort", () => reject(new Error("over")))),
      randomBytes: (count: number) => new Uint8Array(count),
    };
    const send = async (): Promise<Response> => new Response(`${answers.shift()}\n`);
    for await (const step of connect({ url: "http://store.test", fetch: send, platform }).kv.watch({ after: 1 })) {
      expect(step).toMatchObject({ revision: 2, changes: [{ key: "a", entry: { value: "1" } }] });
      break;
    }
    expect(answers).toEqual([]);
  });
});

describe("authentication in front of the store", () => {
  const app = new Hono().use(bearerAuth({ token: "right" })).all("*", (c) => c.text("Forbidden", 403));

  test.each([
    ["wrong", "invalidAuthToken", 1],
    ["mal formed", "invalidAuthToken", 1],
    [() => "renewed", "invalidAuthToken", 2],
    ["“quoted”", "badField", 0],
    ["right", "permissionDenied", 1],
  ])("the token %s fails with %s, and is not an outage", async (token, reason, requests) => {
    const fetch = vi.fn(async (url: string, init: RequestInit) => app.request(url, init));
    const q = connect({ url: "http://store.test", fetch, token });
    await expect(new Limiter(q, "a", { onError: "allow", timeout: "1m" }).take("me")).rejects.toMatchObject({ reason });
    expect(fetch).toHaveBeenCalledTimes(requests);
    await expect(q.kv.watch({ after: 1 })[Symbol.asyncIterator]().next()).rejects.toMatchObject({ reason });
  });
});
