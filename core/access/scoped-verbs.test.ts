/**
 * Tests each verb of a token or a role against the recipes.
 * test/system/v1/tokens.test.ts does the same over HTTP.
 */
import { beforeEach, describe, expect, test } from "vitest";
import { LocalMember } from "../../test/support/members/local-member.ts";
import { EMPTY, ascii } from "../bytes/bytes.ts";
import { closeBarrier, openBarrier } from "../recipes/locks/barrier.ts";
import type { RecipeContext } from "../recipes/client-port.ts";
import { publishConfig, setConfigSchema } from "../recipes/config/config.ts";
import { counterKey, deleteCounter, setCounter } from "../recipes/counters/counter.ts";
import { campaign } from "../recipes/locks/election.ts";
import { checkFence } from "../recipes/locks/fence.ts";
import * as recipes from "../../client/operations/recipes-here.ts";
import { Membership } from "../../client/registry/membership.ts";
import { resetLimit, setLimit, subjectKey } from "../recipes/counters/limit.ts";
import { acquireLock } from "../recipes/locks/lock.ts";
import { PoolMember } from "../../client/registry/pool-member.ts";
import { acknowledge, extendMessage, rejectMessage } from "../recipes/queues/queue-flight.ts";
import { removeGate, setGate } from "../recipes/queues/queue-gate.ts";
import { setQueue } from "../recipes/queues/queue-settings.ts";
import { purgeDead, queueState, redriveDead } from "../recipes/queues/queue-state.ts";
import { takeMessages } from "../recipes/queues/queue-take.ts";
import { enqueue } from "../recipes/queues/queue.ts";
import { enterRendezvous } from "../../client/locks/rendezvous.ts";
import { appendOp, deleteOp, keysUnder, modifiedAt, oneKey, putOp, readOf, txnOf } from "../recipes/requests.ts";
import { acknowledgeConfig } from "../recipes/config/rollout.ts";
import { acquireWrite } from "../recipes/locks/rwlock.ts";
import { deleteSchedule, putSchedule } from "../recipes/queues/schedule.ts";
import { acquirePermits, setSemaphoreLimit } from "../recipes/locks/semaphore.ts";
import { Session } from "../recipes/session/session.ts";
import { deleteTask, directTask, forgetWorker, reportProgress } from "../recipes/queues/task.ts";
import { deleteCursor, moveCursor, publish, setRetention } from "../recipes/queues/topic.ts";
import type { AuthChange } from "../store/auth/auth-change.ts";
import type { AuthStore } from "../store/auth/auth-store.ts";
import type { CounterCommand } from "../store/command.ts";
import { permissionOfEntry } from "../tokens/role-entries.ts";
import { overlay } from "../overlay.ts";
import type { Member } from "../replica/member.ts";
import { Scope } from "../tokens/scope.ts";
import { MemberStore } from "../local-store/member-store.ts";
import { AuthorisedMember } from "./authorised-member.ts";
import { instantScheduler } from "../../testing/instant-scheduler.ts";

let member: LocalMember;
let grantedTo: (typeof HOLDERS)[number];
beforeEach(() => void ([member, grantedTo] = [new LocalMember(), "token"]));

const HOLDERS = ["token", "role"] as const;

/** Turns on authentication, and gives a new user a role with this entry. */
function userWith(allow: string | undefined): string {
  const name = allow ?? "root";
  const changes: AuthChange[] = [
    { op: "userAdd", name: "root", hash: null },
    { op: "userGrant", name: "root", role: "root" },
    { op: "enable" },
    { op: "userAdd", name, hash: null },
    { op: "roleAdd", name },
    { op: "roleGrant", name, permission: permissionOfEntry(name) },
    { op: "userGrant", name, role: name },
  ];
  const { auth } = member.store;
  for (const change of changes) {
    const exists = (change.op === "userAdd" && auth.user(change.name)) || (change.op === "roleAdd" && auth.role(change.name));
    if (!exists) (auth as AuthStore).apply(change);
  }
  return name;
}

/**
 * The store of a request. @param allow entry of its token or role; undefined: it may do everything
 * @param isFromRecipe false for a transaction that the caller has written
 */
