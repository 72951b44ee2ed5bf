/** The keys of a lease that has several. Each write with the lease, and each renewal, needs the right to write all of them. */
import { type Bytes, EMPTY, HASHED_MAX, successor } from "../../bytes/bytes.ts";
import type { KeyRange } from "../command.ts";
import { hashBytes } from "../mvcc/version.ts";

/** The right of a user to write. */
export interface Writer {
  /** The same only as long as `mayWrite` answers the same. */
  readonly name: string;
  mayWrite(range: KeyRange): boolean;
}

/** Maximum number of writers whose verdict is remembered. */
const VERDICTS_MAX = 16;

interface Verdict {
  readonly writer: Writer;
  /** A key that the writer may not write, and that may have been detached since; undefined if there is none. */
  refused: Bytes | undefined;
}

const refuses = (writer: Writer, key: Bytes): boolean => !writer.mayWrite({ key, end: EMPTY });

export class KeySet {
  /** Bounds that no key is outside of. */
  first: Bytes;
  last: Bytes;
  size = 0;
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
    if (key.length <= HASHED_MAX) this.#short.add(key);
    else this.#changeLong(key, (keys) => [...keys, key]);
    if (this.#verdicts !== null)
      for (const one of this.#verdicts) if (one.refused === undefined && refuses(one.writer, key)) one.refused = key;
    return this;
  }

  detach(key: Bytes): void {
    if (key.length <= HASHED_MAX) return void (this.size -= Number(this.#short.delete(key)));
    if (!this.has(key)) return;
    this.size--;
    this.#changeLong(key, (keys) => keys.filter((one) => one !== key));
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

  /** Any key that a writer may not write. All are only looked at the first time, and not even then if one permission covers them. */
  refusedTo(writer: Writer): Bytes | undefined {
    if (writer.mayWrite({ key: this.first, end: successor(this.last) })) return undefined;
    const verdicts = this.#verdicts ?? [];
    const known = verdicts.find((one) => one.writer.name === writer.name);
    if (known !== undefined && (known.refused === undefined || this.has(known.refused))) return known.refused;
    const refused = this.list().find((key) => refuses(writer, key));
    this.#verdicts = [...verdicts.filter((one) => one !== known), { writer, refused }].slice(-VERDICTS_MAX);
    return refused;
  }
}
