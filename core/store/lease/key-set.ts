/** The keys of a lease that has more than one. Each write with the lease, and each renewal, requires write access to all of them. */
import { type Bytes, EMPTY, HASHED_MAX, successor } from "../../bytes/bytes.ts";
import type { KeyRange } from "../command.ts";
import { KeyMap } from "../mvcc/key-map.ts";

/** Checks the access of a user or token to key ranges. */
export interface AccessCheck {
  /** Cache key. Must change whenever the results of `covers` change. */
  readonly name: string;
  covers(range: KeyRange): boolean;
}

/** Maximum number of cached access decisions. */
const VERDICTS_MAX = 16;

interface Verdict {
  readonly access: AccessCheck;
  /** A denied key, which may have been detached since; undefined if all keys are allowed. */
  refused: Bytes | undefined;
}

const refuses = (access: AccessCheck, key: Bytes): boolean => !access.covers({ key, end: EMPTY });

export class KeySet {
  /** Lower and upper bound of all keys. */
  first: Bytes;
  last: Bytes;
  size = 0;
  /** Length of all keys together. */
  bytes = 0;
  readonly #short = new Set<Bytes>();
  /** Keys longer than `HASHED_MAX`. Stored separately, because most leases have none and a set is smaller than a map. */
  #long: KeyMap<null> | null = null;
  #verdicts: Verdict[] | null = null;

  constructor(key: Bytes) {
    this.first = this.last = key;
    this.attach(key);
  }

  has(key: Bytes): boolean {
    return key.length <= HASHED_MAX ? this.#short.has(key) : this.#long?.has(key) === true;
  }

  attach(key: Bytes): this {
    if (this.has(key)) return this;
    if (key > this.last) this.last = key;
    else if (key < this.first) this.first = key;
    this.size++;
    this.bytes += key.length;
    if (key.length <= HASHED_MAX) this.#short.add(key);
    else (this.#long ??= new KeyMap()).set(key, null);
    if (this.#verdicts !== null)
      for (const one of this.#verdicts) if (one.refused === undefined && refuses(one.access, key)) one.refused = key;
    return this;
  }

  detach(key: Bytes): void {
    if ((key.length <= HASHED_MAX ? this.#short : this.#long)?.delete(key) !== true) return;
    this.size--;
    this.bytes -= key.length;
  }

  /** A new array, in any order. */
  list(): Bytes[] {
    return this.#long === null ? [...this.#short] : [...this.#short, ...this.#long.keys()];
  }

  /** Keys may be detached during the iteration. */
  *[Symbol.iterator](): Generator<Bytes, void, void> {
    yield* this.#short;
    yield* Array.from(this.#long?.keys() ?? []);
  }

  /** The same keys in the form that needs the least memory. */
  smallest(): KeySet | Bytes | null {
    return this.size > 1 ? this : (this.list()[0] ?? null);
  }

  /** Up to `max` of the keys, in the order of `list`. */
  some(max: number): Bytes[] {
    const found: Bytes[] = [];
    for (const key of this.#short) if (found.push(key) >= max) return found;
    return found.concat([...(this.#long?.keys() ?? [])]).slice(0, max);
  }

  /** Returns any key to which access is denied. Scans the keys only on a cache miss, and only if no single permission covers them. */
  findDenied(access: AccessCheck): Bytes | undefined {
    if (access.covers({ key: this.first, end: successor(this.last) })) return undefined;
    const verdicts = this.#verdicts ?? [];
    const known = verdicts.find((one) => one.access.name === access.name);
    if (known !== undefined && (known.refused === undefined || this.has(known.refused))) return known.refused;
    const refused = this.list().find((key) => refuses(access, key));
    this.#verdicts = [...verdicts.filter((one) => one !== known), { access, refused }].slice(-VERDICTS_MAX);
    return refused;
  }
}
