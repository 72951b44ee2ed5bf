/**
 * Keys under a prefix, with values of one type: read, write under conditions, list and watch. Each entry has the revision of its last
 * change; a write that gives this revision succeeds only if the key has not changed since.
 */
import { type Bytes, prefixEnd, successor, toUint8Array } from "../../core/bytes/bytes.ts";
import { utf8Decode } from "../../core/bytes/utf8.ts";
import { type QuorateError, errBadField, errConflict, errReceiptExpired, isReason } from "../../core/errors.ts";
import type { AsOf, CallOptions, ReadOptions, RecipeContext, WatchRequest } from "../../core/recipes/client-port.ts";
import type { Duration } from "../../core/recipes/durations.ts";
import { isCompacted, withRetries } from "../../core/recipes/retry.ts";
import { deleteOp, foundAt, keysUnder, modifiedAt, oneKey, putOp, rangeOp, readOf, txnOf } from "../../core/recipes/requests.ts";
import { randomLease } from "../../core/recipes/session/random-lease.ts";
import type { KeyRange, KeyValue, LeaseId, Operation } from "../../core/store/command.ts";
import type { WatchEvent } from "../../core/store/watch/watcher.ts";
import { operationStore } from "../operations/operation.ts";
import { callOf } from "../wire/calls.ts";
import { alwaysRetried, retriedIfRecognized } from "../wire/request-id.ts";
import { acknowledgeWith } from "../operations/acknowledge-with.ts";
import { type Guard, type TypedKey, leaseIdOf, ttlSecondsOf } from "./txn.ts";
import { decodeKey, encodeKey } from "./key-names.ts";
import type { Codec } from "./values.ts";
import type { OperationStore, TxnOptions, ClientStore } from "../wire/wire.ts";
import { type Decoded, decodeValue, keySource, logBadValue, tryDecode, withValue } from "./decode.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";
import { withGrant } from "../operations/prefix-grant.ts";

/** A key with its value. */
export interface Entry<T> {
  /** Key without the prefix. */
  key: string;
  /** The decoded value. In a list, reading it throws `badValue` if it has another type. */
  value: T;
  /** Revision of the last change. */
  revision: number;
  /** Revision at which the key was created. */
  created: number;
  /** Number of writes since the key was created, including the first. */
  version: number;
  /** Lease that the key is attached to. */
  lease: LeaseId | null;
}

/** Options for reading keys. */
export interface GetOptions extends ReadOptions {
  /** Read the state as of this revision. Fails with `compacted` if that history is gone. */
  atRevision?: number;
}

/** Options for writing or deleting a key. */
export interface WriteOptions extends TxnOptions {
  /** Write only if the key was last changed at this revision; 0: only if it does not exist. */
  ifRevision?: number | undefined;
  /** A taken or pushed message to acknowledge atomically with the write. If that is too late, the write fails with `receiptExpired`. */
  ack?: (Guard & { readonly receipt: string }) | undefined;
}

/** Options of `Keys.put`. */
export interface PutOptions extends WriteOptions {
  /** Lease or session to attach the key to. The key is deleted when it expires or is revoked. Cannot be combined with `ttl`. */
  lease?: LeaseId | { id: LeaseId } | undefined;
  /**
   * Delete the key after this time, at least 1 s. The key gets a lease of its own. Fails with `tooManyLeases` beyond 90% of the store's
   * lease limit: about 118,000 keys with 512 MB of memory.
   */
  ttl?: Duration | undefined;
}

/** The entries under a prefix, as of one revision. */
export interface Listing<T> {
  /** Sorted by key; descending with `reverse`. */
  entries: readonly Entry<T>[];
  /** Revision as of which the list is complete. */
  revision: number;
}

/** Options of `Keys.list` and `Keys.all`. */
export interface ListOptions extends GetOptions {
  /** Number of entries per request. Default 500. */
  pageSize?: number;
  /** Maximum number of entries. Default: all. */
  limit?: number | undefined;
  /** Begin with the last key. */
  reverse?: boolean | undefined;
}

