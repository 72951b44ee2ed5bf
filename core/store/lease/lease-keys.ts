/** The keys of a lease that has very many. Sorting them, and checking the right to read each, can take a tenth of a second. */
import type { Bytes } from "../../bytes/bytes.ts";
import type { LeaseId, Steps } from "../command.ts";
import { sortInSlices } from "../mvcc/sliced-sort.ts";
import type { AuthView } from "../auth/auth-store.ts";
import type { LeaseView } from "../store-view.ts";
import type { Writer } from "./key-set.ts";

/** From this number on, the keys of a lease are listed in steps. */
export const MANY_LEASED_KEYS = 1_000;
/** Memory for a key while the list is sorted. The store has the name itself anyway. */
const KEY_BYTES = 32;

/** A lease whose keys are only listed if somebody wants them. */
export class LateLease implements LeaseView {
  readonly id: LeaseId;
  readonly ttlSeconds: number;
  /** Whether keys were left out. Known when they were listed. */
  isPartial = false;
  /** Whether the lease had ended by then. It has no keys in that case. */
  hasEnded = false;
  readonly #source: LeaseSource;
  #keys: readonly Bytes[] | undefined;

  constructor({ id, ttlSeconds }: Omit<LeaseView, "keys">, source: LeaseSource) {
    this.id = id;
    this.ttlSeconds = ttlSeconds;
    this.#source = source;
  }

  get keys(): readonly Bytes[] {
    for (const _ of this.list());
    return this.#keys!;
  }

  /** See `LeaseTable.keysToCheck`. */
  toCheck(writer: Writer): readonly Bytes[] {
    return this.#source.isShown === undefined ? this.#source.toCheck(writer) : this.unsorted;
  }

  /** The keys in any order, which is much quicker. */
  get unsorted(): readonly Bytes[] {
    const { keys, isShown } = this.#source;
    const all = keys() ?? [];
    return isShown === undefined ? all : all.filter(isShown);
  }

  /** The same lease with some of its keys. */
  withKeys(isShown: (key: Bytes) => boolean): LateLease {
    const { isShown: before } = this.#source;
    return new LateLease(this, { ...this.#source, isShown: (key) => before?.(key) !== false && isShown(key) });
  }

  /** Does in steps what reading `keys` would do at once. */
  *list(): Steps {
    if (this.#keys !== undefined) return;
    const { count, keys, isShown } = this.#source;
    yield count * KEY_BYTES;
    const attached = keys();
    this.hasEnded = attached === null;
    let all = attached ?? [];
    if (isShown !== undefined) {
      const shown: Bytes[] = [];
      for (const [at, key] of all.entries()) {
        if (isShown(key)) shown.push(key);
        if (at % MANY_LEASED_KEYS === 0) yield;
      }
      this.isPartial = shown.length < all.length;
      all = shown;
    }
    this.#keys = yield* sortInSlices(all, (a, b) => (a < b ? -1 : 1));
  }
}

interface LeaseSource {
  /** Number of keys. */
  readonly count: number;
  /** Those that are attached when this is called, in any order; null if the lease has ended. */
  readonly keys: () => readonly Bytes[] | null;
  readonly toCheck: (writer: Writer) => readonly Bytes[];
  readonly isShown?: (key: Bytes) => boolean;
}

/** The keys of a lease in any order; none if there is no such lease. */
export const keysInAnyOrder = (lease: LeaseView | undefined): readonly Bytes[] =>
  lease instanceof LateLease ? lease.unsorted : (lease?.keys ?? []);

/** The keys of a lease that show whether a writer may write all of them; none if there is no such lease. */
export const keysToCheck = (lease: LeaseView | undefined, writer: Writer): readonly Bytes[] =>
  lease instanceof LateLease ? lease.toCheck(writer) : (lease?.keys ?? []);

/** The right of a user to write, as long as users and roles do not change. */
export const writerOf = (auth: AuthView, user: string): Writer => ({
  name: `${auth.revision} ${user}`,
  mayWrite: (range) => auth.permits(user, "write", range),
});
