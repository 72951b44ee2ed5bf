/**
 * Builds a transaction: conditions, what to do if all of them are met, and what to do otherwise. Everything takes effect at one revision,
 * or nothing does.
 */
import { type Bytes, toUint8Array } from "../../core/bytes/bytes.ts";
import { utf8Encode } from "../../core/bytes/utf8.ts";
import { type QuorateError, errBadField, errReceiptExpired, errStaleHolder, errUnsupported } from "../../core/errors.ts";
import type { CallOptions, Host, RecipeContext } from "../../core/recipes/client-port.ts";
import { type Duration, milliseconds } from "../../core/recipes/durations.ts";
import { randomLease } from "../../core/recipes/session/random-lease.ts";
import { type Extendable, acknowledgeWith } from "../operations/acknowledge-with.ts";
import { operationStore } from "../operations/operation.ts";
import { addTxn, observeChain } from "../operations/uncommitted.ts";
import type { GivenAs, IfGiven } from "../overloads.ts";
import { appendOp, createdAt, deleteOp, isAt, keysUnder, modifiedAt, oneKey, putOp, rangeOp } from "../../core/recipes/requests.ts";
import { decodeText, encodeText, plainTextOf } from "../../core/values/text.ts";
import { decodeKey, encodeKey } from "./key-names.ts";
import { bytes } from "./values.ts";
import type { Compare, KeyValue, LeaseId, Operation, OperationResult, TxnRequest } from "../../core/store/command.ts";
import type { TxnOptions, ClientStore } from "../wire/wire.ts";
import { isPromiseLike } from "../../core/recipes/callbacks.ts";
import { refuseOptions, refuseUnknown } from "../../core/recipes/unknown-options.ts";

/** A value as text or bytes. Text is encoded as UTF-8. */
export type Data = string | Uint8Array;

/** A key with the type of its value, from `keys.at(key)`. Transactions take it wherever they take a key. */
// `any`, so that `TypedKey<In>` is assignable to and from the key of any codec with that input.
// eslint-disable-next-line typescript/no-explicit-any
export interface TypedKey<In, Out = any> {
  /** Including the prefix. */
  readonly key: string;
  encode(this: void, value: In): Bytes | Promise<Bytes>;
  /** Needed to read the key with a lock. */
  decode?(this: void, value: Bytes): Out | Promise<Out>;
}

type AnyKey = string | TypedKey<never>;

/** Options for a key that a transaction writes. */
export interface TxnPutOptions {
  /** Lease or session to attach the key to. Cannot be combined with `ttl`. */
  readonly lease?: LeaseId | { readonly id: LeaseId } | undefined;
  /**
   * Delete the key after this time, at least 1 s. The key gets a lease of its own. Fails with `tooManyLeases` beyond 90% of the store's
   * lease limit: about 118,000 keys with 512 MB of memory.
   */
  readonly ttl?: Duration | undefined;
  /** Keep the key's lease, and so its time of expiry. The key must exist. Cannot be combined with `lease` or `ttl`. */
  readonly keepLease?: boolean | undefined;
}

/** Options of a message that a transaction adds. */
export interface TxnMessageOptions {
  /** Time before the message is delivered. Default: none. */
  readonly delay?: Duration | undefined;
  /** Time of the delivery, instead of `delay`: also as RFC 3339 text, or in ms since 1970. A past time means now. */
  readonly at?: Date | string | number | undefined;
  /** From 0, which is delivered first, to 9. Default 5. */
  readonly priority?: number | undefined;
  /** Messages of a group are delivered in order, one at a time. */
  readonly group?: string | undefined;
}

/** A queue, as a transaction sees it. */
export interface TxnQueue<In> {
  /**
   * Returns the operation that adds a message. Only Quorate's own API has it. Call `txn.enqueue` instead.
   * @param context of the transaction, whose store gets the message
   */
  enqueueOperation(value: In, options?: TxnMessageOptions, context?: RecipeContext): Promise<Operation>;
}

