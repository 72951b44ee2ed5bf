/**
 * A list of versions that are decoded on demand, even after the store has moved or freed them, such as the previous values of a large
 * deletion. It references their blocks directly, which the garbage collector frees after the last reader.
 */
import { assert } from "../../invariant.ts";
import type { KeyList, KeyValue } from "../command.ts";
import type { WithoutValues } from "../version-store-port.ts";
import type { VersionRefs } from "./ref-runs.ts";
import { withoutValue } from "./range-request.ts";
import { type Rank, type Ranked, type Sorting, firstInOrder } from "./sorted-keys.ts";
import { type Block, POSITION_BITS, POSITION_MASK, type VersionRef, compareFieldAt, fieldAt, versionAt } from "./version-block.ts";
import type { Steps } from "../../flow/steps.ts";

/** How the versions are listed. */
export interface LazyVersionsOptions {
  readonly keysOnly?: boolean;
  /** See `KeyList`. */
  readonly bytes?: number | undefined;
  /** Set if the list must be sorted. Sorting is lazy, so usually only the responding member does it. */
  readonly sorting?: Sorting;
}

/** Number of versions, and bytes of their values, that are read in one step. */
const STEP_KEYS = 2_000;
const STEP_BYTES = 2 * 1024 * 1024;

export class LazyVersions implements KeyList {
  readonly length: number;
  readonly bytes: number | undefined;
  #refs: VersionRefs;
  readonly #blocks: ReadonlyMap<number, Block>;
  readonly #keysOnly: boolean;
  #sorting: LazyVersionsOptions["sorting"];

  /** @param refs not copied @param blocks the blocks of these refs, by number */
  constructor(refs: VersionRefs, blocks: ReadonlyMap<number, Block>, { keysOnly = false, bytes, sorting }: LazyVersionsOptions = {}) {
    this.length = Math.min(refs.length, sorting?.limit ?? Infinity);
    this.bytes = bytes;
    this.#refs = refs;
    this.#blocks = blocks;
    this.#keysOnly = keysOnly;
    this.#sorting = sorting;
  }

  *prepare(): Steps {
    const sorting = this.#sorting;
    if (sorting === undefined) return;
    let cutoff: Rank | undefined;
    this.#refs = yield* firstInOrder(
      this.#slices(sorting, () => cutoff),
      sorting,
      (rank) => (cutoff = rank),
    );
    this.#sorting = undefined;
  }

  /** Decodes only the sort field, and only of versions that sort before the cutoff. */
  *#slices(sorting: Sorting, cutoffOf: () => Rank | undefined): Generator<Ranked<VersionRef>[], void, void> {
    const refs = this.#refs;
    for (let at = 0; at < refs.length;) {
      const slice: Ranked<VersionRef>[] = [];
      at = this.#rank(refs, at, sorting, cutoffOf(), slice);
      yield slice;
    }
  }

  /** @returns where the next slice begins */
  #rank(refs: VersionRefs, from: number, { sortTarget, sortOrder }: Sorting, cutoff: Rank | undefined, into: Ranked<VersionRef>[]): number {
    const sign = sortOrder === "descend" ? -1 : 1;
    const end = Math.min(from + STEP_KEYS, refs.length);
    let [at, bytes] = [from, 0];
    for (; at < end && bytes < STEP_BYTES; at++) {
      const ref = refs[at]!;
      const block = this.#blockOf(ref);
      const word = (ref & POSITION_MASK) << 1;
      if (sortTarget === "value") bytes += block.words[word + 9]!;
      if (cutoff === undefined || sign * compareFieldAt(block, word, sortTarget, cutoff) < 0)
        into.push({ rank: fieldAt(block, word, sortTarget), item: ref });
    }
    return at;
  }

  [Symbol.iterator](): Generator<KeyValue, void, void> {
    return this.#read(this.#keysOnly);
  }

  sized(): Iterable<KeyValue> {
    return this.#read(this.#keysOnly || "sized");
  }

  *#read(keysOnly: WithoutValues): Generator<KeyValue, void, void> {
    for (const _ of this.prepare());
    for (const ref of this.#refs) {
      const kv = versionAt(this.#blockOf(ref), (ref & POSITION_MASK) << 1, undefined, keysOnly);
      yield keysOnly === true ? withoutValue(kv) : kv;
    }
  }

  #blockOf(ref: VersionRef): Block {
    const block = this.#blocks.get(ref >>> POSITION_BITS)!;
    assert(block.words.length > 0, () => "the memory of versions was freed while a response still needs it");
    return block;
  }
}
