/** The keys of a lease that has several. Each write with the lease, and each renewal, needs the right to write all of them. */
import { type Bytes, EMPTY, HASHED_MAX, successor } from "../../bytes/bytes.ts";
import type { KeyRange } from "../command.ts";
import { hashBytes } from "../mvcc/version.ts";

/** A right of a user or a token. */
export interface Right {
  /** The same only as long as `covers` answers the same. */
  readonly name: string;
  covers(range: KeyRange): boolean;
}

/** Maximum number of rights whose verdict is remembered. */
const VERDICTS_MAX = 16;

interface Verdict {
  readonly right: Right;
  /** A key that the right does not cover, and that may have been detached since; undefined if there is none. */
  refused: Bytes | undefined;
}

const refuses = (right: Right, key: Bytes): boolean => !right.covers({ key, end: EMPTY });

export class KeySet {
  /** Bounds that no key is outside of. */
  first: Bytes;
  last: Bytes;
  size = 0;
  /** Length of all keys together. */
  bytes = 0;
  readonly #short = new Set<Bytes>();
  /** By a hash of their own. */
  #long: Map<number, Bytes[]> | null = null;
  #verdicts: Verdict[] | null = null;

  constructor(key: Bytes) {
    this.first = this.last = key;
    this.attach(key);
  }

  has(key: Bytes): boolean {
    return key.length <= HASHED_MAX ? this.#short.has(key) : this.#long?.get(hashBytes(0, key))?.includes(key) === true;
  }

  attach(key: Bytes): this {
    if (this.has(key)) return this;
    if (key > this.last) this.last = key;
    else if (key < this.first) this.first = key;
    this.size++;
    this.bytes += key.length;
    if (key.length <= HASHED_MAX) this.#short.add(key);
    else this.#changeLong(key, (keys) => [...keys, key]);
    if (this.#verdicts !== null)
      for (const one of this.#verdicts) if (one.refused === undefined && refuses(one.right, key)) one.refused = key;
    return this;
  }

  detach(key: Bytes): void {
    const isShort = key.length <= HASHED_MAX;
    if (!(isShort ? this.#short.delete(key) : this.has(key))) return;
    this.size--;
    this.bytes -= key.length;
    if (!isShort) this.#changeLong(key, (keys) => keys.filter((one) => one !== key));
  }

  #changeLong(key: Bytes, change: (keys: readonly Bytes[]) => Bytes[]): void {
    const hash = hashBytes(0, key);
    const keys = change((this.#long ??= new Map()).get(hash) ?? []);
    if (keys.length === 0) this.#long.delete(hash);
    else this.#long.set(hash, keys);
  }

  /** A new array, in any order. */
  list(): Bytes[] {
    return this.#long === null ? [...this.#short] : [...this.#short].concat([...this.#long.values()].flat());
  }

  /** Up to `max` of the keys, in the order of `list`. */
  some(max: number): Bytes[] {
    const found: Bytes[] = [];
    for (const key of this.#short) if (found.push(key) >= max) return found;
    return found.concat([...(this.#long?.values() ?? [])].flat()).slice(0, max);
  }

  /** Any key that a right does not cover. All are only looked at the first time, and not even then if one permission covers them. */
  refusedTo(right: Right): Bytes | undefined {
    if (right.covers({ key: this.first, end: successor(this.last) })) return undefined;
    const verdicts = this.#verdicts ?? [];
    const known = verdicts.find((one) => one.right.name === right.name);
    if (known !== undefined && (known.refused === undefined || this.has(known.refused))) return known.refused;
    const refused = this.list().find((key) => refuses(right, key));
    this.#verdicts = [...verdicts.filter((one) => one !== known), { right, refused }].slice(-VERDICTS_MAX);
    return refused;
  }
}