/** A topic, as a transaction sees it. */
export interface TxnTopic<In> {
  /** Returns the operation that publishes an event. Only Quorate's own API has it. Call `txn.publish` instead. */
  publishOperation(value: In): Promise<Operation>;
}

/** Creates an operation when the transaction is sent, because it needs a codec, which may be asynchronous, or a lease. */
type Deferred = (context: RecipeContext, options: CallOptions) => Promise<Operation>;

/** The placeholder of a deferred operation has this field. */
interface Placeholder {
  readonly deferred?: Deferred;
}

/** Result of one operation of a transaction. That of `publish` is an `append`, and that of `enqueue` one with the `id` of the message. */
export type TxnStep =
  | { did: "put" }
  | { did: "append"; key: string; id?: string }
  | { did: "delete"; deleted: number }
  | { did: "get"; found: readonly TxnFound[] };

/** A key that a transaction has read. */
export interface TxnFound {
  /** The whole key, including any prefix. */
  key: string;
  /** The value as text. Reading it throws `badValue` if the value is not UTF-8. */
  text: string;
  /** The value as it is stored. */
  bytes: Uint8Array<ArrayBuffer>;
  /** Revision of the key's last change. */
  revision: number;
  /** Revision at which the key was created. */
  created: number;
  /** Number of writes since the key was created, including the first. */
  version: number;
}

/** Result of a transaction. */
export interface TxnDone {
  /** Whether all conditions were met. */
  succeeded: boolean;
  /** Revision of the store after the transaction. */
  revision: number;
  /** Results of the operations that were carried out, in order. `acknowledge` adds operations of its own, so call it last. */
  steps: readonly TxnStep[];
}

/** Something a transaction can depend on: a hold, such as a lock or a leadership, or a message taken from a queue. */
export interface Guard {
  guard(txn: TxnRequest): TxnRequest;
}

/** A guard, and what it has added to a transaction. */
interface AppliedGuard {
  readonly guard: Guard & Extendable;
  readonly lost: () => QuorateError;
  parts: TxnRequest;
  /** Receipt from which the parts were made, if the guard is a message. */
  receipt: string | undefined;
}

const NOTHING: TxnRequest = { compare: [], success: [], failure: [] };

/** The operations of one branch of a transaction. */
export class TxnBranch {
  /** The operations added so far, in order. */
  readonly operations: Operation[] = [];

  /** Writes a key. */
  put(key: string, value: Data, options?: TxnPutOptions): this;
  /** Writes a key of `keys.at`, with a value of its type. `commit` fails with `badValue` if it has another type. */
  put<In>(key: TypedKey<In>, value: NoInfer<In>, options?: TxnPutOptions): this;
  /** @hidden Makes the compiler name the wrong option: see client/overloads.ts. */
  put<Given, In>(
    key: GivenAs<Given, string, string, TypedKey<In>>,
    value: NoInfer<IfGiven<Given, string, Data, In>>,
    options?: TxnPutOptions,
  ): this;
  put(key: AnyKey, value: unknown, options: TxnPutOptions = {}): this {
    refuseUnknown("txn.put", options, ["lease", "ttl", "keepLease"]);
    const { ttl, keepLease } = options;
    const lease = leaseIdOf(options.lease);
    const encode = (typeof key === "object" ? key.encode : dataOf) as TypedKey<unknown>["encode"];
    if (encode === dataOf && ttl === undefined) return this.#add(putOp(keyOf(key), dataOf(value as Data), lease, keepLease));
    const seconds = ttlSecondsOf(ttl, lease);
    return this.#add(
      placeholder(async (context, call) => {
        const put = putOp(keyOf(key), await encode(value), lease, keepLease);
        if (seconds === undefined) return put;
        if (operationStore(context)) return { ...put, ttl: utf8Encode(`${seconds}s`) };
        const id = randomLease(context);
        await context.store.grant(id, seconds, call);
        return { ...put, lease: id };
      }),
    );
  }

  /** Writes a new key: `prefix`, and the revision in 20 digits. Such keys sort in the order of writing. */
  append(prefix: string, value: Data, options: { readonly suffix?: string; readonly lease?: TxnPutOptions["lease"] } = {}): this {
    refuseUnknown("txn.append", options, ["suffix", "lease"]);
    const { suffix, lease } = options;
    return this.#add(appendOp(encodeKey(prefix), encodeKey(suffix ?? ""), dataOf(value), leaseIdOf(lease)));
  }

  /** Deletes a key. */
  delete(key: AnyKey): this {
    refuseOptions("txn.delete", arguments[1]);
    return this.#add(deleteOp(oneKey(keyOf(key))));
  }

  /** Deletes all keys with this prefix. */
  deleteAll(prefix: string): this {
    refuseOptions("txn.deleteAll", arguments[1]);
    return this.#add(deleteOp(keysUnder(encodeKey(prefix))));
  }

  /** Reads a key. */
  get(key: AnyKey): this {
    refuseOptions("txn.get", arguments[1]);
    return this.#add(rangeOp(oneKey(keyOf(key))));
  }

  /** Reads all keys with this prefix, or the first `limit`. With `reverse`, it begins with the last key. */
  list(prefix: string, options: { readonly limit?: number; readonly reverse?: boolean } = {}): this {
    refuseUnknown("txn.list", options, ["limit", "reverse"]);
    const { limit = 0, reverse } = options;
    return this.#add(rangeOp(keysUnder(encodeKey(prefix)), { limit, sortOrder: reverse ? "descend" : "none" }));
  }

  #add(operation: Operation): this {
    this.operations.push(operation);
    return this;
  }
}

