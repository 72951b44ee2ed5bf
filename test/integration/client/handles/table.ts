/**
 * What each long-lived handle does in each situation. A cell has its state at the end of the trouble, and then a few seconds later.
 *
 *     on               it works: it has seen the latest change, or the store has its entry
 *     waits            it has neither returned nor failed
 *     stale            it serves old data, and says so
 *     signal           its signal has fired
 *     unavailable      it has thrown an error that says that the store is unavailable
 *     refused          it has thrown the store's refusal of the token
 *     out of service   it keeps trying, but the store does not have its entry
 *     closed           it has stopped within five seconds, without an error
 *     logs             its callback has failed, and the log says so
 *     null             the situation does not apply, or adds nothing to the others
 */
import * as callbacks from "./callbacks.ts";
import * as calls from "./calls.ts";
import * as leases from "./leases.ts";
import type { Handle } from "./program.ts";
import { type Column, SITUATIONS } from "./situations.ts";
import * as watches from "./watches.ts";

type Cells = Readonly<Record<Column, string | null>>;

export interface Row {
  readonly title: string;
  readonly handle: Handle;
  /** The exports that this row stands for, also those that share its implementation. */
  readonly exports: readonly string[];
  readonly cells: Cells;
}

const inOutages = (cell: string | null) => ({ outage: cell, outageAcrossPolls: cell, silent: cell, restore: cell });
const ifRefused = (cell: string | null) => ({ wrongToken: cell, noGrant: cell, tokenExpires: cell });

const CONTINUES = "waits, then on";

/** A wait lasts through restarts and new tokens. Somebody awaits it, so a refusal throws. */
const WATCH: Cells = {
  ...inOutages(CONTINUES),
  ...ifRefused("refused"),
  downAtStart: CONTINUES,
  responsesLost: null,
  briefRestart: CONTINUES,
  deadlineWhileDown: null,
  cutOff: null,
  nextTokenInTime: CONTINUES,
  nextTokenLate: "refused",
  badValue: CONTINUES,
  callbackThrows: null,
  dataLost: CONTINUES,
  closedWhileDown: "closed",
  daysPass: CONTINUES,
};

/** An outage never looks like an ordinary timeout. */
const WAIT: Cells = { ...WATCH, deadlineWhileDown: "unavailable" };

/** It keeps its place while its lease can be renewed. A restart gives every lease a new TTL. */
const QUEUED: Cells = { ...WAIT, responsesLost: CONTINUES, cutOff: "waits, then on from a new place", badValue: null, dataLost: null };

/** Background work throws a refusal before its first success. Later, it keeps trying. */
const COPY: Cells = {
  ...WATCH,
  ...inOutages("stale, then on"),
  briefRestart: "stale, then on",
  dataLost: "stale, then on",
  tokenExpires: "stale",
  nextTokenInTime: "on",
  nextTokenLate: "stale, then on",
  badValue: "on",
  daysPass: "on",
};

/** Opening it is a call and no wait, so that fails in an outage. */
const OPENED_BY_CALL = { downAtStart: "unavailable", responsesLost: "unavailable" };

const REGISTRATION: Cells = {
  ...COPY,
  ...OPENED_BY_CALL,
  ...inOutages("on"),
  briefRestart: "on",
  dataLost: "on",
  tokenExpires: "on, then out of service",
  nextTokenLate: "on",
};

/** It is lost for good if it cannot be renewed within its TTL. */
const HOLD: Cells = {
  ...WATCH,
  ...inOutages("signal"),
  responsesLost: CONTINUES,
  briefRestart: "on",
  dataLost: "on, then signal",
  tokenExpires: "signal",
  nextTokenInTime: "on",
  nextTokenLate: "signal",
  badValue: null,
  daysPass: "on",
};

const LEADER: Cells = {
  ...WATCH,
  responsesLost: CONTINUES,
  briefRestart: "on",
  dataLost: "on",
  nextTokenInTime: "on",
  badValue: null,
  daysPass: "on",
};

/** Each call fails by itself. A restart of a few seconds fails none. */
const CALL: Cells = {
  ...WATCH,
  ...inOutages("unavailable, then on"),
  downAtStart: "unavailable, then on",
  nextTokenInTime: "on",
  nextTokenLate: "refused, then on",
  badValue: null,
  dataLost: null,
  closedWhileDown: null,
  daysPass: "on",
};

/** A call with a fallback. Its timeout is shorter than even a brief restart. */
function fallback(cell: string, refusal = "refused"): Cells {
  return {
    ...CALL,
    ...inOutages(cell),
    ...ifRefused(refusal),
    downAtStart: cell,
    briefRestart: cell,
    nextTokenLate: `${refusal}, then on`,
  };
}

/** A callback that nobody awaits. The row of its handle covers the other situations. */
const CALLBACK = { ...Object.fromEntries(Object.keys(SITUATIONS).map((column) => [column, null])), callbackThrows: "logs" } as Cells;

function row(title: string, handle: Handle, exports: string, usual: Cells, differences: Partial<Cells> = {}): Row {
  return { title, handle, exports: exports.match(/\w+/g) ?? [], cells: { ...usual, ...differences } };
}

const { held, awaited } = leases;

