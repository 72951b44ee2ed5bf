/** Tracks the queues whose condition waits for a key or a group, because meeting it changes no key of the queue. */
import { gateIn, watchedBy } from "../recipes/queues/queue-gate.ts";
import { conditionKey } from "../recipes/queues/queue-keys.ts";
import type { KeyRange, KeyValue } from "../store/command.ts";
import { isInRange } from "../store/mvcc/key-range.ts";
import type { StoreView } from "../store/store-view.ts";
import { hasKeys, readKey } from "../replica/read-keys.ts";

export class AwaitedKeys {
  /** By the name of the queue. `revision` is that of the last check. */
  readonly #awaited = new Map<string, { readonly range: KeyRange; revision: number }>();

  /** Whether a queue waits for one of these keys. */
  includesAny(kvs: readonly KeyValue[]): boolean {
    for (const { range } of this.#awaited.values()) if (kvs.some(({ key }) => isInRange(key, range))) return true;
    return false;
  }

  /** Reads the condition of a queue. Keys that exist already are not reported, so a take must follow. */
  update(store: StoreView, queue: string): void {
    const kv = readKey(store, conditionKey(queue));
    const gate = kv && gateIn(kv.value);
    const range = gate?.open === false ? watchedBy(gate) : undefined;
    if (range === undefined) this.#awaited.delete(queue);
    else this.#awaited.set(queue, { range, revision: store.revision });
  }

  delete(queue: string): void {
    this.#awaited.delete(queue);
  }

  /** Returns the queues for which an awaited key was created since the last call. */
  takeCreated(store: StoreView): string[] {
    const queues: string[] = [];
    for (const [queue, awaited] of this.#awaited) {
      if (awaited.revision === store.revision) continue;
      if (hasKeys(store, awaited.range, { minCreateRevision: awaited.revision + 1 })) queues.push(queue);
      awaited.revision = store.revision;
    }
    return queues;
  }
}
