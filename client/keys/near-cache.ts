/**
 * A local copy of the keys under a prefix, kept up to date by a watch, so that reads need no request. It always shows the state as of one
 * revision. Its reads are linearizable, so it goes back to an earlier one only if the store has lost its data. While the store cannot be
 * reached, it keeps the last known state.
 *
 * With a storage, it starts with the saved state, marked as stale until the current one has arrived.
 *
 * A Worker ends the watch together with the request in which it began. The next use of the cache notices that, marks the state as stale, and
 * begins a new watch.
 */
import type { Bytes } from "../../core/bytes/bytes.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { type Attempt, type StaleOptions, WatchSupervisor } from "../../core/recipes/watch-supervisor.ts";
import type { HttpStore } from "../transport/http-store.ts";
import type { Change, Entry, Keys, WatchStep } from "./keys.ts";
import { type BadValue, type Decoded, logBadValue } from "./decode.ts";
import { logRejection } from "../../core/recipes/callbacks.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";

/** The persisted state of a cache. A storage keeps it as it is, for example as JSON. */
export interface SavedCache {
  /** Addresses of the store. A client that has none of them ignores this state. */
  urls: readonly string[];
  /** Revision as of which the entries are complete. */
  revision: number;
  /** All cached entries, with the bytes of their values. Decoded values would lose their classes in a storage. */
  encoded: readonly Entry<Bytes>[];
}

/** A value, and its stored form if the cache is saved. */
interface Cached<T> {
  readonly value: T;
  readonly bytes: Bytes | undefined;
}

/** Persists a cache across restarts. `idbCache` implements it for browsers. */
export interface CacheStorage {
  /** Returns the state that was saved under this name, or undefined if there is none. */
  load(name: string): Promise<SavedCache | undefined>;
  /** Replaces the state that is saved under this name. */
  save(name: string, saved: SavedCache): Promise<void>;
}

/** Options of a `NearCache`. */
export interface NearCacheOptions extends StaleOptions {
  /** Where to save the cache. Default: it is not saved. */
  storage?: CacheStorage | undefined;
  /** Name under which the cache is saved. Users who share a storage each need their own. Default: the prefix. */
  name?: string | undefined;
  /** Called after each change of the cache. */
  onChange?: ((cache: NearCache<unknown>) => void) | undefined;
  /** Called if the store rejects the watch, a value does not match its type, or the storage or `onChange` fails. Default: it is logged. */
  onError?: ((error: unknown) => void) | undefined;
}

/** Minimum time between two writes to the storage. */
const SAVE_MS = 1_000;

/** A local copy of the keys under a prefix, kept up to date. */
export class NearCache<T> implements AsyncDisposable {
  readonly #keys: Keys<Cached<T>, never>;
  readonly #host: RecipeContext["host"];
  readonly #urls: readonly string[];
  readonly #options: NearCacheOptions;
  readonly #watch: WatchSupervisor;
  #entries = new Map<string, Entry<T>>();
  readonly #bytes = new WeakMap<Entry<T>, Bytes>();
  /** Keys whose current value cannot be decoded. They keep their last valid entry. */
  readonly #invalid = new Set<string>();
  #revision = 0;
  /** Whether a saved or current state is available. */
  #hasState = false;
  /** Whether the state comes from the store, and is worth saving. */
  #hasFollowed = false;
  /** Why the cache has closed. Not a signal, because in a Worker one request cannot access the signal of another. */
  #ended: { readonly error: unknown } | undefined;
  /** The signal of the watch that has scheduled a save. A host that stops the watch drops its timer too. */
  #saveScheduledBy: AbortSignal | undefined;

