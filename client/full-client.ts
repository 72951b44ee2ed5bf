/**
 * The client of `quorate-client`, which has every recipe as a method. Methods without options look at `arguments`, because programs
 * without type checks can pass some.
 */
import { errBadField } from "../core/errors.ts";
import type { CallOptions } from "../core/recipes/client-port.ts";
import { type Duration, milliseconds } from "../core/recipes/durations.ts";
import type { FollowOptions } from "../core/recipes/follow.ts";
import type { StaleOptions } from "../core/recipes/watch-supervisor.ts";
import { closeBarrier, waitAtBarrier } from "./locks/barrier.ts";
import { type BarrierWait, type CloseOptions, barrierState, openBarrier } from "../core/recipes/locks/barrier.ts";
import { runAsLeader } from "./locks/election-operations.ts";
import type { Leadership } from "../core/recipes/locks/election.ts";
import { type AddOptions, Sequence, addToCounter, setCounter } from "./counters/counter.ts";
import { deleteCounter, readCounter } from "../core/recipes/counters/counter.ts";
import type { DeleteSemaphoreOptions } from "../core/recipes/deletion.ts";
import { deleteSemaphore } from "./operations/deletion.ts";
import { checkFence } from "./locks/fence.ts";
import { type WatchGroupOptions, readGroup, watchGroup, whenEmpty, whenGone, whenSize } from "../core/recipes/registry/groups.ts";
import { type JoinOptions, Membership } from "./registry/membership.ts";
import type { Hold, HoldJson } from "../core/recipes/session/hold.ts";
import { resumeHold } from "./session/hold.ts";
import { Limiter, type LimiterOptions } from "./counters/limiter.ts";
import { acquireLock, breakLock, queueForLock, releaseLock, resumeLock, tryLock, withLock } from "./locks/lock.ts";
import type { LockHold } from "./locks/lock-hold.ts";
import type { InferredLockOptions, LockWork } from "./locks/lock-overloads.ts";
import type { LockRead, LockReadOptions, LockValues } from "./locks/lock-reads.ts";
import { acquireLocks } from "./locks/locks.ts";
import { type LockOptions, lockState } from "../core/recipes/locks/lock.ts";
import type { RendezvousTicket } from "../core/recipes/locks/rendezvous.ts";
import { enterRendezvous, leaveRendezvous, queueForRendezvous } from "./locks/rendezvous.ts";
import { acquireRead, acquireWrite, downgradeRw, queueForRw, releaseRw, resumeRw, resumeWrite } from "./locks/rwlock.ts";
import { type RwMode, type RwOptions, type WriteHold, rwState } from "../core/recipes/locks/rwlock.ts";
import { acquirePermits, queueForPermits, releasePermits, resumePermits, tryPermits } from "./locks/semaphore.ts";
import { type SemaphoreOptions, semaphoreState, setSemaphoreLimit } from "../core/recipes/locks/semaphore.ts";
import type { PickOptions } from "../core/recipes/registry/picker.ts";
import { type NodeStatus, type PickNodeOptions, Pool } from "../core/recipes/registry/pools.ts";
import { PoolMember } from "./registry/pool-member.ts";
import { pickInstance, pickNode } from "./registry/pick.ts";
import type { RegistrationOptions } from "./registry/registration.ts";
import { type AnnounceOptions, type AnnouncedService, announceService, withdrawService } from "./registry/announcement.ts";
import { type RequireServiceOptions, requireService, retireService, stopRequiringService } from "./registry/service-statements.ts";
import { type ServiceFetchOptions, serviceFetch } from "./registry/service-fetch.ts";
import { registerService } from "./registry/services.ts";
import { type PickInstanceOptions, type ServiceFilter, listServices, watchServices } from "../core/recipes/registry/services.ts";
import { type RunScheduleOptions, type Schedule, deleteSchedule, readSchedule } from "../core/recipes/queues/schedule.ts";
import { listSchedules } from "./operations/listings.ts";
import { pauseSchedule, putSchedule, resumeSchedule, runSchedule, scheduleStatus } from "./queues/schedule.ts";
import { type SubscriptionSpec, deleteSubscription, getSubscription, listSubscriptions, setSubscription } from "./push/subscription.ts";
import type { Target } from "./push/target.ts";
import { Session, type SessionOptions } from "../core/recipes/session/session.ts";
import type { AcquireOptions, WaitOptions } from "../core/recipes/locks/acquisition.ts";
import { Client } from "./connect.ts";
import { type Election, electionOf } from "./locks/election.ts";
import { Config, type ConfigOptions } from "./config/config.ts";
import { isConfigSchema } from "./config/config-schema.ts";
import { TypedConfig } from "./config/typed-config.ts";
import type { Keys } from "./keys/keys.ts";
import { NearCache, type NearCacheOptions } from "./keys/near-cache.ts";
import type { GivenAs, IfGiven, PlainOptions } from "./overloads.ts";
import { Queue, type QueueOptions } from "./queues/queue.ts";
import { type Task, taskOf } from "./queues/task.ts";
import { Topic } from "./queues/topic.ts";
import { type Data, dataOf } from "./keys/txn.ts";
import { type Codec, type StandardSchema, json, text } from "./keys/values.ts";
import { asCallback, refuseOptions, refuseUnknown, withoutOptions } from "../core/recipes/unknown-options.ts";
import { checkAcquireOptions } from "./locks/entry-options.ts";
import { CallOrder } from "./operations/call-order.ts";

