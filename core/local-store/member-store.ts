/**
 * The store that recipes use (core/recipes/client-port.ts), on a member in this process. The v1 endpoints are built on it. Reads are
 * linearizable through the member's read barrier; transactions that only read do not go through the log.
 */
import { errCompacted, errFutureRevision, errLeaseExists, errLeaseTtlTooLarge, isQuorateError, isReason } from "../errors.ts";
import { type Eventually, andThen } from "../flow/eventually.ts";
import { mayHaveHappened } from "../replica/unknown-outcome.ts";
import type { AsOf, CallOptions, ReadOptions, Store, WatchBatch, WatchRequest } from "../recipes/client-port.ts";
import type { Member, ProposalAttributes } from "../replica/member.ts";
import type {
  KeyValue,
  LeaseId,
  OperationResult,
  RangeRequest,
  RangeResult,
  TxnRequest,
  TxnResult,
  CommandSession,
} from "../store/command.ts";
import { LEASE_TTL_SECONDS_MAX } from "../store/lease/lease-table.ts";
import { BufferedKeys, SYNC_SCAN_MAX, LongRange } from "../store/mvcc/long-range.ts";
import { ReadBudget } from "../store/mvcc/read-budget.ts";
import { checkRange, checkTxn, isReadOnly } from "../store/mvcc/transaction.ts";
import { type ChunkThrottle, UNTHROTTLED } from "./chunk-throttle.ts";
import type { ListRead, MemoryLimits } from "./memory-limits.ts";
import { replyBytes, scheduleRead, BUDGET_BYTES } from "./scheduled-reads.ts";
import { isKnownToBeLong, hasLazyList, listsOf, prepareAll } from "../store/long-result.ts";
import { checkPrevious } from "../access/previous-values.ts";
import { eventsBytes } from "../store/watch/record-events.ts";
import { searchInSlices, unlimitedRanges } from "./sliced-search.ts";
import type { CallerName } from "./service-callers.ts";
import { serviceOfRange, serviceRequestsOf } from "./service-requests.ts";
import { WatchReader } from "./watch-reader.ts";
import type { Scheduler } from "../flow/scheduler.ts";
import type { Requester } from "../access/requester.ts";
import type { Steps } from "../flow/steps.ts";
import type { Bytes } from "../bytes/bytes.ts";
import { LazyLease } from "../store/lease/lease-keys.ts";

export interface MemberStoreOptions {
  /** Maximum number of operations, and of comparisons, in a transaction. */
  readonly maxTxnOps: number;
  /** Shorter TTLs are raised to this, as in the v3 API. */
  readonly minLeaseTtlSeconds: number;
  readonly scheduler: Scheduler;
  /** Default: no limit on the memory of responses and long lists. */
  readonly memoryLimits?: MemoryLimits | undefined;
  /** Attributes of every transaction. */
  readonly txnAttributes?: ProposalAttributes;
}

export interface MemberReadOptions extends ReadOptions {
  /** Size of the keys and values at which the result ends, with `more`. The first one may be larger. */
  readonly bytesMax?: number;
  /** Set if the result of a range goes to this client alone. A heavy read then waits until it has read its earlier replies. */
  readonly requester?: Requester;
}

/** Options of `txn`. `serializable` applies to reads only: they are answered at once, from local data. */
export interface MemberTxnOptions extends MemberReadOptions {
  /** Leaves long key lists lazy, for a caller that reads them in slices. By default, they are loaded into memory. */
  readonly leavesLazy?: boolean;
  /** Makes a repeated command have no second effect (core/store/sessions.ts). */
  readonly session?: CommandSession | undefined;
  /** The previous values in the result are not sent to the client, so it needs no read permission for them. */
  readonly hidesPrevious?: boolean;
}

/** How the keys of a long list are loaded. */
interface ListOptions {
  readonly bytesMax: number;
  readonly signal: AbortSignal | undefined;
  readonly throttle?: ChunkThrottle | undefined;
  /** See `MemoryLimits.sheddable`. */
  readonly checkMemory?: ((bytes: number) => void) | undefined;
}

