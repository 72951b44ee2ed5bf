/**
 * The stores of namespaces within a state machine, by name. One for which no command was applied yet is not part of the replicated state: it is
 * here to be read and watched.
 */
import { namespacesHash } from "./hash.ts";

/** The part of a state machine that is used here. */
export interface NamespaceStore {
  readonly appliedIndex: number;
  flushSlice(): boolean;
  compactStep(budget: number): boolean;
}

export class Namespaces<S extends NamespaceStore> {
  readonly #make: (name: string) => S;
  readonly #stores = new Map<string, S>();
  /** Those whose watchers have to be notified. */
  readonly #changed = new Set<S>();
  #listener: ((name: string, store: S) => void) | null = null;

  /** @param make a new, empty store */
  constructor(make: (name: string) => S) {
    this.#make = make;
  }

  /** Sets the listener for new ones, also for those that are only read so far, and calls it for those that are here already. */
  listen(listener: (name: string, store: S) => void): void {
    this.#listener = listener;
    for (const [name, store] of this.#stores) listener(name, store);
  }

  /** Makes the store if it is new. */
  get(name: string): S {
    const known = this.#stores.get(name);
    if (known !== undefined) return known;
    const made = this.#make(name);
    this.#stores.set(name, made);
    this.#listener?.(name, made);
    return made;
  }

  /** Drops a store that is not part of the replicated state. @returns false if it is, or is not here */
  forget(name: string): boolean {
    return this.#stores.get(name)?.appliedIndex === 0 && this.#stores.delete(name);
  }

  /** Like `get`, for a store that is about to change. */
  change(name: string): S {
    const store = this.get(name);
    this.#changed.add(store);
    return store;
  }

  all(): Iterable<readonly [name: string, store: S]> {
    return this.#stores;
  }

  /** Those that are part of the replicated state, in the order of their names. */
  replicated(): (readonly [name: string, store: S])[] {
    return [...this.#stores].filter(([, { appliedIndex }]) => appliedIndex > 0).toSorted(([a], [b]) => (a < b ? -1 : 1));
  }

  /** Hash of the replicated ones; 0 if there are none. */
  hash(hashOf: (store: S) => number): number {
    return this.#stores.size === 0 ? 0 : namespacesHash(this.replicated().map(([name, store]) => [name, hashOf(store)]));
  }

  /** Notifies watchers of all that have changed. @returns whether none are left */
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
