/** A long list with fast removal, because each item references its page, and fast copying, which never dereferences the items. */

/** A part of the list. */
export type Page<Item> = Item[];

/** Searching a page of this size takes less than a microsecond. */
const PAGE_ITEMS = 512;

/** Items in the order in which they were added. */
export class PagedList<Item extends { page: Page<Item> | null }> {
  /** No page is empty. */
  readonly #pages = new Set<Page<Item>>();
  #last: Page<Item> = [];
  #length = 0;

  get length(): number {
    return this.#length;
  }

  /** Adds an item at the end. */
  push(item: Item): void {
    if (this.#last.length === PAGE_ITEMS) this.#last = [];
    if (this.#last.push(item) === 1) this.#pages.add(this.#last);
    item.page = this.#last;
    this.#length++;
  }

  /** Replaces an item that is in the list. */
  replace(old: Item, item: Item): void {
    const page = (item.page = old.page!);
    page[page.indexOf(old)] = item;
  }

  /** Removes an item that is in the list. */
  remove(item: Item): void {
    const page = item.page!;
    page.splice(page.indexOf(item), 1);
    if (page.length === 0) this.#pages.delete(page);
    this.#length--;
  }

  /** Removes the items that match a predicate. It is called once per item, and must not access the list. */
  removeAll(isGone: (item: Item) => boolean): void {
    for (const page of this.#pages) {
      let kept = 0;
      for (let at = 0; at < page.length; at++) if (!isGone(page[at]!)) page[kept++] = page[at]!;
      this.#length -= page.length - kept;
      page.length = kept;
      if (kept === 0) this.#pages.delete(page);
    }
  }

  /** The list may change during the iteration. No remaining item is skipped, but a removed or replaced one may still be yielded. */
  *[Symbol.iterator](): Generator<Item, void, void> {
    for (const page of this.#pages) yield* page.slice();
  }

  /** A new array. Takes about ten milliseconds for a million. */
  toArray(): Item[] {
    const all: Item[] = [];
    all.length = this.#length; // preallocate: a growing array is copied repeatedly
    let to = 0;
    for (const page of this.#pages) for (let at = 0; at < page.length; at++) all[to++] = page[at]!;
    return all;
  }
}