/** A page of at least so many keys counts as a list. */
const LIST_LIMIT_MIN = 500;

const entriesIn = ({ responses }: TxnResult): number => responses.reduce((sum, one) => sum + (one.op === "range" ? one.kvs.length : 0), 0);

/** The first range of a read that may return very many keys. */
function listIn(request: RangeRequest | TxnRequest): RangeRequest | undefined {
  const ranges = "success" in request ? request.success.filter((one) => one.op === "range") : [request];
  return ranges.find(({ end, limit, countOnly }) => end !== "" && (limit <= 0 || limit >= LIST_LIMIT_MIN) && !countOnly);
}

export class MemberStore implements Store {
  readonly hasFixedToken = true;
  /** Names whoever lists a service through this store. */
  nameCaller: (() => CallerName) | undefined;
  /** Whether its lists of a service show that someone needs the service. */
  countsAsCaller = true;
  readonly #member: Member;
  readonly #options: MemberStoreOptions;
  readonly #isForReader: boolean;
  #hasProposed = false;
  /** Number of writes that have changed keys, or still may. */
  #changes = 0;

  /** @param isForReader whether the request is read-only, so that its lists may queue behind replies. A write's lists never do */
  constructor(member: Member, options: MemberStoreOptions, isForReader = false) {
    this.#member = member;
    this.#isForReader = isForReader;
    this.#options = options;
  }

