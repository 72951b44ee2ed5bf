/** A range request over keys that are derived from stored keys. Both the derivation and the request run in slices. */
import type { Bytes } from "../../bytes/bytes.ts";
import { firstIndex } from "../../first-index.ts";
import type { KeyRange, KeyValue, RangeRequest } from "../command.ts";
import type { HeldRevision } from "../version-store-port.ts";
import { boundsOf } from "./key-range.ts";
import { LongRange, type SizeOf } from "./long-range.ts";
import type { Steps } from "../../flow/steps.ts";

/** Keys that take long to compute. */
export interface Computation {
  /** The revision from which they are computed. */
  readonly revision: number;
  /** @returns the keys in byte order */
  keys(): Steps<readonly KeyValue[]>;
  /** Releases the source revision. Idempotent. */
  release(): void;
}

export class ComputedRange extends LongRange {
  readonly #computed: ComputedKeys;

  constructor(request: RangeRequest, computation: Computation) {
    const computed = new ComputedKeys(computation);
    super({ hasPending: false, revision: computation.revision, hold: () => computed }, request);
    this.#computed = computed;
  }

  override *prepare(sizeOf: SizeOf): Steps {
    yield* this.#computed.compute();
    yield* super.prepare(sizeOf);
  }
}

class ComputedKeys implements HeldRevision {
  readonly #computation: Computation;
  #kvs: readonly KeyValue[] = [];

  constructor(computation: Computation) {
    this.#computation = computation;
  }

  get revision(): number {
    return this.#computation.revision;
  }

  *compute(): Steps {
    this.#kvs = yield* this.#computation.keys();
    this.release(); // a slow reader must not pin history
  }

  *scan(range: KeyRange, { reverse = false } = {}): Generator<KeyValue, void, void> {
    const [first, end] = this.#indexesOf(range);
    for (let n = 0; n < end - first; n++) yield this.#kvs[reverse ? end - 1 - n : first + n]!;
  }

  *count(range: KeyRange): Generator<void, number, void> {
    yield;
    const [first, end] = this.#indexesOf(range);
    return Math.max(0, end - first);
  }

  counted(): void {}

  release(): void {
    this.#computation.release();
  }

  #indexesOf(range: KeyRange): [first: number, end: number] {
    const { from, to } = boundsOf(range);
    return [this.#countBefore(from), to === null ? this.#kvs.length : this.#countBefore(to)];
  }

  #countBefore(key: Bytes): number {
    return firstIndex(this.#kvs.length, (at) => this.#kvs[at]!.key < key);
  }
}