/** A transaction. Operations added to it directly are carried out if all conditions are met. */
export class Txn extends TxnBranch {
  readonly #store: ClientStore;
  readonly #host: Host | undefined;
  readonly #compare: Compare[] = [];
  readonly #guards: AppliedGuard[] = [];
  readonly #otherwise = new TxnBranch();
  /** Async functions of `else` that have not succeeded. */
  readonly #filling = new Set<PromiseLike<unknown>>();
  /** Each ends the duty to commit that a message or hold has imposed. */
  readonly #untrack: (() => void)[] = [];
  #isDiscarded = false;
  /** Whether the latest call of its chain has not returned. */
  #isUnfinished = false;

  /** @param host needed for typed keys, `ttl`, `enqueue` and `publish` */
  constructor(store: ClientStore, host?: Host) {
    super();
    this.#store = store;
    this.#host = host;
  }

  /**
   * Adds a message to a queue, or a run of a job, in the store and namespace of this transaction. `commit` fails with `queueFull`, and
   * writes nothing, if the queue has no room. Not available with etcd.
   */
  enqueue<In>(queue: TxnQueue<In>, value: NoInfer<In>, options?: TxnMessageOptions): this {
    refuseUnknown("txn.enqueue", options, ["delay", "at", "priority", "group"]);
    this.operations.push(placeholder((context) => queue.enqueueOperation(value, options, context)));
    return this;
  }

  /**
   * Publishes an event, in the store and namespace of this transaction. Its number is the `revision` that `commit` returns, so each topic
   * can get only one. Not available with etcd.
   */
  publish<In>(topic: TxnTopic<In>, value: NoInfer<In>): this {
    refuseOptions("txn.publish", arguments[2]);
    this.operations.push(placeholder(() => topic.publishOperation(value)));
    return this;
  }

  /** Only if the key was last changed at this revision; 0: if it does not exist. */
  ifRevision(key: AnyKey, revision: number): this {
    return this.#if(modifiedAt(keyOf(key), revision));
  }

  /** Only if the key does not exist. */
  ifAbsent(key: AnyKey): this {
    return this.#if(createdAt(keyOf(key), 0));
  }

  /** Only if the key exists. */
  ifPresent(key: AnyKey): this {
    return this.#if({ ...oneKey(keyOf(key)), target: "create", operator: "greater", value: 0 });
  }

  /** Only if the key has this value. */
  ifValue(key: string, value: Data): this {
    return this.#if(isAt("value", oneKey(encodeKey(key)), dataOf(value)));
  }