function clientOf(allow?: string, isFromRecipe = true): RecipeContext {
  const scope = allow === undefined ? undefined : new Scope({ restrictions: [{ allow: [allow] }] });
  const caller = grantedTo === "role" ? { user: userWith(allow) } : { user: "", ...(scope && { scope }) };
  const authorised = new AuthorisedMember(member, caller);
  const store = new MemberStore(authorised, {
    scheduler: instantScheduler(),
    maxTxnOps: 128,
    minLeaseTtlSeconds: 2,
    txnAttributes: { isFromRecipe },
  });
  const host = {
    monotonicMs: () => member.nowMs,
    clockMs: () => member.nowMs,
    sleep: (_: number, signal?: AbortSignal) =>
      new Promise<void>((_resolve, reject) => signal?.addEventListener("abort", () => reject(signal.reason as Error))),
    randomBytes: (count: number) => crypto.getRandomValues(new Uint8Array(count)),
    background: () => {},
  };
  const propose = (command: CounterCommand) => authorised.propose(command, { isFromRecipe });
  return { store: Object.assign(store, { recipes, propose }), host };
}

const proposeAs = ({ store }: RecipeContext, command: CounterCommand): Promise<unknown> =>
  (store as unknown as Pick<Member, "propose">).propose(command);
const addTo = (context: RecipeContext, key: string): Promise<unknown> =>
  proposeAs(context, { kind: "add", key: ascii(key), amount: "5", min: null, max: null });
const takeTwo: Action = (context) =>
  proposeAs(context, { kind: "take", key: subjectKey("x", "ann"), n: 2, reserve: 2, rate: null, mayOverride: false });

type Action = (context: RecipeContext) => Promise<unknown>;

const body = ascii("x");
const once = { idempotencyKey: "k" };
const take: Action = (context) => takeMessages(context, "x", { max: 10 });
const takeOne = async (context: RecipeContext): Promise<string> => (await takeMessages(context, "x")).messages[0]!.receipt!;
const bury: Action = async (context) => rejectMessage(context, "x", await takeOne(context), { dead: true });
const fill: Action = async (context) => {
  await enqueue(context, "x", [body, body, body, body], { group: "g", itemName: "n" });
  await enqueue(context, "x", [body, body, body]);
};

/** Typical uses of each verb. `before` runs with full permissions. */
const USES: readonly (readonly [entry: string, action: Action, before?: Action])[] = [
  ["locks:x:acquire", async (context) => (await acquireLock(context, "x")).release()],
  ["rwlocks:x:acquire", async (context) => (await (await acquireWrite(context, "x")).downgrade()).release()],
  ["semaphores:x:acquire", async (context) => (await acquirePermits(context, "x", { limit: 2, permits: 2 })).release()],
  [
    "elections:x:campaign",
    async (context) => {
      const leadership = await campaign(context, "x", body);
      await leadership.proclaim(ascii("y"));
      await leadership.resign();
    },
  ],
  ["barriers:x:close", async (context) => (await closeBarrier(context, "x", { ttl: "10s" })).session!.end()],
  ["barriers:x:open", (context) => openBarrier(context, "x"), (context) => closeBarrier(context, "x")],
  ["rendezvous:x:enter", async (context) => (await enterRendezvous(context, "x", 1)).leave()],
  ["queues:x:put", (context) => enqueue(context, "x", [body], { group: "g", itemName: "n", delayMs: 5, ...once })],
  ["queues:x:put", (context) => enqueue(context, "x", [body]), (context) => setQueue(context, "x", { maxLength: 3 })],
  [
    "queues:x:put",
    async (context) => {
      await enqueue(context, "x", [body]);
      const { kvs } = await context.store.range(readOf(oneKey(ascii("/quorate/queues/x/condition"))));
      expect(JSON.parse(kvs[0]!.value)).toMatchObject({ open: true });
    },
    (context) => setGate(context, "x", { kind: "size", size: 1, open: false, mode: "cycle" }),
  ],
  [
    "queues:x:take",
    async (context) => {
      const receipt = await extendMessage(context, "x", await takeOne(context), 60_000);
      await acknowledge(context, "x", receipt);
      await rejectMessage(context, "x", await takeOne(context));
      await bury(context);
      expect((await takeMessages(context, "x", { pop: true })).messages).toHaveLength(1);
    },
    fill,
  ],
  [
    "queues:x:take",
    async (context) => acknowledge(context, "x", await takeOne(context)),
    async (context) => {
      await setGate(context, "x", { kind: "size", size: 1, open: false, mode: "cycle" });
      await fill(context);
    },
  ],
  ["topics:x:publish", (context) => publish(context, "x", body, once)],
  [
    "topics:x:publish",
    async (context) => {
      for (let n = 0; n < 5; n++) await publish(context, "x", body);
    },
    (context) => setRetention(context, "x", { maxAgeMs: 60_000, maxCount: 2 }),
  ],
  [
    "topics:x:consume",
    async (context) => {
      const cursor = await moveCursor(context, "x", "me", 1, { modRevision: 0 });
      await moveCursor(context, "x", "me", 2, cursor);
      await deleteCursor(context, "x", "me");
    },
  ],
  [
    "config:x:publish",
    async (context) => {
      await publishConfig(context, "x", [{ key: "a", value: body }]);
      await publishConfig(context, "x", [{ key: "a", value: null }], once);
    },
  ],
  ["config:x:acknowledge", (context) => acknowledgeConfig(context, "x", "me", 1)],
  ["tasks:x:direct", (context) => directTask(context, "x", body)],
  [
    "tasks:x:report",
    async (context) => {
      const { id } = await Session.open(context);
      for (const state of ["running", "done"] as const) await reportProgress(context, "x", "me", { state }, id);
      await forgetWorker(context, "x", "me");
    },
  ],
  ["counters:x:add", (context) => addTo(context, counterKey("x"))],
  ["counters:x:add", (context) => addTo(context, `${counterKey("x")}/3`)],
  ["limits:x:take", takeTwo, (context) => setLimit(context, "x", { limit: 9, per: "1m" })],
  ["fences:x:advance", async (context) => [await checkFence(context, "x", 1n), await checkFence(context, "x", 2n)]],
  ["groups:x:join", async (context) => (await Membership.join(context, "x", {})).leave()],
  ["pools:x:report", async (context) => (await PoolMember.join(context, "x", "n1", {})).leave()],
  [
    "schedules:x:manage",
    async (context) => {
      await putSchedule(context, "x", { everyMs: 1_000, queue: "q", body: "", catchUp: "none" });
      await deleteSchedule(context, "x");
    },
  ],
];

