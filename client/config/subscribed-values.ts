/** The decoded values of a subscription. A key whose value is bad keeps its last valid one. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import type { ConfigDelta } from "../../core/recipes/config/config-changes.ts";
import { logBadValue } from "../keys/decode.ts";
import type { ConfigDecoder } from "./config-decoder.ts";
import { copyOnRead, share } from "./copy-on-read.ts";
import { isPlainData } from "./plain-data.ts";

type Values<T> = Map<string, { value: T; revision: number }>;

export class SubscribedValues<T> {
  readonly #decode: ConfigDecoder<T>;
  #values: Values<T> = new Map();
  /** The stored form of the values that only the codec can copy, such as instances of a class. */
  readonly #uncopyable = new Map<string, Bytes>();
  /** The revision of each bad value, so that a reset does not log it again. */
  readonly #bad = new Map<string, number>();

  constructor(decode: ConfigDecoder<T>) {
    this.#decode = decode;
  }

  /** Must be called for every delta. */
  async update({ entries, isReset }: ConfigDelta): Promise<Values<T>> {
    const earlier = this.#values;
    if (isReset) {
      this.#values = new Map();
      for (const key of [...this.#uncopyable.keys(), ...this.#bad.keys()]) if (!entries.has(key)) this.#forget(key);
    }
    for (const [key, entry] of entries) {
      if (entry === null) {
        this.#forget(key);
        continue;
      }
      const { revision } = entry;
      const decoded = await this.#decode(key, entry.value);
      if ("value" in decoded) {
        this.#remember(key, { revision, value: decoded.value }, entry.value);
        continue;
      }
      if (this.#bad.get(key) !== revision) logBadValue(decoded);
      this.#bad.set(key, revision);
      if (earlier.has(key)) this.#values.set(key, earlier.get(key)!);
    }
    return this.#copy();
  }

  #remember(key: string, entry: { value: T; revision: number }, stored: Bytes): void {
    const isPlain = isPlainData(entry.value);
    this.#values.set(key, isPlain ? share(entry) : entry);
    if (isPlain) this.#uncopyable.delete(key);
    else this.#uncopyable.set(key, stored);
    this.#bad.delete(key);
  }

  #forget(key: string): void {
    for (const byKey of [this.#values, this.#uncopyable, this.#bad]) byKey.delete(key);
  }

  /** A subscriber may modify an update, so it must never get an object of another one. */
  async #copy(): Promise<Values<T>> {
    const copy = copyOnRead(this.#values);
    for (const [key, stored] of this.#uncopyable) {
      const { value, revision } = this.#values.get(key)!;
      const again = await this.#decode(key, stored);
      copy.set(key, { revision, value: "value" in again ? again.value : value });
    }
    return copy;
  }
}