/** Options of `Keys.watch`. */
export interface WatchOptions extends CallOptions, Pick<WatchRequest, "onFollowing"> {
  /** Start after this revision. Default: start with the current state. */
  after?: number;
  /** @internal See `WatchRequest`. */
  onInterrupted?: (() => void) | undefined;
}

/** A change of one key. */
export type Change<T> = { type: "put"; key: string; entry: Entry<T> } | { type: "delete"; key: string };

/**
 * A step of a watch. `reset` has the complete current state, which replaces the earlier one. `changes` has the changes of whole revisions,
 * in order.
 */
export type WatchStep<T> =
  | { kind: "reset"; entries: readonly Entry<T>[]; revision: number }
  | { kind: "changes"; changes: readonly Change<T>[]; revision: number };

const READ_OPTIONS = ["atRevision", "minRevision", "serializable", "signal"] as const;
const WRITE_OPTIONS = ["ifRevision", "ack", "idempotencyKey", "signal"] as const;

const PAGE_SIZE = 500;
/** Growth factor and limit of the backoff between the attempts of an update. */
const BACKOFF_FACTOR = 3;
const BACKOFF_MS_MAX = 2_000;
/** Keys that a URL cannot end with, or that may be too long for one. */
const NOT_IN_URL = /^\.{0,2}$|.{999}/;

/** The keys under a prefix, with values of type `T`. */
export class Keys<T, In = T> {
  /** Put in front of every key. */
  readonly prefix: string;
  readonly #context: RecipeContext & { readonly store: ClientStore };
  readonly #codec: Codec<T, In>;
  readonly #start: Bytes;

  constructor(context: RecipeContext & { readonly store: ClientStore }, prefix: string, codec: Codec<T, In>) {
    this.#context = context;
    this.prefix = prefix;
    this.#codec = codec;
    this.#start = encodeKey(prefix);
  }