export const TABLE: readonly Row[] = [
  row("keys.watch", watches.keysWatch, "Keys", WATCH),
  row("unstorage watch", watches.unstorageWatch, "unstorageDriver nitroDriver default", WATCH, OPENED_BY_CALL),
  row("config.subscribe", watches.configSubscribe, "Config subscribeConfig", WATCH),
  row("config.subscribe with a schema", watches.typedConfigSubscribe, "TypedConfig", WATCH),
  row("newestConfig", watches.newestConfig, "", WATCH),
  row("topic consumer", watches.topicConsumer, "Topic", WATCH),
  row("group.watch", watches.groupWatch, "watchGroup", WATCH),
  row("group.watch with stableFor", watches.stableGroupWatch, "", WATCH),
  row("services.watch", watches.servicesWatch, "watchServices", WATCH),
  row("watchPool", watches.poolWatch, "", WATCH),
  row("election.observe", watches.electionObserve, "observeElection", WATCH),
  row("observeBarrier", watches.barrierObserve, "", WATCH),
  row("task.whenChanged", watches.taskChanges, "taskChange", WATCH),
  row("consume", watches.consume, "Queue", WATCH),
  row("consume with a condition", watches.consumeWithCondition, "", WATCH),
  // After a longer outage, the visibility timeout decides whether the message is delivered again.
  row("consume during a message", watches.busyConsumer, "QueueMessage", LEADER, {
    ...inOutages(null),
    responsesLost: null,
    dataLost: null,
  }),

  row("whenSize", watches.whenSize, "whenSize whenEmpty whenGone", WAIT),
  row("whenRolledOut", watches.whenRolledOut, "whenRolledOut", WAIT),
  row("barrier.wait", watches.barrierWait, "waitAtBarrier", WAIT),
  row("take with wait", watches.take, "", WAIT),
  row("wait for a lock", awaited(leases.lock), "acquireLock queueForLock resumeLock", QUEUED),
  row("wait for several locks", awaited(leases.locks), "acquireLocks", QUEUED, { cutOff: CONTINUES }),
  row("wait for a read lock", awaited(leases.readLock, leases.writeLock), "acquireRead queueForRw resumeRw", QUEUED),
  row("wait for a write lock", awaited(leases.writeLock), "acquireWrite", QUEUED),
  row("wait for a permit", awaited(leases.permit), "acquirePermits queueForPermits resumePermits", QUEUED),
  row("campaign", awaited(leases.leadership), "campaign queueForElection resumeCampaign", QUEUED),
  row("rendezvous.enter", leases.enterRendezvous, "enterRendezvous queueForRendezvous", QUEUED, { cutOff: CONTINUES }),

  row("near cache", watches.nearCache, "NearCache", COPY, { badValue: "stale" }),
  row("near cache with a saved state", watches.savedCache, "idbCache", COPY, {
    ...ifRefused("stale"),
    downAtStart: "stale, then on",
    badValue: "stale",
  }),
  row("config.near", watches.nearConfig, "NearConfig", COPY),
  row("pool.open", watches.openPool, "Pool", COPY, OPENED_BY_CALL),
  row("group.join", leases.groupMember, "Membership", COPY, OPENED_BY_CALL),
  row("services.register", leases.serviceInstance, "registerService ServiceRegistration", REGISTRATION),
  row("pool.join", leases.poolNode, "PoolMember", REGISTRATION),
  row("runAsLeader with idle work", leases.idleLeader, "runAsLeader", LEADER),
  row("runAsLeader with writes", leases.writingLeader, "", LEADER),

  row("session", leases.session, "Session", HOLD, { ...OPENED_BY_CALL, noGrant: "on" }),
  row("held lock", held(leases.lock), "Hold LockHold tryLock withLock resumeHold", HOLD),
  row("held lock whose signal is not read", leases.unwatchedLock, "", HOLD),
  row("several held locks", held(leases.locks), "Holds", HOLD),
  row("held read lock", held(leases.readLock), "ReadHold downgradeRw", HOLD),
  row("held write lock", held(leases.writeLock), "WriteHold resumeWrite", HOLD),
  row("held permit", held(leases.permit), "tryPermits", HOLD),
  row("leadership", held(leases.leadership), "Leadership", HOLD),
  row("barrier.close with ttl", leases.closedBarrier, "closeBarrier", HOLD, OPENED_BY_CALL),
  row("party in a round", leases.party, "Rendezvous leaveRendezvous", HOLD),

  row("task.report", calls.taskReport, "reportProgress", CALL, {
    silent: "unavailable, then throws leaseNotFound",
    downAtStart: "unavailable",
    nextTokenLate: "refused, then throws leaseNotFound",
  }),
  row("sequence", calls.sequence, "Sequence", CALL, {
    badValue: "throws conflict",
    restore: "unavailable, then repeats a number",
  }),
  row("counter", calls.counter, "addToCounter", CALL, { badValue: "throws conflict" }),
  row("services.fetch", calls.serviceFetch, "serviceFetch", fallback("on"), { downAtStart: "unavailable, then on", badValue: "on" }),
  row("limiter", calls.limiter, "Limiter", fallback("denies, then on")),
  row("rateLimitStore", calls.rateLimits, "rateLimitStore", fallback("denies, then on")),
  row("Hono config", calls.honoConfig, "config", fallback("stale, then on", "500"), { badValue: "on" }),
  row("Hono exclusive", calls.honoExclusive, "exclusive", fallback("503, then on", "500")),
  row("Hono idempotent", calls.honoIdempotent, "idempotent", fallback("503, then on", "500")),

  row("handler of consume", callbacks.consumeHandler, "", CALLBACK),
  row("handler that outlasts its message", callbacks.lateHandler, "", CALLBACK),
  row("handler of drain", callbacks.drainHandler, "", CALLBACK),
  row("work of a former leader", callbacks.formerLeader, "", CALLBACK),
  row("onChange of a near cache", callbacks.cacheOnChange, "", CALLBACK),
  row("onFollowing of keys.watch", callbacks.watchOnFollowing, "", CALLBACK),
  row("onFollowing of config.near", callbacks.configOnFollowing, "", CALLBACK),
  row("callback of unstorage watch", callbacks.unstorageCallback, "", CALLBACK),
];