describe.each(HOLDERS)("in a %s, a verb allows what its name says", (holder) => {
  beforeEach(() => void (grantedTo = holder));
  test.each(USES.map((use) => [use[0], use] as const))("%s", async (entry, [, action, before]) => {
    await before?.(clientOf());
    const [kind, , verb] = entry.split(":");
    if (verb !== "manage") await expect(action(clientOf(`${kind}:x:read`))).rejects.toMatchObject({ reason: "permissionDenied" });
    await expect(action(clientOf(`${kind}:y:${verb}`))).rejects.toMatchObject({ reason: "permissionDenied" });
    await action(clientOf(entry));
    await before?.(clientOf());
    await action(clientOf(`${kind}:*:${verb}`));
  });
});

const write =
  (...operations: ReturnType<typeof putOp>[]): Action =>
  (context) =>
    context.store.txn(txnOf([], operations));

/** Operations that a verb does not cover, and the verb that does. */
const BEYOND: readonly (readonly [entry: string, what: string, action: Action, instead: string])[] = [
  ["queues:x:put", "take", take, "take"],
  ["queues:x:put", "delete messages by their keys", write(deleteOp(keysUnder(ascii("/quorate/queues/x/i/")))), "take"],
  ["queues:x:put", "set limits", (context) => setQueue(context, "x", { maxLength: 1 }), "manage"],
  ["queues:x:take", "put", (context) => enqueue(context, "x", [body]), "put"],
  ["queues:x:take", "set limits", (context) => setQueue(context, "x", { maxDeliveries: 1 }), "manage"],
  ["queues:x:take", "remove the condition", (context) => removeGate(context, "x"), "manage"],
  ["queues:x:take", "delete dead messages", (context) => purgeDead(context, "x"), "manage"],
  ["queues:x:take", "deliver dead messages again", (context) => redriveDead(context, "x"), "manage"],
  ["limits:x:take", "set the rule", (context) => setLimit(context, "x", { limit: 1e6, per: "1s" }), "manage"],
  ["semaphores:x:acquire", "set the limit", (context) => setSemaphoreLimit(context, "x", 99), "manage"],
  ["counters:x:add", "set", (context) => setCounter(context, "x", 0n), "manage"],
  ["counters:x:add", "delete", (context) => deleteCounter(context, "x"), "manage"],
  ["topics:x:publish", "move cursors", (context) => moveCursor(context, "x", "me", 1, { modRevision: 0 }), "consume"],
  ["topics:x:publish", "set the retention", (context) => setRetention(context, "x", { maxAgeMs: 60_000, maxCount: 1 }), "manage"],
  ["topics:x:consume", "publish", (context) => publish(context, "x", body), "publish"],
  ["topics:x:consume", "set the retention", (context) => setRetention(context, "x", { maxAgeMs: 60_000, maxCount: 1 }), "manage"],
  ["config:x:publish", "acknowledge", (context) => acknowledgeConfig(context, "x", "me", 1), "acknowledge"],
  ["config:x:publish", "set the schema", (context) => setConfigSchema(context, "x", {}), "manage"],
  ["config:x:acknowledge", "publish", (context) => publishConfig(context, "x", [{ key: "a", value: body }]), "publish"],
  ["tasks:x:direct", "delete", (context) => deleteTask(context, "x"), "manage"],
  ["tasks:x:report", "direct", (context) => directTask(context, "x", body), "direct"],
  ["barriers:x:close", "open", (context) => openBarrier(context, "x"), "open"],
  ["barriers:x:open", "close", (context) => closeBarrier(context, "x"), "close"],
];

