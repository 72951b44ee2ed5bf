/** A map for store keys of any length. See `HASHED_MAX` for why a `Map` is too slow. */
import { type Bytes, HASHED_MAX } from "../../bytes/bytes.ts";
import { hashBytes } from "./version.ts";

type Entry<V> = readonly [key: Bytes, value: V];

/** Like a `Map`, except that long keys are iterated last. May be modified during an iteration. */
export class KeyMap<V> {
  readonly #short = new Map<Bytes, V>();
  /** Long keys, bucketed by a hash of their content. */
  readonly #long = new Map<number, readonly Entry<V>[]>();
  #longSize = 0;

  get size(): number {
    return this.#short.size + this.#longSize;
  }

  has(key: Bytes): boolean {
    return key.length <= HASHED_MAX ? this.#short.has(key) : this.#find(key) !== undefined;
  }

  get(key: Bytes): V | undefined {
    return key.length <= HASHED_MAX ? this.#short.get(key) : this.#find(key)?.[1];
  }

  set(key: Bytes, value: V): this {
    if (key.length <= HASHED_MAX) this.#short.set(key, value);
    else this.#replace(key, [[key, value]]);
    return this;
  }

  /** @returns whether the key existed */
  delete(key: Bytes): boolean {
    return key.length <= HASHED_MAX ? this.#short.delete(key) : this.#longSize > 0 && this.#replace(key, []);
  }

  *[Symbol.iterator](): Generator<Entry<V>, void, void> {
    yield* this.#short;
    for (const entries of this.#long.values()) yield* entries;
  }

  *keys(): Generator<Bytes, void, void> {
    for (const [key] of this) yield key;
  }

  *values(): Generator<V, void, void> {
    yield* this.#short.values();
    for (const entries of this.#long.values()) for (const [, value] of entries) yield value;
  }

  #find(key: Bytes): Entry<V> | undefined {
    return this.#longSize === 0 ? undefined : this.#long.get(hashBytes(0, key))?.find(([one]) => one === key);
  }

  /** @returns whether the key existed */
  #replace(key: Bytes, added: readonly Entry<V>[]): boolean {
    const hash = hashBytes(0, key);
    const before = this.#long.get(hash) ?? [];
    const others = before.filter(([one]) => one !== key);
    const after = [...others, ...added];
    if (after.length === 0) this.#long.delete(hash);
    else this.#long.set(hash, after);
    this.#longSize += after.length - before.length;
    return others.length < before.length;
  }
}