/** A schedule that adds messages to a queue, by a cron expression or at a fixed interval. */
export interface ScheduleSpec extends Pick<Schedule, "cron" | "tz" | "queue" | "overlap"> {
  /** Interval between messages, instead of `cron`. At least 1 s. */
  every?: Duration;
  /** Body of each message. Default: empty. */
  body?: string;
  /** How many of the runs missed during an outage to send afterwards: none, one or all. Default `one`. */
  catchUp?: Schedule["catchUp"];
  /** Also declares where the messages of the queue are pushed. */
  target?: Target | undefined;
}

/** @internal Fills in the defaults of a schedule. */
export function scheduleOf(spec: ScheduleSpec): Schedule & Pick<ScheduleSpec, "target"> {
  refuseUnknown("a schedule", spec, ["cron", "tz", "every", "queue", "body", "catchUp", "overlap", "target"]);
  const { every, body = "", catchUp = "one", ...rest } = spec;
  return { ...rest, body, catchUp, everyMs: every === undefined ? undefined : milliseconds(every, "every") };
}

/** A client that has every recipe as a method. */
export class FullClient extends Client {
  /** Opens a session: a lease that the client keeps alive. Locks and keys can share it. */
  session(options?: SessionOptions): Promise<Session> {
    refuseUnknown("session", options, ["ttl", "id", "signal"]);
    return Session.open(this, options);
  }

  /** Continues a session of another process, and renews it. */
  resumeSession(lease: string, signal?: AbortSignal): Promise<Session> {
    refuseOptions("q.resumeSession", arguments[2]);
    return Session.resume(this, lease, signal);
  }

  /** Takes over a hold from another process and renews it. `hold` is what `toJSON()` returned there. */
  resume(hold: HoldJson, signal?: AbortSignal): Promise<Hold> {
    refuseOptions("q.resume", arguments[2]);
    return resumeHold(this, hold, signal);
  }

  /** Like `resume`, for the writer of a read-write lock, which can then still be downgraded. */
  resumeWrite(hold: HoldJson, signal?: AbortSignal): Promise<WriteHold> {
    refuseOptions("q.resumeWrite", arguments[2]);
    return resumeWrite(this, hold, signal);
  }

  /** Waits for a lock, acquires it, and reads keys in the same request. */
  lock<const Read extends LockRead>(name: string, options: LockReadOptions<Read>): Promise<LockHold<LockValues<Read>>>;
  /** Waits for a lock and acquires it. See `acquireLock`. */
  lock(name: string, options?: LockOptions): Promise<Hold>;
  /** @hidden Makes the compiler name the wrong option: see client/overloads.ts. */
  lock<Given, const Read extends LockRead>(name: string, options?: InferredLockOptions<Given, Read>): Promise<Hold>;
  lock(name: string, options?: LockOptions): Promise<Hold> {
    return acquireLock(this, name, options);
  }

