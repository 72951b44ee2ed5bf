/**
 * The stores of namespaces, by name. A store that has applied no command is not part of the replicated state: it is only loaded to be read
 * and watched.
 */
import { namespacesHash } from "./hash.ts";

/** The part of a state machine that is used here. */
export interface NamespaceStore {
  readonly appliedIndex: number;
  readonly watchCount: { detach(): void };
  flushSlice(): boolean;
  compactStep(budget: number): boolean;
}

export class Namespaces<S extends NamespaceStore> {
  readonly #create: (name: string) => S;
  readonly #stores = new Map<string, S>();
  /** Stores whose watchers have to be notified. */
  readonly #changed = new Set<S>();
  #listener: ((name: string, store: S) => void) | null = null;

  #onDropped: ((name: string) => void) | null = null;

  /** @param create returns an empty store */
  constructor(create: (name: string) => S) {
    this.#create = create;
  }

  /** Sets the listener for newly loaded stores, and calls it for the ones already loaded. */
  listen(listener: (name: string, store: S) => void): void {
    this.#listener = listener;
    for (const [name, store] of this.#stores) listener(name, store);
  }

  /** Sets the listener for stores that are deleted or unloaded. */
  onDropped(listener: (name: string) => void): void {
    this.#onDropped = listener;
  }

  /** The store of a namespace that is part of the replicated state. */
  existing(name: string): S | undefined {
    const store = this.#stores.get(name);
    return store?.appliedIndex === 0 ? undefined : store;
  }

  /** The store of a namespace, if it is loaded. */
  loaded(name: string): S | undefined {
    return this.#stores.get(name);
  }

  /** Returns a store, creating it if necessary. */
  get(name: string): S {
    const known = this.#stores.get(name);
    if (known !== undefined) return known;
    const created = this.#create(name);
    this.#stores.set(name, created);
    this.#listener?.(name, created);
    return created;
  }

  /** Unloads a store unless it is part of the replicated state. @returns whether it did */
  forget(name: string): boolean {
    const isEmpty = this.#stores.get(name)?.appliedIndex === 0;
    if (isEmpty) this.drop(name);
    return isEmpty;
  }

  /** Removes a loaded store, whatever it contains. */
  drop(name: string): void {
    const store = this.#stores.get(name)!;
    this.#stores.delete(name);
    this.#changed.delete(store);
    store.watchCount.detach();
    this.#onDropped?.(name);
  }

  /** Like `get`, and includes the store in the next flush. */
  change(name: string): S {
    const store = this.get(name);
    this.#changed.add(store);
    return store;
  }

  all(): Iterable<readonly [name: string, store: S]> {
    return this.#stores;
  }

  /** The stores that are part of the replicated state, ordered by name. */
  replicated(): (readonly [name: string, store: S])[] {
    return [...this.#stores].filter(([, { appliedIndex }]) => appliedIndex > 0).toSorted(([a], [b]) => (a < b ? -1 : 1));
  }

  /** Hash of the replicated ones; 0 if there are none. */
  hash(hashOf: (store: S) => number): number {
    return this.#stores.size === 0 ? 0 : namespacesHash(this.replicated().map(([name, store]) => [name, hashOf(store)]));
  }

  /** Notifies the watchers of changed stores. @returns whether none are left */
  flushSlice(): boolean {
    for (const store of this.#changed) if (store.flushSlice()) this.#changed.delete(store);
    return this.#changed.size === 0;
  }

  /** See `VersionStore.compactStep`. */
  compactStep(budget: number): boolean {
    let isDone = true;
    for (const store of this.#stores.values()) isDone = store.compactStep(budget) && isDone;
    return isDone;
  }
}
