/** Users or roles by name. They stay sorted, because sorting for each list, hash and snapshot would block the event loop. */
import { firstIndex } from "../../first-index.ts";

/** A sorted map of named items. */
export class ByName<T extends { readonly name: string }> {
  readonly #map: Map<string, T>;
  readonly #sorted: T[];

  /** @param all items with unique names */
  constructor(all: readonly T[] = []) {
    this.#map = new Map(all.map((one) => [one.name, one]));
    this.#sorted = all.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  }

  get size(): number {
    return this.#map.size;
  }

  has(name: string): boolean {
    return this.#map.has(name);
  }

  get(name: string): T | undefined {
    return this.#map.get(name);
  }

  /** Adds an item, or replaces the one with the same name. */
  put(one: T): void {
    const at = this.#indexOf(one.name);
    if (this.#map.has(one.name)) this.#sorted[at] = one;
    else this.#sorted.splice(at, 0, one);
    this.#map.set(one.name, one);
  }

  delete(name: string): void {
    if (this.#map.delete(name)) this.#sorted.splice(this.#indexOf(name), 1);
  }

  /** A copy of the items, sorted by name. */
  all(): T[] {
    return this.#sorted.slice();
  }

  #indexOf(name: string): number {
    return firstIndex(this.#sorted.length, (at) => this.#sorted[at]!.name < name);
  }
}
