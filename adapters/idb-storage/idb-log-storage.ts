/**
 * The log of one member in IndexedDB, for members in a browser. The object store has these keys:
 *
 *     identity, boot, hard      identity, number of openings, hard state
 *     l/<index>                 a log entry with its CRC
 *     c/<snapshot>/<n>          a chunk of a snapshot with its CRC. Chunks without a mark belong to an unfinished snapshot
 *     s/<index>                 the mark of a snapshot. The snapshot exists once this is written
 *
 * Each append is one strict transaction (see strict-store.ts). The browser runs transactions on one store in the order of their creation. A
 * lock ensures that only one page writes.
 */
import { entries as allEntries, promisifyRequest } from "idb-keyval";
import { crc32 } from "../../core/bytes/crc32.ts";
import {
  QuorateError,
  errNoSpace,
  errNotCovered,
  errSnapshotOutdated,
  errStopped,
  errStorageFailed,
  errStorageLocked,
} from "../../core/errors.ts";
import { assert } from "../../core/invariant.ts";
import type { Entry, HardState, Index, SnapshotMeta } from "../../core/raft/types.ts";
import type { Batch, Identity, LogStorage, Recovered, SnapshotWriter } from "../../core/replica/log-storage-port.ts";
import { type StrictStore, openStrictStore } from "./strict-store.ts";

/** Ensures that only one page uses the storage. */
export interface LockPort {
  /** @returns a function that releases the lock. null: another page holds it */
  take(name: string): Promise<(() => void) | null>;
}

/** Storage quota and usage, in bytes. null: the browser does not report them. */
export type Estimate = () => Promise<{ readonly usage: number; readonly quota: number } | null>;

export interface IdbLogStorageOptions {
  /** Name of the database. */
  readonly database: string;
  readonly locks: LockPort;
  /** Default: storage is assumed to be available until a write fails. */
  readonly estimate?: Estimate;
  /** Called when the browser has closed or deleted the database. All further calls fail. */
  readonly onGone?: (error: QuorateError) => void;
}

interface StoredEntry extends Omit<Entry, "index"> {
  readonly crc: number;
}

interface StoredChunk {
  readonly data: Uint8Array;
  readonly crc: number;
}

/** Free space below which new writes are refused, in bytes. */
const FREE_BYTES_MIN = 16 * 1024 * 1024;
/** Interval between checks of the free space. */
const ESTIMATE_MS = 5_000;
const SNAPSHOTS_KEPT = 2;
const NOTHING: HardState = { term: 0, vote: null, commit: 0 };

const digits = (index: number): string => String(index).padStart(16, "0");
const entryKey = (index: Index): string => `l/${digits(index)}`;
const markKey = (index: Index): string => `s/${digits(index)}`;
const chunkKey = (id: string, n: number): string => `c/${id}/${String(n).padStart(8, "0")}`;
/** All keys with a prefix. In ASCII, `0` follows `/`. */
const under = (prefix: string): IDBKeyRange => IDBKeyRange.bound(`${prefix}/`, `${prefix}0`, false, true);

export class IdbLogStorage implements LogStorage {
  readonly #options: IdbLogStorageOptions;
  #store: StrictStore | null = null;
  #unlock: (() => void) | null = null;
  #failure: QuorateError | null = null;
  #closed = false;
  #snapshotting = false;
  /** The fields below describe the storage as it will be after all pending writes. */
  #hasIdentity = false;
  #first: Index = 1;
  #last: Index = 0;
  readonly #stored = new Map<Index, { readonly term: number; readonly size: number }>();
  #snapshots: SnapshotMeta[] = [];
  #bytes = 0;
  /** Resolves when all previous writes have taken effect. Never rejects. */
  #tail: Promise<void> = Promise.resolve();
  #freeSpace: "ok" | "low" = "ok";
  #estimatedAtMs = -Infinity;

  constructor(options: IdbLogStorageOptions) {
    this.#options = options;
  }