describe.each(HOLDERS)("in a %s, a verb allows no more", (holder) => {
  beforeEach(() => void (grantedTo = holder));
  test.each(BEYOND)("%s does not allow to %s", async (entry, _, action, instead) => {
    const [kind] = entry.split(":");
    if (kind === "queues") {
      await fill(clientOf());
      await bury(clientOf());
    }
    if (kind === "semaphores") await setSemaphoreLimit(clientOf(), "x", 1);
    await expect(action(clientOf(entry))).rejects.toMatchObject({ reason: "permissionDenied" });
    await action(clientOf(`${kind}:x:${instead}`));
  });
});

/** Reads without restrictions. Otherwise a refused read would pass a test that expects a refused write. */
const keysOf = async (prefix: string) => (await clientOf().store.range(readOf(keysUnder(ascii(`/quorate/${prefix}`))))).kvs;

/** Replaces the first key with a prefix by a compare-and-swap, as recipes do. */
const swap =
  (prefix: string, change: (value: string) => string, lease?: (context: RecipeContext) => Promise<string>): Action =>
  async (context) => {
    const [kv] = await keysOf(prefix);
    const put = putOp(kv!.key, ascii(change(kv!.value)), (await lease?.(context)) ?? kv!.lease);
    return context.store.txn(txnOf([modifiedAt(kv!.key, kv!.modRevision)], [put]));
  };
const withFields = (fields: object) => (value: string) => JSON.stringify({ ...(JSON.parse(value) as object), ...fields });
const revokeLeaseOf =
  (prefix: string): Action =>
  async (context) =>
    context.store.revoke((await keysOf(prefix))[0]!.lease);
const newLease = async (context: RecipeContext): Promise<string> => (await Session.open(context)).id;

const EVENTS = keysUnder(ascii("/quorate/topics/x/e/"));
const trim =
  (count: number, ...beside: ReturnType<typeof putOp>[]): Action =>
  async (context) => {
    const kvs = await keysOf("topics/x/e/");
    return write(deleteOp({ key: EVENTS.key, end: ascii(`${kvs[count - 1]!.key}\0`) }), ...beside)(context);
  };
const event = appendOp(EVENTS.key, EMPTY, body);
const publishThree =
  (maxCount: number | null): Action =>
  async (context) => {
    await setRetention(context, "x", { maxAgeMs: 60_000, maxCount });
    for (let n = 0; n < 3; n++) await publish(context, "x", body);
  };
const exhaust: Action = async (context) => {
  await setLimit(context, "x", { limit: 2, per: "1h" });
  await takeTwo(context);
};
const gated: Action = (context) => setGate(context, "x", { kind: "manual", open: false, mode: "latch" });
const counted: Action = (context) => addTo(context, counterKey("x"));
const fenced: Action = (context) => checkFence(context, "x", 5n);
const move =
  (value: string, copies = 1): Action =>
  async (context) => {
    const { key, modRevision } = (await keysOf("queues/x/i/"))[0]!;
    const puts = Array.from({ length: copies }, (_, at) => putOp(ascii(key.replace("/i/5/", `/i/${at}/`)), ascii(value)));
    return context.store.txn(txnOf([modifiedAt(key, modRevision)], [deleteOp(oneKey(key)), ...puts]));
  };