  /** Acquires a lock without waiting, and reads keys in the same request. Returns null if it is held or has waiters. */
  tryLock<const Read extends LockRead>(name: string, options: LockReadOptions<Read>): Promise<LockHold<LockValues<Read>> | null>;
  /** Acquires a lock without waiting. Returns null if it is held or has waiters. */
  tryLock(name: string, options?: LockOptions): Promise<Hold | null>;
  /** @hidden Makes the compiler name the wrong option: see client/overloads.ts. */
  tryLock<Given, const Read extends LockRead>(name: string, options?: InferredLockOptions<Given, Read>): Promise<Hold | null>;
  tryLock(name: string, options?: LockOptions): Promise<Hold | null> {
    return tryLock(this, name, options);
  }

  /**
   * Runs `work` with a lock and the values of `options.read`. Releases the lock afterwards, unless `commitAndRelease` has done so.
   * @example
   * ```ts
   * import { fromEnv } from "quorate-client";
   *
   * const q = fromEnv();
   * await q.withLock("invoices", { read: ["last"], wait: "5s" }, async (hold, { values }) => {
   *   const next = Number(values.last?.value ?? 0) + 1;
   *   await hold.txn().put("last", `${next}`).commitAndRelease();
   * });
   * ```
   */
  withLock<T, const Read extends LockRead = []>(name: string, options: Partial<LockReadOptions<Read>>, work: LockWork<T, Read>): Promise<T>;
  /**
   * Runs `work` with a lock, and releases it afterwards.
   * @example
   * ```ts
   * import { fromEnv } from "quorate-client";
   *
   * const q = fromEnv();
   * await q.withLock("deploy", async ({ signal }) => {
   *   await fetch("https://ci.example.com/deploy", { method: "POST", signal });
   * });
   * ```
   */
  withLock<T>(name: string, work: (hold: LockHold) => Promise<T>): Promise<T>;
  withLock<T>(name: string, ...rest: unknown[]): Promise<T> {
    return withLock(this, name, ...(rest as [LockOptions, LockWork<T, []>])); // the options may be missing
  }

  /** Acquires several locks, all or none. */
  locks(names: readonly string[], options?: LockOptions) {
    return acquireLocks(this, names, options);
  }

  /** Like `lock`, but returns a ticket on timeout, which keeps its position in the wait queue. */
  queueForLock(name: string, options?: LockOptions) {
    return queueForLock(this, name, options);
  }

  /** Continues to hold a lock or to wait for it, given only the lease. */
  resumeLock(name: string, lease: string, options?: WaitOptions) {
    return resumeLock(this, name, lease, options);
  }

  /** Releases a lock or leaves its wait queue, given only the lease. */
  releaseLock(name: string, lease: string): Promise<void> {
    refuseOptions("q.releaseLock", arguments[2]);
    return releaseLock(this, name, lease);
  }

  /** Releases a lock by force, and returns its former holder. */
  breakLock(name: string) {
    refuseOptions("q.breakLock", arguments[1]);
    return breakLock(this, name);
  }

  /** Returns the holder of a lock and the clients that wait for it. */
  lockState(name: string) {
    refuseOptions("q.lockState", arguments[1]);
    return lockState(this, name);
  }

  /** Service discovery: registers, lists and watches the instances of services. */
  get services() {
    return {
      register: (name: string, id: string, info: AnnouncedService, options?: RegistrationOptions) =>
        registerService(this, name, id, info, options),
      announce: (name: string, id: string, info: AnnouncedService, options?: AnnounceOptions) =>
        announceService(this, name, id, info, options),
      withdraw: (name: string, id: string, secret: string, options?: CallOptions) => withdrawService(this, name, id, secret, options),
      require: asCallback((name: string, options?: RequireServiceOptions) => requireService(this, name, options)),
      stopRequiring: asCallback((name: string, options?: CallOptions) => stopRequiringService(this, name, options)),
      retire: asCallback((name: string, options?: CallOptions) => retireService(this, name, options)),
      /**
       * Returns a `fetch` that sends each request to a healthy instance of a service. It uses only the path and query of the URL.
       * @example
       * ```ts
       * import { fromEnv } from "quorate-client";
       *
       * const q = fromEnv();
       * const billing = q.services.fetch("billing");
       * const response = await billing("/invoices/42");
       * ```
       */
      fetch: (name: string, options?: ServiceFetchOptions) => serviceFetch(this, name, options),
      pick: asCallback((name: string, options?: PickInstanceOptions) => pickInstance(this, name, options)),
      list: asCallback(
        withoutOptions(
          "services.list",
          async (name: string, filter?: ServiceFilter & CallOptions) => (await listServices(this, name, filter)).instances,
        ),
      ),
      watch: (name: string, filter?: ServiceFilter & FollowOptions, options: AbortSignal | FollowOptions = {}) =>
        watchServices(this, name, filter, "aborted" in options ? { signal: options } : options),
    };
  }

