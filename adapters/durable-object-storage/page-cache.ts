/** Recently used pages. The objects of an isolate share its 128 MB, so their caches share one budget and one order of eviction. */
import { type Span, lowerBound } from "./entries.ts";

/** Maximum memory of all caches together. */
const BUDGET_BYTES = 16 * 1024 * 1024;

interface Cacheable extends Span {
  readonly memoryBytes: number;
}

/** The cached pages of one object. It outlives the object until they are evicted, so it must not refer to the object's storage. */
export class PageCache<Page extends Cacheable> {
  /** The pages of all caches, least recently used first. */
  static readonly #owners = new Map<Cacheable, PageCache<Cacheable>>();
  static #bytes = 0;
  static #lastUsed: Cacheable | undefined;

  /** Both are sorted by the start of the page. */
  readonly #pages: Page[] = [];
  readonly #starts: string[] = [];

  /** The page to which a key belongs. */
  at(key: string): Page | undefined {
    const at = lowerBound(this.#starts, key);
    const page = this.#pages[this.#starts[at] === key ? at : at - 1];
    return page !== undefined && key < page.to ? this.#use(page) : undefined;
  }

  /** The page to which the keys just below `key` belong. */
  below(key: string): Page | undefined {
    const page = this.#pages[lowerBound(this.#starts, key) - 1];
    return page !== undefined && key <= page.to ? this.#use(page) : undefined;
  }

  /** Adds a page that is not cached, and evicts pages of any object to stay within the budget. */
  add(page: Page): Page {
    PageCache.#bytes += page.memoryBytes;
    for (const [old, owner] of PageCache.#owners) {
      if (PageCache.#bytes <= BUDGET_BYTES) break;
      owner.#evict(owner.#pages.indexOf(old));
    }
    const at = lowerBound(this.#starts, page.from);
    this.#starts.splice(at, 0, page.from);
    this.#pages.splice(at, 0, page);
    return this.#use(page);
  }

  clear(): void {
    while (this.#pages.length > 0) this.#evict(this.#pages.length - 1);
  }

  #use(page: Page): Page {
    if (page === PageCache.#lastUsed) return page;
    PageCache.#owners.delete(page);
    PageCache.#owners.set(page, this);
    return (PageCache.#lastUsed = page);
  }

  #evict(at: number): void {
    const page = this.#pages.splice(at, 1)[0]!;
    this.#starts.splice(at, 1);
    PageCache.#owners.delete(page);
    PageCache.#bytes -= page.memoryBytes;
  }
}
