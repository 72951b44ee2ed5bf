/**
 * Reads the events of a topic in small parts. Hundreds of consumers may catch up at the same time, and none of them may keep megabytes in the
 * heap while it waits for its turn or for its client.
 */
import { type Bytes, successor } from "../../bytes/bytes.ts";
import { overlay } from "../../overlay.ts";
import type { RecipeContext } from "../../recipes/client-port.ts";
import { readOf } from "../../recipes/requests.ts";
import { type TopicEvent, eventIn, eventsAfter } from "../../recipes/topic.ts";
import type { KeyRange } from "../../store/command.ts";
import { FEW_BYTES, FEW_KEYS, ReadBudget } from "../../store/mvcc/read-budget.ts";
import type { StoreView } from "../../store/store-view.ts";
import { PAGE_BYTES_MAX } from "./fields.ts";
import type { Call } from "./operation.ts";

/** A context whose ranges return a small part, and `more` if that is not all. */
export function inSmallParts({ context, store }: Pick<Call, "context" | "store">): RecipeContext {
  const range: RecipeContext["store"]["range"] = (request, options) =>
    store.range({ ...request, limit: Math.min(request.limit, FEW_KEYS) }, { ...options, bytesMax: FEW_BYTES });
  return { ...context, store: overlay(context.store, { range }) };
}

/** Which events a page has at most. */
export interface PageBounds {
  readonly name: string;
  readonly after: number;
  /** The last event may have this number. */
  readonly revision: number;
  readonly limit: number;
}

/**
 * A page whose events are read while its reply is made. Events never change, so it needs no history. Those that expire in the meantime are left
 * out, as between two pages.
 */
export class LongPage implements Iterable<TopicEvent> {
  /** Both are known when all events were read. */
  last: number;
  more = false;
  readonly #store: Pick<StoreView, "range">;
  readonly #bounds: PageBounds;

  constructor(store: Pick<StoreView, "range">, bounds: PageBounds) {
    this.#store = store;
    this.#bounds = bounds;
    this.last = bounds.after;
  }

  *[Symbol.iterator](): Generator<TopicEvent, void, void> {
    const { name, after, revision, limit } = this.#bounds;
    const [room, end]: [ReadBudget, Bytes] = [new ReadBudget(PAGE_BYTES_MAX), eventsAfter(name, revision).key];
    let range: KeyRange = { key: eventsAfter(name, after).key, end };
    for (let left = limit; ;) {
      const { kvs, more } = this.#store.range(readOf(range, { limit: Math.min(left, FEW_KEYS) }), new ReadBudget(FEW_BYTES));
      for (const kv of kvs) {
        if (!room.take(kv.key.length + kv.value.length)) return void (this.more = true);
        const event = eventIn(kv, name);
        this.last = event.revision;
        yield event;
      }
      if (!more || (left -= kvs.length) === 0) return void (this.more = more);
      range = { key: successor(kvs.at(-1)!.key), end };
    }
  }
}