/** Transactions of the caller on the keys that only the recipe may write. */
const MISUSES: readonly (readonly [entry: string, what: string, before: Action, action: Action])[] = [
  ["topics:x:publish", "delete all events", publishThree(3), write(deleteOp(EVENTS))],
  ["topics:x:publish", "trim a topic without a maximum", publishThree(null), trim(1, event)],
  ["topics:x:publish", "trim without publishing", publishThree(3), trim(1)],
  ["topics:x:publish", "trim below the maximum", publishThree(3), trim(2, event)],
  ["topics:x:publish", "revoke the lease of the events", publishThree(null), revokeLeaseOf("topics/x/e/")],
  ["limits:x:take", "reset a subject", exhaust, (context) => resetLimit(context, "x", "ann")],
  ["limits:x:take", "overwrite a subject", exhaust, write(putOp(ascii("/quorate/limits/x/ann"), ascii('{"tat":0,"part":0}')))],
  ["counters:x:add", "overwrite the total", counted, write(putOp(ascii("/quorate/counters/x"), ascii("0")))],
  ["counters:x:add", "add by itself", counted, swap("counters/x", () => "6")],
  ["counters:x:add", "let it expire", counted, swap("counters/x", String, newLease)],
  ["counters:x:add", "store text", counted, swap("counters/x", () => "many")],
  ["fences:x:advance", "lower the fence", fenced, swap("fences/x", () => "4")],
  ["fences:x:advance", "store text", fenced, swap("fences/x", () => "none")],
  ["queues:x:put", "open a manual condition", gated, swap("queues/x/condition", withFields({ open: true }))],
  ["queues:x:take", "replace the condition", gated, swap("queues/x/condition", withFields({ kind: "size", size: 1, open: true }))],
  ["queues:x:take", "add a message by its key", fill, write(putOp(ascii(`/quorate/queues/x/i/5/${"9".repeat(20)}`), body))],
  ["queues:x:take", "alter a message", fill, move("forged")],
  ["queues:x:take", "copy a message", fill, move(body, 2)],
];

describe.each(HOLDERS)("in a %s, a verb writes only through its recipe", (holder) => {
  beforeEach(() => void (grantedTo = holder));

  test.each(MISUSES)("%s does not allow to %s", async (entry, _, before, action) => {
    await before(clientOf());
    await expect(action(clientOf(entry, false))).rejects.toMatchObject({ reason: "permissionDenied" });
    await action(clientOf());
  });

  test("alternating publishers keep the newest events", async () => {
    await publishThree(2)(clientOf());
    const [ann, bob] = [clientOf("topics:x:publish"), clientOf("topics:x:publish")];
    for (const client of [ann, bob, ann, ann, bob, bob]) await publish(client, "x", body);
    expect(await keysOf("topics/x/e/")).toHaveLength(2);
  });
});

test("a role's entries allow nothing but keys, although its commands are proposed in the name of root", async () => {
  const user = new AuthorisedMember(member, { user: userWith("kv:*:write") });
  const change = { op: "roleAdd", name: "mine" } as const;
  await expect(user.propose({ kind: "auth", change })).rejects.toMatchObject({ reason: "permissionDenied" });
});

test("a command is refused if its entry is revoked between the check and the log", async () => {
  const name = userWith("counters:x:manage");
  const late = overlay<Member>(member, {
    propose: (command, attributes) => {
      const auth = member.store.auth as AuthStore;
      if (auth.entriesOf(name).length > 0) auth.apply({ op: "userRevoke", name, role: name });
      return member.propose(command, attributes);
    },
  });
  const put = putOp(ascii("/quorate/counters/x"), ascii("1"));
  const proposal = new AuthorisedMember(late, { user: name }).propose({ kind: "txn", ...txnOf([], [put]) });
  await expect(proposal).rejects.toMatchObject({ reason: "permissionDenied" });
});

test("a reader of a queue sees messages and a condition that is due, and changes neither", async () => {
  await fill(clientOf());
  expect(await queueState(clientOf("queues:x:read"), "x")).toMatchObject({ visible: 7 });
});

test("clients with different permissions may share a recipe's lease", async () => {
  await publish(clientOf(), "y", body, once);
  await publish(clientOf("topics:x:publish"), "x", body, once); // a new client, which grants the lease again
});

test("a token cannot touch the list of revoked tokens, whatever keys it allows", async () => {
  const key = ascii("/quorate/tokens/revoked/1");
  const { store } = clientOf("kv:*:read,write");
  const all = { key: ascii("\0"), end: ascii("\0") };
  await store.txn(txnOf([], [deleteOp(all)]));
  await write(putOp(key, body))(clientOf());
  for (const operation of [putOp(key, body), deleteOp(oneKey(key)), deleteOp(all)]) {
    await expect(store.txn(txnOf([], [operation]))).rejects.toMatchObject({ reason: "permissionDenied" });
  }
});
