/**
 * Moves the changes of one subscription into its queue. Each transaction adds messages and writes the cursor, on condition that neither the
 * cursor nor the declaration has changed. Of two leaders, only one can therefore add a message.
 */
import { utf8Encode } from "../bytes/utf8.ts";
import { errCompacted, errConflict, isReason } from "../errors.ts";
import { inSlices } from "../flow/steps.ts";
import type { RecipeContext } from "../recipes/client-port.ts";
import {
  type Checkpoint,
  type Position,
  type Subscription,
  cursorKey,
  cursorOf,
  rangeOfSource,
  subscriptionKey,
} from "../recipes/push/subscription.ts";
import { queueCapacity } from "../recipes/queues/queue-bound.ts";
import { prepareEnqueue } from "../recipes/queues/queue-add.ts";
import { queueKey } from "../recipes/queues/queue-keys.ts";
import { putWithin } from "../recipes/queues/queue.ts";
import { keysUnder, modifiedAt, putOp, txnOf } from "../recipes/requests.ts";
import { isCompacted } from "../recipes/retry.ts";
import { ROOT } from "../store/auth/auth-store.ts";
import type { Compare, KeyRange, Operation } from "../store/command.ts";
import type { Watcher } from "../store/watch/watcher.ts";
import { AuthorisedMember } from "../access/authorised-member.ts";
import { readKey } from "../replica/read-keys.ts";
import type { LeaderServices } from "./services.ts";
import { readBacklog } from "./subscription-backlog.ts";
import { type PendingMessage, bodyOf, groupOf, messagesOf, resetAt } from "./subscription-messages.ts";
import { permissionProblem } from "./subscription-state.ts";
import { MemberStore } from "../local-store/member-store.ts";

/** Soft limit of the events that are read at once, and of the messages in a transaction. */
const BATCH_BYTES = 256 * 1024;
const BATCH_MESSAGES_MAX = 100;
/** Operations of a transaction besides the messages: the cursor, and those of the queue. */
const OTHER_OPS = 4;
/** A message must fit into a request, with its key and the cursor. */
const OVERHEAD_BYTES = 4_096;

/** `more`: call `step` again. `idle`: wait for `onReady`. `held`: wait for `onReady` or a change of permissions. */
export type FeedStep = "more" | "idle" | "held";

export interface FeedListener {
  readonly onReady: () => void;
  readonly onAdded: (count: number, resets: number) => void;
}

export class SubscriptionFeed {
  readonly subscription: Subscription;
  readonly #services: LeaderServices;
  readonly #listener: FeedListener;
  /** May be ahead of the stored cursor, by revisions without messages. */
  #position: Position;
  /** Revision of the cursor's key, as last seen. */
  #cursorRevision: number;
  #problem: string | null;
  #watcher: Watcher | undefined;
  /** Open while the queue is full. */
  #queueWatcher: Watcher | undefined;
  /** The messages from `#at` on are still to be added. They cover all revisions up to `#readTo`. */
  #pending: readonly PendingMessage[] = [];
  #at = 0;
  #readTo = 0;
  #isIdle = false;

  constructor(services: LeaderServices, subscription: Subscription, checkpoint: Checkpoint, listener: FeedListener) {
    this.#services = services;
    this.subscription = subscription;
    this.#listener = listener;
    const kv = readKey(services.member.store, cursorKey(subscription.name));
    const { problem, ...position } = cursorOf(subscription, kv, checkpoint);
    this.#position = position;
    this.#problem = problem;
    this.#cursorRevision = kv?.modRevision ?? 0;
  }

  /** The revision up to which nothing remains to be added. @param queued the revision up to which watchers have their events */
  reached(queued: number): number {
    if (this.#isIdle && this.#watcher?.isSynced() === true) this.#advanceTo(queued);
    return this.#position.revision;
  }

  /** Whether the next step reads events, and more are known to exist. */
  get isScanning(): boolean {
    return this.#at >= this.#pending.length && this.#watcher?.isSynced() !== true;
  }

  /** The keys of its queue. */
  get queueRange(): KeyRange {
    return keysUnder(queueKey(this.subscription.queue, ""));
  }

  /** Releases the watchers and the events. A later `step` continues at the position. */
  close(): void {
    this.#closeQueueWatcher();
    this.#closeSource();
  }

  #closeQueueWatcher(): void {
    this.#queueWatcher?.close();
    this.#queueWatcher = undefined;
  }