  /** A group, whose members can see which others are alive. */
  group(name: string) {
    refuseOptions("q.group", arguments[1]);
    return {
      join: (data: unknown, options?: JoinOptions) => Membership.join(this, name, data, options),
      view: withoutOptions("group.view", () => readGroup(this, name)),
      watch: (options?: WatchGroupOptions) => watchGroup(this, name, options),
      /** Waits until the group has at least `size` members. */
      whenSize: (size: number, options?: WaitOptions) => whenSize(this, name, size, options),
      whenEmpty: (options?: WaitOptions) => whenEmpty(this, name, options),
      whenGone: (id: string, options?: WaitOptions) => whenGone(this, name, id, options),
    };
  }

  /** A configuration. Without a codec, its values are any JSON. */
  config(name: string, options?: ConfigOptions): Config<unknown>;
  /** A configuration whose keys have the types and defaults of a schema, such as a Zod object. */
  config<T extends object, In>(
    name: string,
    schema: StandardSchema<In, T> & (In extends string ? never : unknown),
    options?: ConfigOptions,
  ): TypedConfig<T, In>;
  /** A configuration whose values have the type of the codec. */
  config<T, In>(name: string, codec: Codec<T, In>, options?: ConfigOptions): Config<T, In>;
  /** @hidden Makes the compiler name the wrong option: see client/overloads.ts. */
  config<Given, T, In>(
    name: string,
    first: GivenAs<Given, PlainOptions, ConfigOptions, Codec<T, In>>,
    options?: IfGiven<Given, PlainOptions, never, ConfigOptions>,
  ): Config<T, In>;
  config(
    name: string,
    codec: Codec<unknown> | StandardSchema<object> | ConfigOptions = {},
    options: ConfigOptions = {},
  ): Config<unknown> | TypedConfig<object> {
    if (isConfigSchema(codec)) return new TypedConfig(this, name, codec, options);
    if ("decode" in codec) return new Config(this, name, codec, options);
    return new Config(this, name, json(), codec);
  }

  /** A local copy of keys, which a watch keeps up to date. */
  nearCache<T, In>(keys: Keys<T, In>, options?: NearCacheOptions) {
    return new NearCache(this, keys, options);
  }

  /** A pool of nodes for load balancing. */
  pool(name: string) {
    refuseOptions("q.pool", arguments[1]);
    return {
      open: (options?: PickOptions & StaleOptions) => Pool.open(this, name, options),
      pick: (options?: PickNodeOptions) => pickNode(this, name, options),
      join: (id: string, status: NodeStatus, options?: RegistrationOptions) => PoolMember.join(this, name, id, status, options),
    };
  }

  /** A rate limiter. Without a rule in `options`, it uses the one set for this name. */
  limiter(name: string, options?: LimiterOptions): Limiter {
    return new Limiter(this, name, options);
  }

  /** A read-write lock: many readers or one writer. */
  rwlock(name: string) {
    refuseOptions("q.rwlock", arguments[1]);
    return {
      read: (options?: RwOptions) => acquireRead(this, name, options),
      write: (options?: RwOptions) => acquireWrite(this, name, options),
      /** Like `read` and `write`, but returns a ticket on timeout, which keeps its position in the wait queue. */
      join: (mode: RwMode, options?: RwOptions) => queueForRw(this, name, mode, options),
      resume: (lease: string, options?: WaitOptions) => resumeRw(this, name, lease, options),
      downgrade: withoutOptions("rwlock.downgrade", (lease: string) => downgradeRw(this, name, lease)),
      release: withoutOptions("rwlock.release", (lease: string) => releaseRw(this, name, lease)),
      state: withoutOptions("rwlock.state", () => rwState(this, name)),
    };
  }

