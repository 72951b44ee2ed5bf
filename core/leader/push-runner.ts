/**
 * Pushes the messages of queues to their targets, on the leader only. Each target has its own lane (push-lane.ts), so a slow one delays no
 * other. One watch of all queues wakes the lanes; a store without targets has none. Running on two members at once is harmless.
 */
import type { Bytes } from "../bytes/bytes.ts";
import { verify } from "../invariant.ts";
import { QUEUES_PREFIX, SECRETS, queueOfSecrets, queueOfSegment, secretsKey, targetKey } from "../recipes/push/target-keys.ts";
import { pendingRanges } from "../recipes/queues/queue-bound.ts";
import { PART, STATE, parseTime } from "../recipes/queues/queue-keys.ts";
import { dueTimeOf } from "../recipes/queues/queue-due.ts";
import { wakesConsumer } from "../recipes/queues/queue-take.ts";
import { keysUnder, oneKey, readOf } from "../recipes/requests.ts";
import { ROOT } from "../store/auth/auth-store.ts";
import type { KeyValue } from "../store/command.ts";
import type { RevisionRecord } from "../store/version-store-port.ts";
import type { WatchEvent, Watcher } from "../store/watch/watcher.ts";
import { hasKeys, scanKeys } from "../replica/read-keys.ts";
import type { LeaderServices } from "./services.ts";
import { AwaitedKeys } from "./awaited-keys.ts";
import { contextAs } from "./runner-context.ts";
import { Runner, earliest } from "./runner.ts";
import { type LaneHost, PushLane } from "./push-lane.ts";
import { PushStats } from "./push-stats.ts";

const EVENTS_BYTES_MAX = 256 * 1024;
const PAGE_KEYS = 500;
/** After a sleep, the history is read if it has at most this many revisions for each target. Otherwise reading the queues costs less. */
const REVISIONS_PER_TARGET = 16;

export class PushRunner extends Runner {
  readonly stats: PushStats = new PushStats();
  readonly #services: LeaderServices;
  readonly #laneHost: Omit<LaneHost, "onGone">;
  /** By the name of the queue. */
  readonly #lanes = new Map<string, PushLane>();
  readonly #awaited = new AwaitedKeys();
  /** Whether the conditions were read before the lanes. A change of a condition or a target loads those. */
  #knowsAwaited = false;
  /** Open while the runner is active. */
  #watcher: Watcher | undefined;
  #isReading = false;
  /** Revision up to which the lanes know of all changes; 0: they have to be loaded. */
  #seen = 0;
  /** Revision at which the store had no targets. */
  #emptyAt = 0;
  #authRevision = 0;

