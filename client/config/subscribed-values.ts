/** The decoded values of a subscription. A key whose value is bad keeps its last valid one. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import type { ConfigStep } from "../../core/recipes/config/config.ts";
import { logBadValue } from "../keys/decode.ts";
import type { ConfigDecoder } from "./config-decoder.ts";

type Values<T> = Map<string, { value: T; revision: number }>;

export class SubscribedValues<T> {
  readonly #decode: ConfigDecoder<T>;
  #values = new Map<string, { readonly value: T; readonly revision: number; readonly stored: Bytes }>();
  /** The revision of each bad value, so that a reset does not log it again. */
  #bad = new Map<string, number>();

  constructor(decode: ConfigDecoder<T>) {
    this.#decode = decode;
  }

  /** Must be called for every step. */
  async update({ entries, changes }: ConfigStep): Promise<Values<T>> {
    const earlier = this.#values;
    const logged = this.#bad;
    if (changes === "reset") {
      this.#values = new Map();
      this.#bad = new Map();
    }
    for (const key of (changes === "reset" ? entries : changes).keys()) {
      const entry = entries.get(key);
      if (entry === undefined) {
        this.#values.delete(key);
        this.#bad.delete(key);
        continue;
      }
      const { revision } = entry;
      const decoded = await this.#decode(key, entry.value);
      if ("value" in decoded) {
        this.#values.set(key, { revision, value: decoded.value, stored: entry.value });
        continue;
      }
      if (logged.get(key) !== revision) logBadValue(decoded);
      this.#bad.set(key, revision);
      if (earlier.has(key)) this.#values.set(key, earlier.get(key)!);
    }
    return this.#copy();
  }

  /** Updates share no objects, because a subscriber may modify them. Other values are decoded only when they change. */
  async #copy(): Promise<Values<T>> {
    const copy: Values<T> = new Map();
    for (const [key, { value, revision, stored }] of this.#values) {
      const again = typeof value === "object" ? await this.#decode(key, stored) : undefined;
      copy.set(key, { revision, value: again !== undefined && "value" in again ? again.value : value });
    }
    return copy;
  }
}