  /** The same store through another member. */
  through(member: Member): MemberStore {
    return new MemberStore(member, this.#options);
  }

  /** The same store and permissions, for transactions that serve several requests. */
  shared(): MemberStore {
    return new MemberStore(this.#member, { ...this.#options, txnAttributes: { ...this.#options.txnAttributes, isShared: true } });
  }

  /** The same store and permissions, for the steps of a recipe: see `ProposalAttributes.isFromRecipe`. */
  forRecipe(): MemberStore {
    return new MemberStore(this.#member, { ...this.#options, txnAttributes: { ...this.#options.txnAttributes, isFromRecipe: true } });
  }

  /** Whether a write was proposed through this store, whatever its outcome. */
  get hasProposed(): boolean {
    return this.#hasProposed;
  }

  /** Whether the request has changed keys, or has a write whose outcome is not known. A lease without keys does not count. */
  get mayHaveChanged(): boolean {
    return this.#changes > 0;
  }

  /** Records a change that the request has made without this store. */
  recordChange(): void {
    this.#changes++;
  }

  get opsMax(): number {
    return this.#options.maxTxnOps;
  }

  get isMember(): boolean {
    return true;
  }

  get isReplica(): boolean {
    return this.#member.hasPeers;
  }

  get minLeaseTtlSeconds(): number {
    return this.#options.minLeaseTtlSeconds;
  }

  async range(
    request: RangeRequest,
    { signal, serializable = false, minRevision = 0, bytesMax, requester }: MemberReadOptions = {},
  ): Promise<RangeResult & AsOf> {
    signal?.throwIfAborted();
    checkRange(request);
    const { store } = this.#member;
    // Any revision that a member has reported is committed, and the barrier waits for everything that is committed.
    if (!serializable || store.revision < minRevision) await unlessAborted(this.#member.readBarrier(), signal);
    if (store.revision < minRevision) throw errFutureRevision({ revision: minRevision });
    const read = (): (RangeResult & AsOf) | Promise<RangeResult & AsOf> => {
      const { revision } = store;
      const found = this.#open(request, bytesMax);
      this.#recordServiceRequest(request, found instanceof LongRange || found.kvs.length > 0);
      return found instanceof LongRange
        ? this.#readInSlices(found, bytesMax ?? Infinity, signal).then((all) => ({ ...all, revision }))
        : { ...found, revision };
    };
    const bytesOf = (found: ReturnType<typeof read>): number => (found instanceof Promise ? BUDGET_BYTES : replyBytes([found.kvs]));
    const scheduled = () => this.#schedule(request, signal, read, bytesOf, requester) as ReturnType<typeof read>;
    return requester === undefined ? this.#asList(request, { signal, read: scheduled, entriesOf: ({ kvs }) => kvs.length }) : scheduled();
  }

  /** Every list and pick of a service reads its range, with the permissions of the caller. */
  #recordServiceRequest(request: RangeRequest, exists: boolean): void {
    const segment = request.revision > 0 ? undefined : serviceOfRange(request);
    if (segment === undefined || !this.countsAsCaller) return;
    serviceRequestsOf(this.#member.store).add(segment, this.#member.time(), exists, this.nameCaller?.());
  }

  #schedule<T>(
    request: RangeRequest | TxnRequest,
    signal: AbortSignal | undefined,
    read: () => T,
    bytesOf: (result: T) => number,
    requester?: Requester,
  ): T | Promise<T> {
    const isLight = (): boolean => this.#member.store.isLight?.(request) !== false;
    const unlessGone = (): T => (signal?.throwIfAborted(), read());
    return scheduleRead(this.#options, { read: unlessGone, isLight, bytesOf, requester, heedsBacklog: requester !== undefined });
  }

  /** Runs a read immediately, or within the concurrency limit for a long list. */
  #asList<T>(request: RangeRequest | TxnRequest, read: Omit<ListRead<T>, "key">): T | Promise<T> {
    const list = this.#isForReader ? listIn(request) : undefined;
    return list === undefined || this.#member.store.isLight?.(request) !== false ? read.read() : this.readList({ ...read, key: list.key });
  }

  /** See `MemoryLimits.readList`. For callers that put a long list together from short ones. */
  readList<T>(read: ListRead<T>): T | Promise<T> {
    const { memoryLimits, scheduler } = this.#options;
    return memoryLimits === undefined ? read.read() : memoryLimits.readList(read, () => scheduler.pause("lists"));
  }

  /** A page takes long only at an earlier revision, at which many of the keys may not have existed. */
  #open(request: RangeRequest, bytesMax: number | undefined): RangeResult | LongRange {
    const { store } = this.#member;
    if (bytesMax === undefined) return store.openRange(request);
    const budget = new ReadBudget(bytesMax, SYNC_SCAN_MAX);
    const found = store.range(request, budget);
    return budget.isTooLong ? store.openRange(request) : found;
  }

  async #readInSlices(range: LongRange, bytesMax: number, signal: AbortSignal | undefined): Promise<RangeResult> {
    const { memoryLimits } = this.#options;
    const read = (checkMemory?: (bytes: number) => void) =>
      this.#keysOf(
        range.prepare(() => 0),
        range.slices(),
        { bytesMax, signal, throttle: memoryLimits?.throttleList(), checkMemory },
      );
    try {
      const { kvs, isCut } = await (memoryLimits?.sheddable(read) ?? read());
      return { kvs, more: range.more || isCut, count: range.count };
    } finally {
      range.release();
    }
  }

