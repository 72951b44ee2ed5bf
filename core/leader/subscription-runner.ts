/**
 * Runs subscriptions, on the leader only. Each has a watcher in the store's index, so an unrelated write does no work for it. Running on two
 * members at once is harmless (subscription-feed.ts).
 *
 * The cursor of an idle subscription would fall behind the compacted revision, and the next leader could not tell that nothing was lost. So
 * after other writes, one checkpoint records how far all subscriptions are. A checkpoint does not call for another one.
 */
import type { Bytes } from "../bytes/bytes.ts";
import { utf8Encode } from "../bytes/utf8.ts";
import {
  CHECKPOINT_KEY,
  CURSORS,
  type Checkpoint,
  SUBSCRIPTIONS,
  checkpointIn,
  declarationOfCursor,
  rangeOfSource,
  subscriptionIn,
  subscriptionKey,
} from "../recipes/push/subscription.ts";
import { createdAt, deleteOp, modifiedAt, oneKey, putOp, readOf, txnOf } from "../recipes/requests.ts";
import { ROOT } from "../store/auth/auth-store.ts";
import type { KeyRange, KeyValue, TxnRequest } from "../store/command.ts";
import { isInRange } from "../store/mvcc/key-range.ts";
import type { RevisionRecord } from "../store/version-store-port.ts";
import { RangeIndex } from "../store/watch/range-index.ts";
import type { Watcher } from "../store/watch/watcher.ts";
import { readKey } from "../replica/read-keys.ts";
import type { LeaderServices } from "./services.ts";
import { IdleCheckpoint, isCaughtUp } from "./idle-checkpoint.ts";
import { contextAs } from "./runner-context.ts";
import { Runner, earliest } from "./runner.ts";
import { type FeedStep, SubscriptionFeed } from "./subscription-feed.ts";
import { feedProblem, permissionProblem, readCheckpoint } from "./subscription-state.ts";

/** Delay from a write to the checkpoint that covers it. A Durable Object stays in memory for longer, so its watchers cover the meantime. */
const CHECKPOINT_MS = 5_000;
/** Maximum number of subscriptions that read or write at the same time. The others wait in a queue. */
const RUNNING_MAX = 32;
const DECLARATIONS_BYTES = 256 * 1024;

export interface SubscriptionStats {
  /** Number of subscriptions that this member runs; 0 unless it leads. */
  readonly subscriptions: number;
  /** Those that cannot add their messages now. */
  readonly held: number;
  /** Messages added since the start, including resets. */
  readonly messages: number;
  readonly resets: number;
}

export class SubscriptionRunner extends Runner {
  readonly #services: LeaderServices;
  /** Watches the declarations; undefined while the runner is not started. */
  #declarations: Watcher | undefined;
  /** By the key of the declaration. */
  readonly #feeds = new Map<Bytes, SubscriptionFeed>();
  readonly #ready = new Set<SubscriptionFeed>();
  readonly #running = new Set<SubscriptionFeed>();
  readonly #held = new Set<SubscriptionFeed>();
  /** When those whose last step has failed are tried again. */
  readonly #retryAtMs = new Map<SubscriptionFeed, number>();
  /** The ranges of all sources; undefined until `isConcernedBy` needs them. */
  #sources: RangeIndex<KeyRange> | undefined;
  /** Revision at which the store had no subscriptions that can run. */
  #emptyAt = 0;
  /** Revision that the stored checkpoint covers. */
  #checkpointed = 0;
  #checkpointAtMs: number | null = null;
  #isCheckpointing = false;
  readonly #idleCheckpoint: IdleCheckpoint;
  /** The last compacted revision that caused a checkpoint. If that fails, the next one waits as usual. */
  #urgentFor = 0;
  /** Whether there may be cursors without a declaration. */
  #hasOrphans = true;
  /** Revision of the users and roles, as last seen; 0 while authentication is off. */
  #authRevision = 0;
  #messages = 0;
  #resets = 0;

  constructor(services: LeaderServices) {
    super(services, "subscription", SUBSCRIPTIONS);
    this.#services = services;
    this.#idleCheckpoint = new IdleCheckpoint(services, (request) => this.track(this.#write(request)));
  }