  /** A counter that any number of clients can add to. */
  counter(name: string) {
    refuseOptions("q.counter", arguments[1]);
    const order = new CallOrder(this.host);
    return {
      add: async (n: bigint | number = 1n, options?: AddOptions) => {
        if (typeof n !== "bigint" && !Number.isSafeInteger(n)) throw errBadField("n", `n must be a whole number; it is ${n}`);
        return (await order.after(() => addToCounter(this, name, BigInt(n), options), { signal: options?.signal })).value;
      },
      /** Returns the value, which is 0 if the counter does not exist. */
      get: withoutOptions("counter.get", async () => (await readCounter(this, name)).value),
      state: withoutOptions("counter.state", () => readCounter(this, name)),
      set: withoutOptions("counter.set", (value: bigint, ifRevision?: number) =>
        order.run(() => setCounter(this, name, value, ifRevision)),
      ),
      delete: withoutOptions("counter.delete", () => order.run(() => deleteCounter(this, name))),
    };
  }

  /** A sequence of unique, increasing numbers. `block` is how many the client reserves at once; default 100. */
  sequence(name: string, options?: { readonly block?: number }): Sequence {
    return new Sequence(this, name, options);
  }

  /** A semaphore. The first client that specifies `limit` sets it. */
  semaphore(name: string, limit?: number) {
    refuseOptions("q.semaphore", arguments[2]);
    type Options = Omit<SemaphoreOptions, "permits" | "limit">;
    const withPermits = (call: string, permits: number, options?: Options): SemaphoreOptions => {
      checkAcquireOptions(call, options, ["wait", "owner"]);
      return { ...options, permits, limit };
    };
    return {
      acquire: async (permits = 1, options?: Options) => acquirePermits(this, name, withPermits("semaphore.acquire", permits, options)),
      tryAcquire: async (permits = 1, options?: Options) => tryPermits(this, name, withPermits("semaphore.tryAcquire", permits, options)),
      /** Like `acquire`, but returns a ticket on timeout, which keeps its position in the wait queue. */
      join: async (permits = 1, options?: Options) => queueForPermits(this, name, withPermits("semaphore.join", permits, options)),
      resume: (lease: string, options?: WaitOptions) => resumePermits(this, name, lease, options),
      release: withoutOptions("semaphore.release", (lease: string) => releasePermits(this, name, lease)),
      state: withoutOptions("semaphore.state", () => semaphoreState(this, name)),
      setLimit: withoutOptions("semaphore.setLimit", (permits: number) => setSemaphoreLimit(this, name, permits)),
      /** Returns the number of permits that a new client would get at once. */
      available: withoutOptions("semaphore.available", async () => (await semaphoreState(this, name)).available),
      delete: (options?: DeleteSemaphoreOptions) => deleteSemaphore(this, name, options),
    };
  }

  /** A barrier: while it is closed, clients wait at it. */
  barrier(name: string) {
    refuseOptions("q.barrier", arguments[1]);
    const order = new CallOrder(this.host);
    return {
      close: (options?: CloseOptions) => order.run(() => closeBarrier(this, name, options), { signal: options?.signal }),
      open: withoutOptions("barrier.open", () => order.run(() => openBarrier(this, name))),
      wait: (options?: BarrierWait) => waitAtBarrier(this, name, options),
      state: withoutOptions("barrier.state", () => barrierState(this, name)),
    };
  }

  /** A rendezvous: clients wait until `parties` of them have entered, and then continue together. */
  rendezvous(name: string, parties: number) {
    refuseOptions("q.rendezvous", arguments[2]);
    return {
      enter: (options?: AcquireOptions) => enterRendezvous(this, name, parties, options),
      /** Like `enter`, but returns a ticket on timeout, and stays in the round. */
      join: (options?: AcquireOptions) => queueForRendezvous(this, name, parties, options),
      leave: (ticket: RendezvousTicket, options?: WaitOptions) => leaveRendezvous(this, name, ticket, options),
    };
  }