  /** Reads the keys that the ranges of a transaction have found. @param bytesMax for each range */
  async #withKeys<R extends TxnResult>(result: R, bytesMax: number, signal: AbortSignal | undefined): Promise<R> {
    const responses: OperationResult[] = [];
    for (const one of result.responses) {
      if (one.op === "range" && one.kept !== undefined) {
        const { kvs, isCut } = await this.#keysOf(prepareAll([one.kept]), new BufferedKeys(one.kept).slices(), { bytesMax, signal });
        responses.push({ op: "range", kvs, more: one.more || isCut, count: one.count, revision: one.revision });
      } else responses.push(one);
    }
    return { ...result, responses };
  }

  async #keysOf(
    preparing: Steps,
    slices: Iterable<readonly KeyValue[]>,
    { bytesMax, signal, throttle = UNTHROTTLED, checkMemory }: ListOptions,
  ): Promise<{ kvs: KeyValue[]; isCut: boolean }> {
    const pause = async (): Promise<void> => {
      await this.#options.scheduler.pause();
      signal?.throwIfAborted();
    };
    for (const _ of preparing) await pause();
    const budget = new ReadBudget(bytesMax);
    const kvs: KeyValue[] = [];
    let bytes = 0;
    await throttle.next(() => signal?.throwIfAborted());
    for (const slice of slices) {
      for (const kv of slice) if (budget.take(kv.key.length + kv.value.length)) kvs.push(kv);
      if (budget.isSpent) break;
      throttle.encoded((bytes += replyBytes([slice])));
      checkMemory?.(bytes);
      await throttle.next(pause);
    }
    return { kvs, isCut: budget.isSpent };
  }

  async txn(request: TxnRequest, options?: MemberTxnOptions): Promise<TxnResult & AsOf> {
    return await this.transact(request, options);
  }

  /** Like `txn`, but a read that has nothing to wait for returns or throws at once. */
  transact(request: TxnRequest, options: MemberTxnOptions = {}): Eventually<TxnResult & AsOf> {
    const { signal, serializable = false } = options;
    signal?.throwIfAborted();
    checkTxn(request, this.#options.maxTxnOps);
    if (!isReadOnly(request)) return this.#writeTxn(request, options);
    const barrier = serializable ? undefined : this.#member.readBarrier();
    return barrier === undefined
      ? this.#readTxn(request, options)
      : unlessAborted(barrier, signal).then(() => this.#readTxn(request, options));
  }

  async #writeTxn(request: TxnRequest, { signal, session, hidesPrevious = false }: MemberTxnOptions): Promise<TxnResult & AsOf> {
    if (!hidesPrevious) checkPrevious(this.#member.store, request);
    const { isFromRecipe, isShared } = this.#options.txnAttributes ?? {};
    const { compare, success, failure, extras } = request;
    const command = { kind: "txn", compare, success, failure, extras } as const;
    this.#hasProposed = true;
    this.#changes++;
    let result: TxnResult;
    let revision: number;
    try {
      ({ result, revision } = await unlessAborted(this.#member.propose(command, { session, isFromRecipe, isShared }), signal));
    } catch (error) {
      if (isQuorateError(error) && !mayHaveHappened(error) && signal?.aborted !== true) this.#changes--;
      throw error;
    }
    if (!result.responses.some(isChange)) this.#changes--;
    // The caller will process these keys, so schedule and charge that as a read.
    if (hasLazyList(listsOf(result))) {
      await scheduleRead(this.#options, { read: () => {}, bytesOf: () => BUDGET_BYTES, isOfWrite: true });
    }
    return asOf(result, revision);
  }

  /** Reads the local state, when the scheduler allows it. */
  #readTxn(request: TxnRequest, { signal, leavesLazy = false, bytesMax = Infinity }: MemberTxnOptions): Eventually<TxnResult & AsOf> {
    const { store } = this.#member;
    const read = (): TxnResult & AsOf => {
      const result = store.readTxn(request);
      const [operation, response] = [request.success[0], result.responses[0]];
      // This is how the client reads a range.
      if (operation?.op === "range" && response?.op === "range") {
        // Reading `kvs` of a lazy list would load all its keys at once.
        this.#recordServiceRequest(operation, response.kept !== undefined || response.kvs.length > 0);
      }
      return asOf(result, store.revision);
    };
    const scheduled = (): Eventually<TxnResult & AsOf> =>
      andThen(
        this.#schedule(request, signal, read, (found) => replyBytes(listsOf(found))),
        (result) => (leavesLazy || !isKnownToBeLong(listsOf(result)) ? result : this.#withKeys(result, bytesMax, signal)),
      );
    const searchIfTooLong = (error: unknown): Promise<TxnResult & AsOf> => {
      if (!isReason(error, "tooManyKeys") || unlimitedRanges(request) > 1) throw error;
      return searchInSlices(store, request, this.#options.scheduler.pause, signal);
    };
    try {
      const result = leavesLazy ? scheduled() : this.#asList(request, { signal, read: scheduled, entriesOf: entriesIn });
      return result instanceof Promise ? result.catch(searchIfTooLong) : result;
    } catch (error) {
      return searchIfTooLong(error);
    }
  }

  watch(request: WatchRequest): AsyncIterable<WatchBatch> {
    return { [Symbol.asyncIterator]: () => this.batches(request) };
  }

  /** Opens a watch at once. Its caller must end it. */
  batches(request: WatchRequest): WatchBatches {
    return new WatchBatches(this.#member, request, this.#options.scheduler.pause);
  }

  /** Creates a lease. If the ID exists with the same TTL, renews it, so that a repeated request counts from the repetition. */
  async grant(id: LeaseId, ttlSeconds: number, { signal }: CallOptions = {}): Promise<void> {
    signal?.throwIfAborted();
    if (ttlSeconds > LEASE_TTL_SECONDS_MAX) throw errLeaseTtlTooLarge({ ttlSeconds });
    const wanted = Math.max(ttlSeconds, this.#options.minLeaseTtlSeconds);
    for (let isKnown = this.#member.store.lease(id) !== undefined; ; isKnown = false) {
      if (!isKnown && (await unlessAborted(this.#grantNew(id, wanted), signal))) return;
      const granted = await unlessAborted(this.#renewed(id), signal);
      if (granted === wanted) return;
      if (granted !== null) throw errLeaseExists({ id, ttlSeconds: granted });
    }
  }

  /** @returns false if the ID exists already */
  async #grantNew(id: LeaseId, ttlSeconds: number): Promise<boolean> {
    this.#hasProposed = true;
    try {
      await this.#member.propose({ kind: "leaseGrant", id, ttlSeconds });
      return true;
    } catch (error) {
      if (isQuorateError(error) && error.reason === "leaseExists") return false;
      throw error;
    }
  }

  /** @returns null if the lease has expired in the meantime */
  async #renewed(id: LeaseId): Promise<number | null> {
    try {
      return await this.#member.keepAlive(id);
    } catch (error) {
      if (isQuorateError(error) && error.reason === "leaseNotFound") return null;
      throw error;
    }
  }

  async keepAlive(id: LeaseId, { signal }: CallOptions = {}): Promise<number> {
    signal?.throwIfAborted();
    return unlessAborted(this.#member.keepAlive(id, signal), signal);
  }

  async revoke(id: LeaseId, { signal }: CallOptions = {}): Promise<void> {
    signal?.throwIfAborted();
    this.#hasProposed = true;
    try {
      await unlessAborted(this.#member.propose({ kind: "leaseRevoke", id, term: 0 }), signal);
    } catch (error) {
      if (!isQuorateError(error) || error.reason !== "leaseNotFound") throw error;
    }
  }

  async leaseKeys(id: LeaseId): Promise<readonly Bytes[] | undefined> {
    await this.#member.readBarrier();
    return this.localLeaseKeys(id);
  }

  localLeaseKeys(id: LeaseId): readonly Bytes[] | undefined {
    const lease = this.#member.store.lease(id);
    return lease instanceof LazyLease || lease?.isPartial === true ? undefined : (lease?.keys ?? []);
  }

  async remaining(id: LeaseId, { signal }: CallOptions = {}): Promise<number> {
    signal?.throwIfAborted();
    return unlessAborted(this.#member.leaseRemainingSeconds(id), signal);
  }
}

const asOf = ({ op, succeeded, responses }: TxnResult, revision: number): TxnResult & AsOf => ({ op, succeeded, responses, revision });

function isChange(result: OperationResult): boolean {
  if (result.op === "txn") return result.responses.some(isChange);
  return result.op === "delete" ? result.deleted > 0 : result.op !== "range";
}

/**
 * Checks a revision that a reader knows, and this member does not. Whatever a member has reported is committed, and the barrier waits for
 * everything that is committed. If the revision is still missing then, the store has lost its data or was replaced by another.
 * @throws QuorateError `compacted` with a lower revision, so that the reader starts again; the errors of the barrier
 */
export async function checkRevisionExists(member: Member, revision: number, signal: AbortSignal | undefined): Promise<void> {
  await unlessAborted(member.readBarrier(), signal);
  if (member.store.revision < revision) throw errCompacted({ compactRevision: member.store.revision });
}

/** A watch yields after a batch of this size. */
const LARGE_BYTES = 16 * 1024;

/** Not a generator, because a generator cannot be ended while it waits for an event. */
class WatchBatches implements AsyncIterator<WatchBatch, undefined> {
  readonly #open: () => WatchReader;
  readonly #reader: WatchReader;
  readonly #pause: () => Promise<void>;
  readonly #close = (): void => this.#reader.close();
  readonly #signal: AbortSignal | undefined;
  /** Set until the first batch, if the watch resumes after a revision that the member does not have. */
  #checkStart: (() => Promise<void>) | undefined;
  /** Whether the last batch was large or slow to find. A watch that replays history may have many more ready. */
  #wasLarge = false;
  /** Whether it is scanning past changes, rather than waiting for new ones. */
  isBusy = false;

  constructor(member: Member, { signal, resumes, ...options }: WatchRequest, pause: () => Promise<void>) {
    const { key, end } = options;
    this.#open = () => new WatchReader(member.store, { ...options, range: { key, end } });
    this.#reader = this.#open();
    this.#pause = pause;
    this.#signal = signal;
    const known = options.startRevision - 1;
    if (resumes && known > member.store.revision) this.#checkStart = () => checkRevisionExists(member, known, signal);
    if (signal?.aborted) this.#reader.close();
    signal?.addEventListener("abort", this.#close);
  }

  async next(): Promise<IteratorResult<WatchBatch, undefined>> {
    if (this.#checkStart !== undefined) await this.#start(this.#checkStart);
    if (this.#wasLarge) await this.#pause();
    for (;;) {
      const step = await this.#reader.next();
      if (step.kind === "events") {
        this.#wasLarge = step.keysSkipped !== undefined || eventsBytes(step.events) >= LARGE_BYTES;
        if (step.events.length > 0) return { done: false, value: step };
        this.isBusy = true;
        await this.#pause();
        this.isBusy = false;
        continue;
      }
      this.#signal?.removeEventListener("abort", this.#close);
      if (step.kind === "lost") {
        // A revoked read permission also ends the watch as compacted. Reopening it throws the real error in that case.
        this.#open().close();
        throw errCompacted({ compactRevision: step.compactRevision });
      }
      return DONE;
    }
  }

  async return(): Promise<IteratorResult<WatchBatch, undefined>> {
    this.#signal?.removeEventListener("abort", this.#close);
    this.#reader.close();
    return DONE;
  }

  async #start(check: () => Promise<void>): Promise<void> {
    this.#checkStart = undefined;
    try {
      await check();
    } catch (error) {
      await this.return();
      if (this.#signal?.aborted !== true) throw error;
    }
  }
}

const DONE = { done: true, value: undefined } as const;

/** Rejects as soon as the signal fires. The work itself continues. */
function unlessAborted<W extends Promise<unknown> | undefined>(work: W, signal: AbortSignal | undefined): W {
  return work === undefined || signal === undefined ? work : (raceWith(signal, work) as W);
}

async function raceWith<T>(signal: AbortSignal, work: Promise<T>): Promise<T> {
  let stop = (): void => {};
  const aborted = new Promise<never>((_, reject) => {
    stop = () => reject(signal.reason as Error);
    if (signal.aborted) stop();
    else signal.addEventListener("abort", stop);
  });
  try {
    return await Promise.race([work, aborted]);
  } finally {
    signal.removeEventListener("abort", stop);
  }
}