  constructor(services: LeaderServices) {
    super(services, "target", SECRETS);
    this.#services = services;
    this.#laneHost = {
      services,
      root: contextAs(services, ROOT),
      stats: this.stats,
      problems: this.problems,
      stopped: this.stopped,
      isActive: () => this.#watcher !== undefined && this.mayBegin,
      isLongLived: () => this.isLongLived,
      track: (work) => this.track(work),
      backOff: (queue, error) => this.backOff(queue, error),
    };
  }

  /** Whether a delivery is running, or its outcome is not stored yet. */
  get hasDeliveries(): boolean {
    return [...this.#lanes.values()].some((lane) => lane.hasDeliveries);
  }

  /** After `drain`: ends the running requests, and returns their messages. `hasDeliveries` is false when that is stored. */
  abandonDeliveries(): void {
    for (const lane of this.#lanes.values()) lane.abandon();
  }

  isConcernedBy(record: RevisionRecord): boolean {
    if (record.parts !== undefined) return this.hasAny;
    if (this.#createsAwaitedKey(record)) return true;
    const { store } = this.#services.member;
    const queues = new Set<string>();
    for (const { key, version } of record.kvs) {
      const [queue, rest] = queueAndRest(key) ?? [];
      if (queue !== undefined && (changesTarget(rest!) || wakesConsumer(version === 0 ? "delete" : "put", rest!, null))) queues.add(queue);
    }
    return [...queues].some((queue) => hasKeys(store, oneKey(secretsKey(queue))));
  }

  #createsAwaitedKey(record: RevisionRecord): boolean {
    const created = record.kvs.filter(({ version }) => version === 1);
    if (created.length === 0) return false;
    // After a restart, it is not known which queues wait.
    if (this.#seen === 0 && !this.#knowsAwaited) {
      const { store } = this.#services.member;
      const { kvs, more } = store.range(readOf(SECRETS, { limit: PAGE_KEYS, keysOnly: true, skipCount: true }));
      if (more) return true;
      for (const queue of kvs.flatMap(({ key }) => queueOfSecrets(key) ?? [])) this.#awaited.update(store, queue);
      this.#knowsAwaited = true;
    }
    return this.#awaited.includesAny(created);
  }

  /** The queue has no visible, delayed or in-flight message, and has not been deleted, which leaves secrets to remove. */
  protected override isIdle({ key }: KeyValue): boolean {
    const { store } = this.#services.member;
    const queue = queueOfSecrets(key);
    if (queue === undefined) return true;
    return hasKeys(store, oneKey(targetKey(queue))) && !pendingRanges(queue).some((range) => hasKeys(store, range));
  }

  /** While the runner is active, each lane has its own timer. */
  protected get nextAtMs(): number | null {
    return this.#watcher === undefined ? earliest(Array.from(this.#lanes.values(), ({ dueAtMs }) => dueAtMs)) : null;
  }

  protected begin(): void {
    verify(() => PushLane.check(this.#lanes.values(), this.stats));
    if (this.#watcher === undefined) return this.#activate();
    this.#read();
    if (this.#lanes.size === 0 && !this.isBusy) return this.#suspend();
    this.#followAuth();
    this.#followAwaited();
  }

  protected reset(): void {
    [this.#seen, this.#knowsAwaited] = [0, false];
    this.#suspend();
  }

  protected override beforeSleep(): void {
    const { store } = this.#services.member;
    if (this.#watcher?.isSynced() === true) this.#seen = store.queuedRevision ?? store.revision;
    this.#suspend();
  }

  /** Starts to follow the queues, if there are targets. */
  #activate(): void {
    const { store } = this.#services.member;
    if (this.#emptyAt === store.revision) return;
    if (this.#lanes.size === 0 && !this.hasAny) {
      [this.#emptyAt, this.#seen] = [store.revision, 0];
      return;
    }
    const missed = store.revision - this.#seen;
    const needsLoad = this.#seen <= Math.max(0, store.compactedRevision) || missed > REVISIONS_PER_TARGET * this.#lanes.size;
    if (needsLoad) this.#seen = store.revision;
    const filters = { noPut: false, noDelete: false, prevKv: false };
    const onReady = (): void => this.track(Promise.resolve().then(() => this.#read()));
    this.#watcher = store.watch({ ...keysUnder(QUEUES_PREFIX), ...filters, startRevision: this.#seen + 1, isBrief: true, onReady });
    if (needsLoad) this.track(this.#load());
    else for (const lane of this.#lanes.values()) lane.wakeIfDue();
    this.#followAuth();
    this.#followAwaited();
    this.#read();
  }

  /** Begins no more work. Attempts in progress are finished, and acknowledged through the next leader. */
  #suspend(): void {
    this.#watcher?.close();
    this.#watcher = undefined;
    for (const lane of this.#lanes.values()) lane.updateTimer();
  }

  async #load(): Promise<void> {
    const { member } = this.#services;
    try {
      await member.readBarrier(); // a new leader may not have applied the last pause or change of rights yet
      for (const queue of this.#lanes.keys()) this.#reload(queue);
      for await (const { kvs } of scanKeys(this.#services, SECRETS, { limit: PAGE_KEYS, keysOnly: true })) {
        for (const queue of kvs.flatMap(({ key }) => queueOfSecrets(key) ?? [])) if (!this.#lanes.has(queue)) this.#reload(queue);
      }
      this.problems.recordSuccess(null);
    } catch (error) {
      this.restartAfter(error);
    }
  }

  /** Creates the lane of a queue if necessary, and makes it read its target. */
  #reload(queue: string): void {
    const onGone = (): void => {
      this.#lanes.delete(queue);
      this.#awaited.delete(queue);
    };
    const lane = this.#lanes.get(queue) ?? new PushLane(queue, { ...this.#laneHost, onGone });
    this.#lanes.set(queue, lane);
    this.#awaited.update(this.#services.member.store, queue);
    lane.reload();
  }

  #followAwaited(): void {
    for (const queue of this.#awaited.takeCreated(this.#services.member.store)) this.#lanes.get(queue)?.wake();
  }

  #followAuth(): void {
    const { revision } = this.#services.member.store.auth;
    if (revision === this.#authRevision) return;
    this.#authRevision = revision;
    for (const lane of this.#lanes.values()) lane.reload();
  }

  /** Passes the next changes to the lanes. A long history is read in time slices. */
  #read(): void {
    for (let steps = 0; this.#watcher !== undefined && !this.#isReading; steps++) {
      if (steps === 4) return this.track(this.#readLater());
      const step = this.#watcher.take(EVENTS_BYTES_MAX / 4);
      if (step === undefined) return;
      if (step.kind === "compacted") {
        this.reset();
        return this.beginDue();
      }
      for (const event of step.events) this.#see(event);
      this.#seen = step.revision;
    }
  }

  async #readLater(): Promise<void> {
    this.#isReading = true;
    await this.#services.scheduler.pause();
    this.#isReading = false;
    this.#read();
  }

  #see({ type, kv: { key } }: WatchEvent): void {
    const [queue, rest] = queueAndRest(key) ?? [];
    if (queue === undefined || rest === undefined) return;
    if (changesTarget(rest)) return this.#reload(queue);
    const lane = this.#lanes.get(queue);
    if (lane === undefined || !wakesConsumer(type, rest, null)) return;
    if (rest === PART.condition) this.#awaited.update(this.#services.member.store, queue);
    if (type === "put" && (rest.startsWith(STATE.delayed) || rest.startsWith(STATE.inFlight)))
      lane.wakeAt(dueTimeOf(this.#services.host, key, parseTime(rest)));
    else lane.wake();
  }
}

const changesTarget = (rest: string): boolean => rest === "target" || rest === "target-paused" || rest === "target-rotated";

/** Splits a key of a queue after its name. */
function queueAndRest(key: Bytes): readonly [string, string] | undefined {
  const slash = key.startsWith(QUEUES_PREFIX) ? key.indexOf("/", QUEUES_PREFIX.length) : -1;
  const queue = slash < 0 ? undefined : queueOfSegment(key.slice(QUEUES_PREFIX.length, slash));
  return queue === undefined ? undefined : [queue, key.slice(slash + 1)];
}