  /** A topic. Without a codec, its events are text. */
  topic(name: string): Topic<string>;
  /** A topic whose events have the type of the codec. */
  topic<T, In>(name: string, codec: Codec<T, In>): Topic<T, In>;
  topic(name: string, codec: Codec<unknown> = text as Codec<unknown>): Topic<unknown> {
    refuseOptions("q.topic", arguments[2]);
    return new Topic(this, name, codec);
  }

  /** A queue. Without a codec, its messages are text. */
  queue(name: string, options?: QueueOptions): Queue<string>;
  /** A queue whose messages have the type of the codec. */
  queue<T, In>(name: string, codec: Codec<T, In>, options?: QueueOptions): Queue<T, In>;
  /** @hidden Makes the compiler name the wrong option: see client/overloads.ts. */
  queue<Given, T, In>(
    name: string,
    first: GivenAs<Given, PlainOptions, QueueOptions, Codec<T, In>>,
    options?: IfGiven<Given, PlainOptions, never, QueueOptions>,
  ): Queue<T, In>;
  queue(name: string, codec: Codec<unknown> | QueueOptions = {}, options: QueueOptions = {}): Queue<unknown> {
    if ("decode" in codec) return new Queue(this, name, codec, options);
    return new Queue(this, name, text as Codec<unknown>, codec);
  }

  /** Schedules, which add messages to queues at given times. */
  get schedules() {
    return {
      put: async (name: string, schedule: ScheduleSpec, options?: CallOptions) => putSchedule(this, name, scheduleOf(schedule), options),
      get: withoutOptions("schedules.get", (name: string) => readSchedule(this, name)),
      /** Returns the recent runs with their outcomes, and any problem of the schedule or its target. */
      status: asCallback((name: string, options?: CallOptions) => scheduleStatus(this, name, options)),
      pause: asCallback((name: string, options?: CallOptions) => pauseSchedule(this, name, options)),
      resume: asCallback((name: string, options?: CallOptions) => resumeSchedule(this, name, options)),
      list: withoutOptions("schedules.list", () => listSchedules(this)),
      delete: withoutOptions("schedules.delete", (name: string) => deleteSchedule(this, name)),
      /** Sends the message now, in addition to its scheduled times. */
      run: asCallback((name: string, options?: RunScheduleOptions) => runSchedule(this, name, options)),
    };
  }

  /** Subscriptions, which add a message to a queue for each change of their source. */
  get subscriptions() {
    return {
      put: (name: string, spec: SubscriptionSpec, options?: CallOptions) => setSubscription(this, name, spec, options),
      get: asCallback((name: string, options?: CallOptions) => getSubscription(this, name, options)),
      list: (options?: CallOptions) => listSubscriptions(this, options),
      delete: asCallback((name: string, options?: CallOptions) => deleteSubscription(this, name, options)),
    };
  }

  /** A task: a specification for workers, which has the type of the codec, and their progress reports. */
  task<T, In>(name: string, codec: Codec<T, In>): Task<T, In>;
  /** A task whose specification is text. */
  task(name: string): Task<string>;
  task(name: string, codec: Codec<unknown, never> = text): Task<unknown, never> {
    refuseOptions("q.task", arguments[2]);
    return taskOf(this, name, codec);
  }

  /**
   * Checks a fencing token just before an action outside the store. It is accepted unless a higher one has been checked under this name.
   * Safe to repeat.
   */
  fence(name: string, fence: bigint) {
    refuseOptions("q.fence", arguments[2]);
    return checkFence(this, name, fence);
  }

  /** A leader election whose candidates publish values of the codec. */
  election<T, In>(name: string, codec: Codec<T, In>): Election<T, In>;
  /** A leader election whose candidates publish text. */
  election(name: string): Election<string>;
  election(name: string, codec: Codec<unknown, never> = text): Election<unknown, never> {
    refuseOptions("q.election", arguments[2]);
    return electionOf(this, name, codec);
  }

  /** Runs `work` while this client is the leader. If leadership is lost, it campaigns again. */
  runAsLeader(
    name: string,
    work: (leadership: Leadership) => Promise<void>,
    options?: AcquireOptions & { readonly data?: Data },
  ): Promise<void> {
    const { data = "", ...others } = options ?? {};
    return runAsLeader(this, name, dataOf(data), work, others);
  }
}
