/** The list that a watch of a registry yields. A change converts only its own entries, and copies the references to the others. */
import type { Steps } from "../../flow/steps.ts";
import { formatTag } from "../follow.ts";
import { type RegistryChange, type RegistryState, entryAfter } from "./read-registry.ts";
import type { Entry } from "./registry.ts";

/** Each change searches the list, so more of them in one revision are slower than building it again. */
const CHANGES_MAX = 32;

/** Follows the states of `watchRegistry`, in the order of their entries. */
export class WatchedList<T extends { readonly revision: number }> {
  readonly #convert: (entry: Entry) => T | undefined;
  #entries: Entry[] = [];
  /** The item of each entry. One that is left out keeps its position, in case it returns. */
  #slots: (T | undefined)[] = [];
  /** The highest revision of an item; undefined if it has to be searched. */
  #newest: number | undefined;

  /** @param convert returns undefined for an entry that is left out */
  constructor(convert: (entry: Entry) => T | undefined) {
    this.#convert = convert;
  }

  /** Must be called for every state. @returns a new array, which the caller may keep */
  *update({ entries, changes }: RegistryState): Steps<{ readonly items: T[]; readonly etag: string }> {
    const isSmallChange = changes !== null && changes.length > 0 && changes.length <= CHANGES_MAX;
    if (isSmallChange) {
      for (const change of changes) yield this.#apply(change);
    } else {
      this.#entries = [...entries.values()];
      this.#slots = [];
      this.#newest = undefined;
      for (const entry of this.#entries) yield void this.#slots.push(this.#convert(entry));
    }
    // A plain copy is many times faster than a filter.
    const items = this.#slots.includes(undefined) ? this.#slots.filter((item) => item !== undefined) : (this.#slots.slice() as T[]);
    this.#newest ??= items.reduce((newest, { revision }) => Math.max(newest, revision), 0);
    return { items, etag: formatTag(this.#newest, items.length) };
  }

  #apply(change: RegistryChange): void {
    const { before } = change;
    const at = before === undefined ? this.#entries.length : this.#entries.indexOf(before);
    const entry = entryAfter(change);
    const item = entry && this.#convert(entry);
    if (item !== undefined) this.#newest = item.revision;
    else if (before?.revision === this.#newest) this.#newest = undefined;
    if (entry === undefined) {
      this.#entries.splice(at, 1);
      this.#slots.splice(at, 1);
    } else {
      this.#entries[at] = entry;
      this.#slots[at] = item;
    }
  }
}