  /** Creates a cache of these keys and starts to watch them. Await `ready` before the first read. */
  constructor({ store, host }: RecipeContext, keys: Keys<T, never>, options: NearCacheOptions = {}) {
    refuseUnknown("nearCache", options, ["storage", "name", "onChange", "onStale", "onError"]);
    this.#keys = keys.withCodec<Cached<T>, never>((codec) => ({
      encode: (value) => codec.encode(value),
      decode: async (bytes) => ({ value: await codec.decode(bytes), bytes: options.storage && bytes }),
    }));
    this.#host = host;
    this.#urls = (store as Partial<HttpStore>).urls ?? [""]; // a custom store has no address
    this.#options = options;
    const what = options.onError ? undefined : `the cache of ${JSON.stringify(keys.prefix)}`;
    this.#watch = new WatchSupervisor(host, what, (attempt) => this.#follow(attempt));
    this.#watch.reportTo(options.onStale);
  }

  /**
   * Resolves when a saved or current state is available. If the host has stopped the watch, also waits up to a second for the current
   * state. Before the first state, rejects if the cache is closed or the store rejects the watch, and after about a minute at an address
   * that has never responded.
   */
  get ready(): Promise<void> {
    return this.#watch.untilAvailable(() => {
      const failure = this.#ended ?? this.#watch.failure;
      if (!this.#hasState && failure !== undefined) throw failure.error;
      return this.#hasState;
    });
  }

  /** Reads an entry of the cache; undefined if the key does not exist. */
  get(key: string): Entry<T> | undefined {
    this.#watch.revive();
    return this.#entries.get(key);
  }

  /** All entries, sorted by key. */
  entries(): Entry<T>[] {
    this.#watch.revive();
    return [...this.#entries.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
  }

  /** Number of cached keys. */
  get size(): number {
    this.#watch.revive();
    return this.#entries.size;
  }

  /** Revision of the cached state. It decreases only if the store has lost its data. */
  get revision(): number {
    this.#watch.revive();
    return this.#revision;
  }

  /**
   * Whether the state may be outdated: it is the saved one, the watch is interrupted, the process was just frozen, or a key has a value that
   * does not match its type. The cache recovers by itself.
   */
  get stale(): boolean {
    return this.#watch.isStale;
  }

  /** Ends the watch and saves the current state. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#watch.close();
    this.#ended ??= { error: new DOMException("the cache has ended", "AbortError") };
    this.#watch.changed();
    if (this.#hasFollowed) await this.#save();
  }

  get #name(): string {
    return this.#options.name ?? this.#keys.prefix;
  }

  async #follow(attempt: Attempt): Promise<void> {
    const { onChange, onError } = this.#options;
    if (!this.#hasState) await this.#load().catch((error: unknown) => this.#report("the storage", error));
    try {
      for await (const step of this.#keys.watchDecoded(attempt)) {
        if (attempt.signal.aborted) return;
        const badValues = this.#apply(step);
        this.#hasFollowed = true;
        this.#hasState = true;
        this.#watch.arrived(this.#invalid.size > 0);
        this.#saveLater(attempt.signal);
        // Not awaited, because a slow listener must not make the cache fall behind.
        new Promise((resolve) => resolve(onChange?.(this as NearCache<unknown>))).catch((error: unknown) =>
          this.#report("onChange", error),
        );
        for (const bad of badValues) {
          if (onError) this.#report("the codec", bad.error);
          else logBadValue(bad);
        }
      }
    } catch (error) {
      if (onError) this.#report("the watch", error); // otherwise the supervisor logs it
      throw error;
    }
  }

  /** Passes an error to `onError`, or else to the log. Never throws. */
  #report(part: string, error: unknown): void {
    const { onError } = this.#options;
    if (onError) logRejection(this.#host, "onError", new Promise((resolve) => resolve(onError(error))));
    else this.#host.log?.("warn", `${part} of the cache of ${JSON.stringify(this.#keys.prefix)} has failed: ${String(error)}`);
  }

  async #load(): Promise<void> {
    const saved = await this.#options.storage?.load(this.#name);
    // Another store or namespace may have keys with the same prefix. A copy without addresses may be of any.
    if (!saved?.urls?.some((url) => this.#urls.includes(url))) return;
    const entries = new Map<string, Entry<T>>();
    const { decode } = this.#keys.at("");
    // If the codec now refuses a value, nothing is loaded: the others alone are a state that the store has never had.
    for (const entry of saved.encoded) {
      const decoded = await decode!(entry.value);
      entries.set(entry.key, this.#entryOf(entry, decoded));
    }
    if (this.#hasFollowed) return;
    this.#entries = entries;
    this.#revision = saved.revision;
    this.#hasState = true;
    this.#watch.changed();
  }

  #entryOf(fields: Entry<unknown>, { value, bytes }: Cached<T>): Entry<T> {
    const entry = { ...fields, value };
    if (bytes !== undefined) this.#bytes.set(entry, bytes);
    return entry;
  }

  #apply(step: WatchStep<Decoded<Cached<T>>>): BadValue[] {
    const badValues: BadValue[] = [];
    const before = this.#entries;
    if (step.kind === "reset") {
      this.#entries = new Map();
      this.#invalid.clear();
    }
    const changes: readonly Change<Decoded<Cached<T>>>[] =
      step.kind === "reset" ? step.entries.map((entry) => ({ type: "put", key: entry.key, entry })) : step.changes;
    for (const change of changes) {
      const { key } = change;
      this.#invalid.delete(key);
      if (change.type === "delete") this.#entries.delete(key);
      else if ("value" in change.entry.value) this.#entries.set(key, this.#entryOf(change.entry, change.entry.value.value));
      else {
        badValues.push(change.entry.value);
        this.#invalid.add(key);
        const last = before.get(key);
        if (last !== undefined) this.#entries.set(key, last);
      }
    }
    this.#revision = step.revision;
    return badValues;
  }

  #saveLater(signal: AbortSignal): void {
    if (this.#options.storage === undefined || this.#saveScheduledBy === signal) return;
    this.#saveScheduledBy = signal;
    void this.#host.sleep(SAVE_MS, signal).then(
      () => this.#save(),
      () => {}, // the watch has ended: the next one saves, or the cache does when it closes
    );
  }

  /** A storage error is only reported. The next change tries again. */
  async #save(): Promise<void> {
    this.#saveScheduledBy = undefined;
    try {
      await this.#options.storage?.save(this.#name, {
        urls: this.#urls,
        revision: this.#revision,
        encoded: this.entries().map((entry) => ({ ...entry, value: this.#bytes.get(entry)! })),
      });
    } catch (error) {
      this.#report("the storage", error);
    }
  }
}