  async open(): Promise<Recovered> {
    const { database, locks } = this.#options;
    assert(this.#store === null && !this.#closed, () => "open called twice");
    this.#unlock = await locks.take(`quorate ${database}`);
    if (this.#unlock === null) throw errStorageLocked(database);
    try {
      const store = await openStrictStore(database, (why) => this.#gone(why));
      this.#store = store;
      const boot = await store.use("readwrite", async (at) => {
        const before = (await promisifyRequest(at.get("boot"))) as number | undefined;
        at.put((before ?? 0) + 1, "boot");
        return (before ?? 0) + 1;
      });
      return { boot, ...(await this.#read(store)) };
    } catch (error) {
      this.#unlock();
      throw error instanceof QuorateError ? error : errStorageFailed(database, "opening", error);
    }
  }

  async #read(store: StrictStore): Promise<Omit<Recovered, "boot">> {
    const found = new Map((await allEntries<string, unknown>(store.use)) as [string, unknown][]);
    const under = (prefix: string): string[] => [...found.keys()].filter((key) => key.startsWith(prefix)).sort();
    this.#snapshots = under("s/").map((key) => found.get(key) as SnapshotMeta);
    const snapshot = this.#snapshots.at(-1) ?? null;
    const after = snapshot?.index ?? 0;
    const entries: Entry[] = [];
    for (const key of under("l/")) {
      const index = Number(key.slice(2));
      const { term, kind, data, crc } = found.get(key) as StoredEntry;
      if (crc32(data) !== crc) throw damaged(this.#options.database, key);
      this.#keep(index, term, data.length);
      if (index > after) entries.push({ term, index, kind, data });
    }
    [this.#first = after + 1] = this.#stored.keys();
    this.#last = [...this.#stored.keys()].at(-1) ?? after;
    const missing = entries.findIndex(({ index }, at) => index !== after + 1 + at);
    if (missing >= 0) throw damaged(this.#options.database, entryKey(after + 1 + missing));
    // Delete the chunks of unfinished snapshots.
    const whole = new Set(this.#snapshots.map(({ id }) => id));
    const lost = under("c/").filter((key) => !whole.has(key.slice(2, key.lastIndexOf("/"))));
    if (lost.length > 0) await store.use("readwrite", (at) => lost.forEach((key) => at.delete(key)));
    this.#bytes += this.#snapshots.reduce((sum, { size }) => sum + size, 0);
    const identity = (found.get("identity") as Identity | undefined) ?? null;
    this.#hasIdentity = identity !== null;
    const hard = (found.get("hard") as HardState | undefined) ?? NOTHING;
    return { identity, hard: { ...hard, commit: Math.max(hard.commit, after) }, snapshot, entries, repairs: [] };
  }

  async initialise(identity: Identity): Promise<void> {
    assert(!this.#hasIdentity, () => "initialise: the storage already has an identity");
    this.#hasIdentity = true;
    await this.#write("writing the identity", (at) => void at.put({ ...identity }, "identity"));
  }

  async append({ hard, entries }: Batch, _sync: boolean): Promise<void> {
    this.#check();
    const first = entries[0]?.index;
    if (first !== undefined) {
      for (const [at, { index }] of entries.entries()) assert(index === first + at, () => `append: ${index} is out of order`);
      assert(first >= this.#first && first <= this.#last + 1, () => `append: ${first} leaves a gap after ${this.#last}`);
    }
    // Encoded and copied before the transaction, because the caller may reuse the bytes.
    const stored = entries.map(({ index, term, kind, data }) => ({ index, value: { term, kind, data: data.slice(), crc: crc32(data) } }));
    const replaced = first !== undefined && first <= this.#last ? IDBKeyRange.bound(entryKey(first), entryKey(this.#last)) : null;
    if (first !== undefined) {
      for (let index = first; index <= this.#last; index++) this.#forget(index);
      for (const { index, term, data } of entries) this.#keep(index, term, data.length);
      this.#last = entries.at(-1)!.index;
    }
    await this.#write("appending", (at) => {
      if (replaced !== null) at.delete(replaced);
      for (const { index, value } of stored) at.put(value, entryKey(index));
      if (hard !== undefined) at.put({ ...hard }, "hard");
    });
  }

  async createSnapshot(meta: SnapshotMeta): Promise<SnapshotWriter> {
    this.#check();
    assert(!this.#snapshotting, () => "createSnapshot: another snapshot is in progress");
    const newest = this.#snapshots.at(-1)?.index ?? 0;
    if (meta.index <= newest) throw errSnapshotOutdated(meta.index, newest);
    this.#snapshotting = true;
    let [count, size, isDone] = [0, 0, false];
    const end = (): void => void ([isDone, this.#snapshotting] = [true, false]);
    const drop = (): Promise<void> => this.#write("dropping a snapshot", (at) => void at.delete(under(`c/${meta.id}`)));
    return {
      write: async (chunk) => {
        this.#check();
        assert(!isDone, () => "snapshot: write after commit or abort");
        size += chunk.length;
        const stored: StoredChunk = { data: chunk, crc: crc32(chunk) };
        const key = chunkKey(meta.id, count++);
        await this.#write("writing a snapshot", (at) => void at.put(stored, key), { mayLackSpace: true });
      },
      commit: async () => {
        assert(!isDone, () => "snapshot: commit after commit or abort");
        end();
        const whole = { ...meta, size };
        await this.#mark(whole);
        return whole;
      },
      abort: async () => {
        if (isDone) return;
        end();
        await drop().catch(() => {}); // the next opening removes leftovers
      },
    };
  }

  async #mark(meta: SnapshotMeta): Promise<void> {
    const contradicts = this.#stored.get(meta.index)?.term !== meta.term;
    if (contradicts) {
      for (const index of this.#stored.keys()) this.#forget(index);
      [this.#first, this.#last] = [meta.index + 1, meta.index];
    }
    const old = this.#snapshots.slice(0, 1 - SNAPSHOTS_KEPT);
    this.#snapshots = [...this.#snapshots, meta].slice(-SNAPSHOTS_KEPT);
    this.#bytes += meta.size - old.reduce((sum, { size }) => sum + size, 0);
    await this.#write(
      "marking a snapshot",
      (at) => {
        at.put(meta, markKey(meta.index));
        if (contradicts) at.delete(under("l"));
        for (const { index, id } of old) {
          at.delete(markKey(index));
          at.delete(under(`c/${id}`));
        }
      },
      { mayLackSpace: true },
    );
  }

  async *readSnapshot(id: string): AsyncIterable<Uint8Array> {
    this.#check();
    if (!this.#snapshots.some((snapshot) => snapshot.id === id))
      throw new QuorateError("notFound", "notFound", `no snapshot "${id}"`, { id });
    await this.#tail;
    for (let n = 0; ; n++) {
      const key = chunkKey(id, n);
      const chunk = (await this.#store!.use("readonly", (at) => promisifyRequest(at.get(key)))) as StoredChunk | undefined;
      if (chunk === undefined) return;
      if (crc32(chunk.data) !== chunk.crc) throw damaged(this.#options.database, key);
      yield chunk.data;
    }
  }

  async compact(index: Index): Promise<void> {
    this.#check();
    const newest = this.#snapshots.at(-1)?.index ?? 0;
    if (index > newest) throw errNotCovered(index, newest);
    if (index < this.#first) return;
    const upTo = Math.min(index, this.#last);
    const gone = IDBKeyRange.bound(entryKey(this.#first), entryKey(upTo));
    for (let at = this.#first; at <= upTo; at++) this.#forget(at);
    this.#first = upTo + 1;
    await this.#write("compacting", (at) => void at.delete(gone));
  }

  reserve(): "ok" | "low" {
    const { estimate } = this.#options;
    const now = performance.now();
    if (estimate !== undefined && now - this.#estimatedAtMs >= ESTIMATE_MS) {
      this.#estimatedAtMs = now;
      estimate().then(
        (found) => void (this.#freeSpace = found !== null && found.quota - found.usage < FREE_BYTES_MIN ? "low" : "ok"),
        () => void (this.#freeSpace = "ok"), // the browser does not report it
      );
    }
    return this.#freeSpace;
  }

  sizeBytes(): number {
    return this.#bytes;
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    await this.#tail;
    this.#store?.close();
    this.#unlock?.();
  }

  #keep(index: Index, term: number, size: number): void {
    this.#stored.set(index, { term, size });
    this.#bytes += size;
  }

  #forget(index: Index): void {
    this.#bytes -= this.#stored.get(index)?.size ?? 0;
    this.#stored.delete(index);
  }

  #gone(why: string): void {
    if (this.#closed || this.#failure !== null) return;
    this.#failure = errStorageFailed(this.#options.database, "using", new Error(why));
    this.#options.onGone?.(this.#failure);
  }

  #check(): void {
    if (this.#failure) throw this.#failure;
    if (this.#closed || this.#store === null) throw errStopped();
  }

  /** Runs all changes in one transaction. */
  async #write(action: string, effect: (at: IDBObjectStore) => void, { mayLackSpace = false } = {}): Promise<void> {
    this.#check();
    const done = this.#store!.use("readwrite", effect).catch((cause: unknown) => {
      if (mayLackSpace && (cause as DOMException).name === "QuotaExceededError") throw errNoSpace();
      throw (this.#failure ??= errStorageFailed(this.#options.database, action, cause));
    });
    const before = this.#tail;
    this.#tail = done.then(
      () => before,
      () => before,
    );
    await done;
  }
}

function damaged(database: string, key: string): QuorateError {
  return new QuorateError("dataLoss", "damaged", `${database}: ${key} is damaged`, { file: database, offset: key });
}

/** The browser's Web Locks, which are shared by all pages of an origin. */
export const webLocks: LockPort = {
  take: (name) =>
    new Promise((resolve, reject) => {
      navigator.locks
        .request(name, { ifAvailable: true }, (lock) => {
          if (lock !== null) return new Promise<void>((release) => resolve(release));
          resolve(null);
          return undefined;
        })
        .catch(reject);
    }),
};

export const storageEstimate: Estimate = async () => {
  const { usage, quota } = await navigator.storage.estimate();
  return usage === undefined || quota === undefined ? null : { usage, quota };
};
