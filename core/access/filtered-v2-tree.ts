/** Hides secrets in the v2 API: see secret-filter.ts. */
import { type Bytes, EMPTY } from "../bytes/bytes.ts";
import type { QuorateError } from "../errors.ts";
import { overlay } from "../overlay.ts";
import type { StoreView } from "../store/store-view.ts";
import type { V2Node, V2Note } from "../store/v2-tree/v2-command.ts";
import type { V2Event, V2Past } from "../store/v2-tree/v2-history.ts";
import type { LongListing, V2Listing } from "../store/v2-tree/v2-listing.ts";
import type { V2TreeView, V2Watch, V2WatchOptions } from "../store/v2-tree/v2-tree-view.ts";
import type { SecretFilter } from "./secret-filter.ts";

/** The v2 tree with empty values for hidden secrets, in nodes, listings and events. */
export class FilteredV2Tree implements V2TreeView {
  readonly #store: StoreView;
  readonly #secrets: SecretFilter;

  constructor(store: StoreView, secrets: SecretFilter) {
    this.#store = store;
    this.#secrets = secrets;
  }

  get index(): number {
    return this.#store.v2.index;
  }

  get watcherCount(): number {
    return this.#store.v2.watcherCount;
  }

  get expireCount(): number {
    return this.#store.v2.expireCount;
  }

  whyMissing(path: Bytes): QuorateError {
    return this.#store.v2.whyMissing(path);
  }

  node(path: Bytes): V2Node | undefined {
    const node = this.#store.v2.node(path);
    return node && this.#mask(node);
  }

  list(top: V2Node, recursive: boolean): V2Listing | LongListing {
    const listing = this.#store.v2.list(top, recursive);
    return overlay(listing, { withValue: (node: V2Node) => this.#mask(listing.withValue(node)) });
  }

  watch(options: V2WatchOptions): V2Watch {
    const mask = (note: V2Note): V2Note =>
      this.#secrets.isHidden(note.node.path) ? { ...note, node: this.#mask(note.node), prev: note.prev && this.#mask(note.prev) } : note;
    const watch = this.#store.v2.watch({ ...options, onEvent: (note, index, time) => options.onEvent(mask(note), index, time) });
    return { past: watch.past && maskedPast(watch.past, mask), close: () => watch.close() };
  }

  #mask(node: V2Node): V2Node {
    return node.value !== null && this.#secrets.isHidden(node.path) ? { ...node, value: EMPTY } : node;
  }
}

function* maskedPast(past: V2Past, mask: (note: V2Note) => V2Note): V2Past {
  for (;;) {
    const { done, value } = past.next();
    const events = value.map((event): V2Event => ({ ...event, note: mask(event.note) }));
    if (done === true) return events;
    yield events;
  }
}