  get stats(): SubscriptionStats {
    return { subscriptions: this.#feeds.size, held: this.#held.size, messages: this.#messages, resets: this.#resets };
  }

  protected get nextAtMs(): number | null {
    return earliest([this.#checkpointAtMs, ...this.#retryAtMs.values()]);
  }

  protected reset(): void {
    this.#declarations?.close();
    this.#declarations = undefined;
    for (const key of this.#feeds.keys()) this.#remove(key);
    this.#checkpointAtMs = null;
    this.#idleCheckpoint.cancel();
  }

  override get mayHaveWork(): boolean {
    const { store } = this.#services.member;
    return this.hasAny && !isCaughtUp(readKey(store, CHECKPOINT_KEY), store.revision);
  }

  isConcernedBy(record: RevisionRecord): boolean {
    const { kvs } = record;
    if (kvs.length === 1 && kvs[0]!.key === CHECKPOINT_KEY) return false;
    if (kvs.some(({ key }) => isInRange(key, SUBSCRIPTIONS))) {
      this.#idleCheckpoint.cancel();
      return true;
    }
    if (this.#declarations === undefined ? !this.hasAny : this.#feeds.size === 0) return false;
    if (this.#checkpointAtMs === null) return !this.#idleCheckpoint.cover(record);
    for (const { queueRange } of this.#held) if (kvs.some(({ key }) => isInRange(key, queueRange))) return true;
    const sources = (this.#sources ??= this.#indexOfSources());
    return kvs.some(({ key }) => [...sources.containing(key)].length > 0);
  }

  #indexOfSources(): RangeIndex<KeyRange> {
    const index = new RangeIndex<KeyRange>();
    for (const { subscription } of this.#feeds.values()) {
      const range = rangeOfSource(subscription.source);
      if (index.get(range) === undefined) index.set(range, range);
    }
    return index;
  }

  protected begin(): void {
    const { member, host } = this.#services;
    // Without subscriptions, the runner has no watcher: any watcher makes every write a little slower.
    if (this.#declarations === undefined && this.#emptyAt === member.store.revision) return;
    if (this.#declarations !== undefined || this.#hasOrphans || this.hasAny) this.#followDeclarations();
    this.#followAuth();
    for (const [feed, atMs] of this.#retryAtMs) if (atMs <= host.clockMs()) this.#ready.add(feed);
    this.#beginReady();
    this.#checkpointIfDue();
    if (this.#hasOrphans) this.track(this.#deleteOrphans());
    if (this.#feeds.size > 0) return;
    this.reset();
    this.#emptyAt = member.store.revision;
  }

  #followAuth(): void {
    const { auth } = this.#services.member.store;
    const revision = auth.enabled ? auth.revision : 0;
    if (revision === this.#authRevision) return;
    this.#authRevision = revision;
    for (const feed of this.#feeds.values()) this.#ready.add(feed);
  }

  #followDeclarations(): void {
    const { store } = this.#services.member;
    if (this.#declarations === undefined) this.#start();
    for (let taken; (taken = this.#declarations!.take(DECLARATIONS_BYTES)) !== undefined;) {
      if (taken.kind === "compacted") {
        this.reset();
        this.#start();
        continue;
      }
      const checkpoint = readCheckpoint(store);
      for (const { type, kv } of taken.events) {
        if (type === "put") this.#declare(kv, checkpoint);
        else this.#remove(kv.key);
        this.#hasOrphans ||= type === "delete";
      }
    }
  }

  #start(): void {
    const { store } = this.#services.member;
    const filters = { noPut: false, noDelete: false, prevKv: false };
    this.#declarations = store.watch({
      ...SUBSCRIPTIONS,
      ...filters,
      startRevision: 0,
      isBrief: true,
      onReady: () => this.#soon(() => this.beginDue()),
    });
    const checkpoint = readCheckpoint(store);
    this.#checkpointed = checkpoint.revision;
    this.#hasOrphans = true;
    for (const kv of store.range(readOf(SUBSCRIPTIONS)).kvs) this.#declare(kv, checkpoint);
  }

  /** Watchers are notified while entries are applied, which is no time to propose more. */
  #soon(act: () => void): void {
    if (this.mayBegin) this.track(Promise.resolve().then(act));
  }

  #declare(kv: KeyValue, checkpoint: Checkpoint): void {
    this.#remove(kv.key);
    const subscription = subscriptionIn(kv);
    if (subscription === undefined) return;
    const feed: SubscriptionFeed = new SubscriptionFeed(this.#services, subscription, checkpoint, {
      onReady: () => {
        this.#ready.add(feed);
        this.#soon(() => this.#beginReady());
      },
      onAdded: (count, resets) => {
        this.#messages += count;
        this.#resets += resets;
      },
    });
    this.#feeds.set(kv.key, feed);
    this.#ready.add(feed);
  }

  #remove(key: Bytes): void {
    this.#sources = undefined;
    const feed = this.#feeds.get(key);
    if (feed === undefined) return;
    feed.close();
    this.problems.forget(feed.subscription.name);
    this.#feeds.delete(key);
    this.#ready.delete(feed);
    this.#held.delete(feed);
    this.#retryAtMs.delete(feed);
  }

  #beginReady(): void {
    for (const feed of this.#ready) {
      if (this.#running.size >= RUNNING_MAX || !this.mayBegin) return;
      if (this.#running.has(feed)) continue;
      this.#ready.delete(feed);
      this.#running.add(feed);
      this.#retryAtMs.delete(feed);
      this.track(this.#run(feed));
    }
  }

  async #run(feed: SubscriptionFeed): Promise<void> {
    const step = await feed.step().catch((error: unknown) => this.#retryLater(feed, error));
    // Adding messages waits for the log anyway, but reading a long history would not yield.
    if (step === "more" && feed.isScanning) await this.#services.scheduler.pause();
    this.#running.delete(feed);
    if (!this.#isCurrent(feed)) feed.close();
    else if (step !== undefined) this.#recordStep(feed, step);
    this.#beginReady();
  }

  #isCurrent(feed: SubscriptionFeed): boolean {
    return this.#feeds.get(subscriptionKey(feed.subscription.name)) === feed;
  }

  #recordStep(feed: SubscriptionFeed, step: FeedStep): void {
    const { subscription } = feed;
    if (step === "held") this.#held.add(feed);
    else this.#held.delete(feed);
    // It recovers only when it has caught up. Otherwise a slow consumer would cause two log lines for each message.
    if (step === "more") this.#ready.add(feed);
    else this.problems.report(subscription.name, (step === "held" ? feedProblem : permissionProblem)(this.#services, subscription));
    this.problems.recordSuccess(subscription.name);
  }

  async #retryLater(feed: SubscriptionFeed, error: unknown): Promise<undefined> {
    if (!this.#isCurrent(feed)) return;
    const { name } = feed.subscription;
    this.#held.add(feed);
    this.#retryAtMs.set(feed, this.backOff(name, error));
    const problem = this.problems.get(name);
    if (problem !== undefined) await feed.report(problem).catch((cause: unknown) => this.backOff(name, cause));
  }

  #checkpointIfDue(): void {
    const { member, host } = this.#services;
    const { store } = member;
    if (this.#isCheckpointing || this.#feeds.size === 0 || store.revision <= this.#checkpointed) return;
    if (this.#checkpointAtMs === null && (this.#idleCheckpoint.isPending || !this.mayHaveWork)) return;
    // After a compaction, only this runner's watchers know that nothing was lost.
    const isUrgent =
      store.compactedRevision > this.#checkpointed && this.#urgentFor !== store.compactedRevision && this.#running.size === 0;
    this.#checkpointAtMs ??= host.clockMs() + CHECKPOINT_MS;
    if (!isUrgent && this.#checkpointAtMs > host.clockMs()) return;
    if (isUrgent) this.#urgentFor = store.compactedRevision;
    this.#isCheckpointing = true;
    this.#checkpointAtMs = null;
    this.track(this.#checkpoint().finally(() => void (this.#isCheckpointing = false)));
  }

  /** All declarations up to the queued revision must be known. */
  async #checkpoint(): Promise<void> {
    const { store } = this.#services.member;
    const stored = readKey(store, CHECKPOINT_KEY);
    const revision = store.queuedRevision ?? store.revision;
    const reached = [...this.#feeds.values()].map((feed) => [feed.subscription.name, feed.reached(revision)] as const);
    const value = utf8Encode(JSON.stringify({ revision, behind: reached.filter(([, own]) => own < revision), coversDead: true }));
    // Two leaders would otherwise answer each other's checkpoints.
    if (checkpointIn(stored).revision < revision) {
      await this.#write(txnOf([modifiedAt(CHECKPOINT_KEY, stored?.modRevision ?? 0)], [putOp(CHECKPOINT_KEY, value)]));
    }
    this.#checkpointed = readCheckpoint(store).revision;
  }

  async #deleteOrphans(): Promise<void> {
    this.#hasOrphans = false;
    for (const { key } of this.#services.member.store.range(readOf(CURSORS, { keysOnly: true })).kvs) {
      const declaration = declarationOfCursor(key);
      if (this.#feeds.has(declaration) || readKey(this.#services.member.store, declaration) !== undefined) continue;
      await this.#write(txnOf([createdAt(declaration, 0)], [deleteOp(oneKey(key))]));
    }
  }

  async #write(request: TxnRequest): Promise<void> {
    await contextAs(this.#services, ROOT).store.txn(request);
  }
}