  #closeSource(): void {
    this.#watcher?.close();
    this.#watcher = undefined;
    this.#pending = [];
    this.#at = 0;
  }

  /** Reads events or adds messages, once. Not to be called again before it has ended. @throws QuorateError; it can be called again */
  async step(): Promise<FeedStep> {
    this.#isIdle = false;
    this.#closeQueueWatcher();
    this.#followCursor();
    if (this.#at < this.#pending.length) return this.#add();
    try {
      return await this.#read();
    } catch (error) {
      this.close();
      if (!isCompacted(error)) throw error;
    }
    const backlog = readBacklog(this.#services.member.store, this.subscription, this.#position.revision);
    if (backlog !== undefined) return this.#setPending(backlog.messages, backlog.readTo);
    // A watcher also ends as compacted under memory pressure, when the history still exists.
    const { compactedRevision } = this.#services.member.store;
    return this.#position.revision < compactedRevision ? this.#reset(compactedRevision) : "more";
  }

  /** Another leader may have moved the cursor, or a write whose outcome was unknown. */
  #followCursor(): void {
    const kv = readKey(this.#services.member.store, cursorKey(this.subscription.name));
    if ((kv?.modRevision ?? 0) === this.#cursorRevision) return;
    this.close();
    const { problem, ...stored } = cursorOf(this.subscription, kv, { revision: 0, behind: new Map() });
    if (stored.revision >= this.#position.revision) this.#position = stored;
    this.#problem = problem;
    this.#cursorRevision = kv?.modRevision ?? 0;
  }

  #advanceTo(revision: number): void {
    if (revision > this.#position.revision) this.#position = { revision, skip: 0 };
  }

  /** @throws QuorateError compacted */
  async #read(): Promise<FeedStep> {
    const { member, host } = this.#services;
    const { source } = this.subscription;
    const { revision } = this.#position;
    const filters = { noPut: false, noDelete: source.kind === "topic", prevKv: source.kind === "service" || source.kind === "election" };
    this.#watcher ??= member.store.watch({
      ...rangeOfSource(source),
      ...filters,
      startRevision: revision + 1,
      isBrief: true,
      onReady: this.#listener.onReady,
    });
    const taken = this.#watcher.take(BATCH_BYTES);
    if (taken === undefined) {
      if (this.#problem !== null) await this.report(null);
      this.#isIdle = true;
      return "idle";
    }
    if (taken.kind === "compacted") throw errCompacted({ compactRevision: taken.compactRevision });
    const all = await inSlices(host, taken.events.length, messagesOf(member.store, this.subscription, taken.events));
    return this.#setPending(all, taken.revision);
  }

  /** @param all the messages of the revisions after the position, up to `readTo` */
  #setPending(all: readonly PendingMessage[], readTo: number): FeedStep {
    const { revision, skip } = this.#position;
    this.#pending = skip === 0 ? all : all.filter((one) => one.revision > revision + 1 || one.index >= skip);
    this.#at = 0;
    this.#readTo = readTo;
    this.#advanceTo(this.#positionBefore(0).revision);
    return "more";
  }

  /** A reset that cannot be added is not kept, so that a single one covers further compactions. */
  async #reset(revision: number): Promise<FeedStep> {
    this.#pending = [resetAt(revision)];
    this.#readTo = revision;
    try {
      return await this.#add();
    } finally {
      this.#closeSource();
    }
  }

  #positionBefore(at: number): Position {
    const next = this.#pending[at];
    return next === undefined ? { revision: this.#readTo, skip: 0 } : { revision: next.revision - 1, skip: next.index };
  }

  async #add(): Promise<FeedStep> {
    const { queue } = this.subscription;
    const context = this.#context();
    if (permissionProblem(this.#services, this.subscription) !== null) return "held";
    const { revision } = this.#services.member.store;
    const { free } = await queueCapacity(context, queue);
    if (free < 1) {
      await this.report("its queue is full");
      return this.#waitForQueue(revision);
    }
    const puts = this.#nextPuts(free);
    if (puts.length === 0) return "more"; // closed in the meantime
    const position = this.#positionBefore(this.#at + puts.length);
    const resets = this.#pending.slice(this.#at, this.#at + puts.length).filter(({ isReset }) => isReset).length;
    const compare = this.#unchanged();
    const recorded = (): undefined => {
      // `putWithin` would try again for ever.
      const isStale = compare.some(({ key, value }) => (readKey(this.#services.member.store, key)?.modRevision ?? 0) !== value);
      if (isStale) throw errConflict("the subscription has changed in the meantime");
    };
    const parts = { compare, record: () => [this.#cursorPut(position, null)], reads: [], recorded };
    try {
      this.#cursorRevision = await putWithin(context, queue, { puts, parts, isOnce: false });
    } catch (error) {
      if (isReason(error, "conflict")) return this.#isDeclared ? "more" : "held";
      if (isReason(error, "queueFull")) return "more";
      throw error;
    }
    this.#position = position;
    this.#problem = null;
    this.#at += puts.length;
    this.#listener.onAdded(puts.length, resets);
    return "more";
  }

  /** @param revision at which the queue was full, or an earlier one */
  #waitForQueue(revision: number): FeedStep {
    const options = { noPut: false, noDelete: false, prevKv: false, startRevision: revision + 1, onReady: this.#listener.onReady };
    this.#queueWatcher = this.#services.member.store.watch({ ...this.queueRange, ...options, isBrief: true });
    return this.#queueWatcher.take(BATCH_BYTES) === undefined ? "held" : "more";
  }

  #nextPuts(free: number): Operation[] {
    const { host, maxRequestBytes, maxTxnOps } = this.#services;
    const { name, queue } = this.subscription;
    const countMax = Math.min(free, BATCH_MESSAGES_MAX, Math.max(1, maxTxnOps - OTHER_OPS));
    const bytesMax = maxRequestBytes - OVERHEAD_BYTES;
    const puts: Operation[] = [];
    let bytes = 0;
    for (const message of this.#pending.slice(this.#at, this.#at + countMax)) {
      const body = bodyOf(name, message, bytesMax);
      const put = prepareEnqueue({ queue, body, group: groupOf(name, message) }, host.clockMs());
      bytes += put.prefix.length + put.suffix.length + body.length;
      if (puts.length > 0 && bytes > Math.min(BATCH_BYTES, bytesMax)) break;
      puts.push(put);
    }
    return puts;
  }

  /** Stores the problem, so that every member can show it. */
  async report(problem: string | null): Promise<void> {
    if (problem === this.#problem) return;
    const result = await this.#context().store.txn(txnOf(this.#unchanged(), [this.#cursorPut(this.#position, problem)]));
    if (!result.succeeded) return;
    this.#cursorRevision = result.revision;
    this.#problem = problem;
  }

  get #isDeclared(): boolean {
    const { name, modRevision } = this.subscription;
    return readKey(this.#services.member.store, subscriptionKey(name))?.modRevision === modRevision;
  }

  #unchanged(): Compare[] {
    const { name, modRevision } = this.subscription;
    return [modifiedAt(subscriptionKey(name), modRevision), modifiedAt(cursorKey(name), this.#cursorRevision)];
  }

  #cursorPut(position: Position, problem: string | null): Operation {
    const { name, since } = this.subscription;
    return putOp(cursorKey(name), utf8Encode(JSON.stringify({ since, ...position, problem })));
  }

  /**
   * Writes as root, because the author need not have access to the cursor. The store refuses the write if users or roles have changed since
   * this call, so the author's permissions, checked right after it, still hold when it is applied.
   */
  #context(): RecipeContext {
    const { member, host } = this.#services;
    const caller = { user: ROOT, revision: member.store.auth.revision };
    return { store: new MemberStore(new AuthorisedMember(member, caller), this.#services), host };
  }
}