  /**
   * Only if a lock, leadership or other hold is not lost. Otherwise `commit` fails with `staleHolder`, or carries out the operations of
   * `else` if there are any.
   * @throws QuorateError `sessionLost` if it is already known to be lost
   */
  ifHeld(hold: Guard): this {
    return this.#guardedBy(hold, errStaleHolder);
  }

  /**
   * Acknowledges a message, if it still belongs to this consumer. Effects inside the store therefore happen exactly once. Otherwise
   * `commit` fails with `receiptExpired`, or carries out the operations of `else` if there are any.
   */
  acknowledge(delivery: Guard): this {
    return this.#guardedBy(delivery, errReceiptExpired);
  }

  /** What to do if a condition is not met. If `fill` is async, `commit` waits for it. */
  else(fill: (branch: TxnBranch) => unknown): this {
    const filled = fill(this.#otherwise);
    if (!isPromiseLike(filled)) return this;
    this.#filling.add(filled);
    filled.then(
      () => this.#filling.delete(filled),
      () => {}, // `commit` throws it
    );
    return this;
  }

  /** The request, for functions that take a transaction. @throws QuorateError `unsupported` with typed values, `ttl`, `enqueue` or `publish` */
  request(): TxnRequest {
    if (this.#isDeferred()) throw errUnsupported("typed values, ttl, enqueue and publish need commit()");
    if (this.#filling.size > 0) throw errUnsupported("an async else needs commit()");
    this.#close(); // the caller sends it
    return { compare: this.#compare, success: this.operations, failure: this.#otherwise.operations };
  }

  /**
   * Sends the transaction.
   * @throws QuorateError `staleHolder` or `receiptExpired` if a guard was lost; if `isUnknown(error)` is true, the transaction may have
   * been applied
   */
  commit(options: TxnOptions = {}): Promise<TxnDone> {
    refuseUnknown("txn.commit", options, ["idempotencyKey", "signal"]);
    return this.commitWith(options);
  }

  /** @internal Like `commit`, with options that have been checked. */
  protected commitWith(options: TxnOptions): Promise<TxnDone> {
    this.#close();
    const guards = this.#guards.map(({ guard }) => guard);
    // Not `async`, because the observer of a message must see whether the caller awaits this promise.
    return acknowledgeWith(guards, options.signal, () => this.#send(options));
  }

  /** Abandons the transaction. A handler or locked function fails if it leaves writes that are neither committed nor discarded. */
  discard(): void {
    this.#isDiscarded = true;
    this.#close();
  }

  /**
   * @internal Makes the function that runs with a message or hold responsible for this transaction.
   * @returns what to continue the chain with
   */
  trackUnder(guard: object): this {
    const untrack = addTxn(guard, { hasWrites: () => !this.#isUnfinished && this.#hasOwnWrites() });
    if (untrack === undefined) return this;
    this.#untrack.push(untrack);
    return observeChain(this, (isUnfinished) => (this.#isUnfinished = isUnfinished));
  }

  #close(): void {
    for (const untrack of this.#untrack.splice(0)) untrack();
  }

  async #send(options: TxnOptions): Promise<TxnDone> {
    if (this.#isDiscarded) throw errUnsupported("the transaction was discarded: start a new one");
    for (const filled of this.#filling) await filled;
    this.#updateReceipts();
    const { succeeded, revision, responses } = await this.#store.txn(
      this.#host && this.#isDeferred() ? await this.#resolved(this.#host, options) : this.request(),
      // A message is not extended during its commit, and others may be waiting for a hold.
      { ...options, ...(this.#guards.length > 0 && { lane: "release" }) },
    );
    // With an `else` branch, a failed guard is not an error: the branch has handled it.
    if (!succeeded && this.#otherwise.operations.length === 0) await this.#checkGuards(options);
    return { succeeded, revision, steps: responses.map(stepOf) };
  }

  #hasOwnWrites(): boolean {
    const all = [...this.operations, ...this.#otherwise.operations];
    return all.some((one) => one.op !== "range" && !this.#guards.some(({ parts }) => parts.success.includes(one)));
  }

  #isDeferred(): boolean {
    return [...this.operations, ...this.#otherwise.operations].some((one) => (one as Placeholder).deferred);
  }

  async #resolved(host: Host, { signal }: CallOptions): Promise<TxnRequest> {
    const resolve = ({ operations }: TxnBranch): Promise<Operation[]> =>
      Promise.all(operations.map(async (one) => (one as Placeholder).deferred?.({ store: this.#store, host }, { signal }) ?? one));
    return { compare: this.#compare, success: await resolve(this), failure: await resolve(this.#otherwise) };
  }

  #if(compare: Compare): this {
    this.#compare.push(compare);
    return this;
  }

  #guardedBy(guard: Guard & Extendable, lost: () => QuorateError): this {
    const parts = guard.guard(NOTHING);
    this.#compare.push(...parts.compare);
    this.operations.push(...parts.success);
    this.#guards.push({ guard, lost, parts, receipt: guard.receipt });
    return this.trackUnder(guard);
  }

  /** Replaces the parts of extended messages. The others stay, because a retry with an idempotency key must be the same request. */
  #updateReceipts(): void {
    for (const applied of this.#guards) {
      const { guard, parts, receipt } = applied;
      if (guard.receipt === receipt) continue;
      applied.receipt = guard.receipt;
      applied.parts = guard.guard(NOTHING);
      this.#compare.splice(this.#compare.indexOf(parts.compare[0]!), parts.compare.length, ...applied.parts.compare);
      this.operations.splice(this.operations.indexOf(parts.success[0]!), parts.success.length, ...applied.parts.success);
    }
  }

  /** Checks whether a guard caused the failure. A lost guard never becomes valid again, so a later read is reliable. */
  async #checkGuards({ signal }: TxnOptions): Promise<void> {
    for (const { parts, lost } of this.#guards) {
      const { compare } = parts;
      const isOnly = compare.length === this.#compare.length;
      if (isOnly || !(await this.#store.txn({ ...NOTHING, compare }, { signal })).succeeded) throw lost();
    }
  }
}

function placeholder(deferred: Deferred): Operation {
  return { deferred } as unknown as Operation;
}

function keyOf(key: AnyKey): Bytes {
  return encodeKey(typeof key === "object" ? key.key : key);
}

/** Converts the `lease` of a put. @throws QuorateError `badField` for another object, which must not pass as no lease */
export function leaseIdOf(lease: TxnPutOptions["lease"]): LeaseId | undefined {
  if (typeof lease !== "object" || lease === null) return lease;
  if (lease.id === undefined) throw errBadField("lease", "lease must be a session or the ID of a lease, such as hold.session");
  return lease.id;
}

/** Converts the `ttl` of a put. @throws QuorateError `badField` */
export function ttlSecondsOf(ttl: Duration | undefined, lease: LeaseId | undefined): number | undefined {
  if (ttl === undefined) return undefined;
  if (lease !== undefined) throw errBadField("ttl", "ttl must not be combined with lease");
  const seconds = Math.ceil(milliseconds(ttl, "ttl") / 1_000);
  if (seconds < 1) throw errBadField("ttl", "ttl: must be at least 1s");
  return seconds;
}

function stepOf(result: OperationResult & { readonly id?: string }): TxnStep {
  switch (result.op) {
    case "range":
      return { did: "get", found: result.kvs.map(foundOf) };
    case "delete":
      return { did: "delete", deleted: result.deleted };
    case "append":
      return { did: "append", key: decodeKey(result.key), ...(result.id !== undefined && { id: result.id }) };
    default:
      return { did: "put" };
  }
}

function foundOf({ key, value, modRevision, createRevision, version }: KeyValue): TxnFound {
  const found = { key: decodeKey(key), bytes: toUint8Array(value), revision: modRevision, created: createRevision, version };
  const text = plainTextOf(value);
  if (text !== undefined) return { ...found, text };
  // The transaction has taken effect, so it must not fail.
  return Object.defineProperty(found as TxnFound, "text", { get: () => decodeText(value) });
}

export function dataOf(data: Data): Bytes {
  return typeof data === "string" ? encodeText(data) : bytes.encode(data);
}
