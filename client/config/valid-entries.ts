/** What a local copy with a codec shows: a key whose value is bad keeps its last valid one, if it had one. */
import type { ConfigEntry, ConfigSnapshot } from "../../core/recipes/config/config.ts";
import { logBadValue } from "../keys/decode.ts";
import type { ConfigDecoder } from "./config-decoder.ts";

export class ValidEntries {
  /** The stored form of the valid values. */
  entries: ConfigSnapshot["entries"] = new Map();
  /** The revision of each bad value, so that it is logged once. */
  #bad = new Map<string, number>();
  readonly #decode: ConfigDecoder<unknown>;

  constructor(decode: ConfigDecoder<unknown>) {
    this.#decode = decode;
  }

  /** Checks the changed values of the next state. @returns whether all of its values are valid */
  async update(state: ConfigSnapshot): Promise<boolean> {
    const entries = new Map<string, ConfigEntry>();
    const bad = new Map<string, number>();
    for (const [key, entry] of state.entries) {
      const before = this.entries.get(key);
      const decoded = before?.value === entry.value ? undefined : await this.#decode(key, entry.value);
      if (decoded === undefined || "value" in decoded) {
        entries.set(key, entry);
        continue;
      }
      if (this.#bad.get(key) !== entry.revision) logBadValue(decoded);
      bad.set(key, entry.revision);
      if (before !== undefined) entries.set(key, before);
    }
    this.entries = entries;
    this.#bad = bad;
    return bad.size === 0;
  }
}