  /** The keys under a longer prefix: this one, followed by `prefix`. */
  under(prefix: string): Keys<T, In> {
    return new Keys(this.#context, this.prefix + prefix, this.#codec);
  }

  /** One of the keys, for transactions: `txn.put(users.at("ada"), user)`. */
  at(key: string): TypedKey<In, T> {
    return {
      key: utf8Decode(this.#one(key).key),
      encode: (value) => this.#codec.encode(value),
      decode: (value) => this.#codec.decode(value),
    };
  }

  /** The same keys, read and written through a codec that wraps the current one. */
  withCodec<U, UIn = U>(wrap: (codec: Codec<T, In>) => Codec<U, UIn>): Keys<U, UIn> {
    return new Keys(this.#context, this.prefix, wrap(this.#codec));
  }

  /** Reads a key. @returns null if the key does not exist @throws QuorateError `badValue` if the value has another type */
  async get(key: string, options: GetOptions = {}): Promise<Entry<T> | null> {
    refuseUnknown("keys.get", options, READ_OPTIONS);
    const { atRevision = 0, ...more } = options;
    const [kv] = (await this.#context.store.range(readOf(this.#one(key), { revision: atRevision }), more)).kvs;
    return kv === undefined ? null : this.#entry(kv, await this.#value(kv));
  }

  /** Writes a key. @returns the revision of the write @throws QuorateError `conflict` if `ifRevision` is not the current revision */
  async put(key: string, value: In, options: PutOptions = {}): Promise<number> {
    refuseUnknown("keys.put", options, [...WRITE_OPTIONS, "lease", "ttl"]);
    return this.#putBytes(key, await this.#codec.encode(value), options);
  }

  async #putBytes(key: string, encoded: Bytes, options: PutOptions): Promise<number> {
    const { ttl, lease } = options;
    let id = leaseIdOf(lease);
    const seconds = ttlSecondsOf(ttl, id);
    if (seconds !== undefined) {
      const name = encodeURIComponent(utf8Decode(this.#one(key).key));
      const store = NOT_IN_URL.test(name) ? undefined : operationStore(this.#context);
      if (store !== undefined) return this.#putAt(store, `/v1/kv/${name}?ttl=${seconds}s`, key, encoded, options);
      id = randomLease(this.#context);
      await this.#context.store.grant(id, seconds, { signal: options.signal });
    }
    const { revision } = await this.#write(key, putOp(this.#one(key).key, encoded, id), options);
    return revision;
  }

  /** Deletes a key. @returns whether it existed @throws QuorateError `conflict` if `ifRevision` is not the current revision */
  async delete(key: string, options: WriteOptions = {}): Promise<boolean> {
    refuseUnknown("keys.delete", options, WRITE_OPTIONS);
    const { response } = await this.#write(key, deleteOp(this.#one(key)), options);
    return response?.op === "delete" && response.deleted > 0;
  }

  /**
   * Reads a value, calls `change`, and writes its result. On a conflict, retries with randomized exponential backoff. If a schema
   * transforms values, the parts that `change` leaves unchanged are not transformed again.
   * @param change gets null if the key does not exist. It may be called more than once. If it throws, the update fails with that error
   * @param options with a `ttl`, the key is deleted after this time; otherwise it keeps its lease
   * @returns the revision of the write
   */
  async update(
    key: string,
    change: (value: T | null) => In | Promise<In>,
    options: CallOptions & Pick<PutOptions, "ttl"> = {},
  ): Promise<number> {
    const { store, host } = this.#context;
    refuseUnknown<PutOptions>("keys.update", options, ["ttl", "ack", "idempotencyKey", "signal"]);
    const codec = this.#codec;
    for (let conflicts = 1; ; conflicts++) {
      const startMs = host.monotonicMs();
      const { kvs } = await store.range(readOf(this.#one(key)), options).catch((error: unknown) => {
        throw withGrant(error, (read) => `${read},write`);
      });
      const [seen] = kvs;
      const value = await change((seen && (await this.#value(seen))) ?? null);
      const encoded = await (seen && codec.encodeUpdate ? codec.encodeUpdate(value, seen.value) : codec.encode(value));
      try {
        const lease = options.ttl === undefined ? seen?.lease : undefined;
        return await this.#putBytes(key, encoded, { ...options, ifRevision: seen?.modRevision ?? 0, lease });
      } catch (error) {
        if (!isReason(error, "conflict")) throw error;
      }
      // Callers collide if their attempts overlap, so the backoff scales with the duration of an attempt.
      const windowMs = Math.min(Math.max(host.monotonicMs() - startMs, 1) * BACKOFF_FACTOR ** conflicts, BACKOFF_MS_MAX);
      await host.sleep((windowMs * host.randomBytes(1)[0]!) / 256, options.signal);
    }
  }

  /** Reads all entries at one revision, sorted by key. */
  async all(options: ListOptions = {}): Promise<Listing<T>> {
    const { entries, revision } = await this.#all(options);
    return { entries: entries.map(listedEntry), revision };
  }

  async #all(options: ListOptions): Promise<Listing<Decoded<T>>> {
    const pages: Entry<Decoded<T>>[] = [];
    let revision = 0;
    for await (const page of this.#pages(options)) {
      pages.push(...page.entries);
      revision = page.revision;
    }
    return { entries: pages, revision };
  }

  /**
   * Yields all entries at one revision, page by page. They are sorted by key.
   * @throws QuorateError `compacted` if that revision is compacted between two pages
   */
  async *list(options: ListOptions = {}): AsyncGenerator<Entry<T>, void, void> {
    for await (const { entries } of this.#pages(options)) yield* entries.map(listedEntry);
  }

  /** Counts the keys. */
  async count(options: GetOptions = {}): Promise<number> {
    refuseUnknown("keys.count", options, READ_OPTIONS);
    const { atRevision = 0, ...more } = options;
    return (await this.#context.store.range(readOf(keysUnder(this.#start), { revision: atRevision, countOnly: true }), more)).count;
  }

  /**
   * Yields the current state, and then every change. There are no gaps or duplicates, across connections and endpoints. If the history that
   * it needs has been compacted, or the store has lost its data, it yields a `reset` with the current state. Ends without an error when the
   * signal fires. A value of another type is logged and left out.
   */
  async *watch(options: WatchOptions = {}): AsyncGenerator<WatchStep<T>, void, void> {
    refuseUnknown("keys.watch", options, ["after", "signal", "onFollowing"]);
    for await (const step of this.watchDecoded(options)) {
      if (step.kind === "reset") {
        yield { ...step, entries: step.entries.flatMap(validEntry) };
        continue;
      }
      const changes = step.changes.flatMap(validChange);
      if (changes.length > 0) yield { ...step, changes };
    }
  }

  /** @internal Like `watch`, but includes the values that cannot be decoded. */
  async *watchDecoded({ after, signal, onFollowing, onInterrupted }: WatchOptions): AsyncGenerator<WatchStep<Decoded<T>>, void, void> {
    const { store } = this.#context;
    let from = after;
    while (!signal?.aborted) {
      try {
        if (from === undefined) {
          const { entries, revision } = await withRetries(this.#context, () => this.#all({ signal }), { signal, until: Infinity });
          yield { kind: "reset", entries, revision };
          from = revision;
        }
        const request = { ...keysUnder(this.#start), startRevision: from + 1, resumes: true, signal, onFollowing, onInterrupted };
        for await (const { events, revision } of store.watch(request)) {
          yield { kind: "changes", changes: await Promise.all(events.map((event) => this.#change(event))), revision };
          from = revision;
        }
      } catch (error) {
        if (signal?.aborted) return;
        if (!isCompacted(error)) throw error;
        from = undefined;
      }
    }
  }

  async *#pages(given: ListOptions): AsyncGenerator<Listing<Decoded<T>>, void, void> {
    refuseUnknown("listing keys", given, [...READ_OPTIONS, "pageSize", "limit", "reverse"]);
    const { pageSize = PAGE_SIZE, atRevision = 0, limit = Infinity, reverse, ...options } = given;
    if (!(limit >= 1) || limit % 1) throw errBadField("limit", `limit must be a whole number from 1; it is ${limit}`);
    const sortOrder = reverse ? "descend" : "none";
    for (let key = this.#start, end = prefixEnd(key), revision = atRevision, left = limit; ;) {
      // An empty prefix means the whole keyspace, which begins with the smallest possible key.
      const range = { key: key === "" ? ("\0" as Bytes) : key, end };
      // A page size of 0 means no pages.
      const size = left === Infinity ? pageSize : Math.min(pageSize || left, left);
      const page = await this.#context.store.range(readOf(range, { revision, limit: size, sortOrder }), options);
      revision ||= page.revision;
      yield { entries: await Promise.all(page.kvs.map((kv) => this.#decoded(kv))), revision };
      left -= page.kvs.length;
      if (!page.more || left === 0) return;
      const last = page.kvs.at(-1)!.key;
      if (reverse) end = last;
      else key = successor(last);
    }
  }

  /** Writes a key through its own URL, which grants the lease in the same request. */
  async #putAt(store: OperationStore, path: string, key: string, value: Bytes, options: PutOptions): Promise<number> {
    const { ifRevision, ack, signal } = options;
    // A conditional write is also retried after an unknown outcome.
    const identity = (ifRevision === undefined ? retriedIfRecognized : alwaysRetried)(this.#context.host, options.idempotencyKey);
    const send = (): Promise<AsOf> => {
      const headers = {
        ...identity.headers,
        ...(ifRevision !== undefined && { "if-match": `"${ifRevision}"` }),
        ...(ack && { "quorate-ack": ack.receipt }),
      };
      return store.call(
        callOf<AsOf>("PUT", path, "revision", undefined, { ...identity, headers, body: toUint8Array(value), batchable: true }),
        signal,
      );
    };
    try {
      return (await acknowledgeWith([ack], signal, send)).revision;
    } catch (error) {
      if (!isReason(error, "preconditionFailed")) throw error;
      throw this.#conflict(key, ifRevision, Number(/\d+/.exec(`${error.details["etag"]}`)));
    }
  }

  async #write(key: string, operation: Operation, { ifRevision, ack, ...options }: WriteOptions) {
    const at = this.#one(key);
    const compare = ifRevision === undefined ? [] : [modifiedAt(at.key, ifRevision)];
    // Without the value, the result is small enough to be stored for a retry. With the caller's idempotency key, the request is
    // fingerprinted, so its form must not change. A plain write has no conflict to report, and so needs no permission to read.
    const isPlain = compare.length === 0 && !ack && options.idempotencyKey === undefined;
    const request = txnOf(compare, [operation], isPlain ? [] : [rangeOp(at, { keysOnly: options.idempotencyKey === undefined })]);
    const { store } = this.#context;
    const result = await (ack
      ? acknowledgeWith([ack], options.signal, () => store.txn(ack.guard(request), options))
      : store.txn(request, options));
    if (result.succeeded) return { revision: result.revision, response: result.responses[0] };
    const revision = foundAt(result, 0)[0]?.modRevision ?? 0;
    throw ack && (ifRevision ?? revision) === revision ? errReceiptExpired() : this.#conflict(key, ifRevision, revision);
  }

  #conflict(key: string, wanted: number | undefined, revision: number): QuorateError {
    const is = revision === 0 ? "it does not exist" : `its revision is ${revision}`;
    return errConflict(`${JSON.stringify(this.prefix + key)} is not at revision ${wanted}: ${is}`, { revision });
  }

  #one(key: string): KeyRange {
    // In JavaScript, a variable that is not set would become the key "undefined".
    if (typeof key !== "string") throw errBadField("key", `key must be text; it is ${String(key)}`);
    return oneKey((this.#start + encodeKey(key)) as Bytes);
  }

  #value({ key, value }: KeyValue): Promise<T> {
    return decodeValue(this.#codec, value, () => keySource(key));
  }

  async #decoded(kv: KeyValue): Promise<Entry<Decoded<T>>> {
    return this.#entry(kv, await tryDecode(this.#codec, kv.value, () => keySource(kv.key)));
  }

  #entry<Value>(kv: KeyValue, value: Value): Entry<Value> {
    const { createRevision: created, modRevision: revision, version, lease } = kv;
    return { key: this.#name(kv.key), value, revision, created, version, lease: lease === "0" ? null : lease };
  }

  async #change({ type, kv }: WatchEvent): Promise<Change<Decoded<T>>> {
    const key = this.#name(kv.key);
    return type === "delete" ? { type, key } : { type, key, entry: await this.#decoded(kv) };
  }

  #name(key: Bytes): string {
    return decodeKey(key.slice(this.#start.length) as Bytes);
  }
}

function listedEntry<T>(entry: Entry<Decoded<T>>): Entry<T> {
  return withValue(entry, entry.value);
}

/** @returns the entry, or none if its value is bad */
function validEntry<T>(entry: Entry<Decoded<T>>): Entry<T>[] {
  if ("value" in entry.value) return [listedEntry(entry)];
  logBadValue(entry.value);
  return [];
}

function validChange<T>(change: Change<Decoded<T>>): Change<T>[] {
  return change.type === "delete" ? [change] : validEntry(change.entry).map((entry) => ({ ...change, entry }));
}
