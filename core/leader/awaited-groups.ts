/** Tracks the queues that are closed by a `members` condition, because a new member of the group changes no key of the queue. */
import type { Bytes } from "../bytes/bytes.ts";
import { isName, prefixOf } from "../recipes/names.ts";
import { gateIn } from "../recipes/queues/queue-gate.ts";
import { conditionKey } from "../recipes/queues/queue-keys.ts";
import { keysUnder } from "../recipes/requests.ts";
import type { StoreView } from "../store/store-view.ts";
import { hasKeys, readKey } from "../replica/read-keys.ts";

/** The key prefix of the group that a queue waits for; undefined if it waits for none. */
export function readAwaitedGroup(store: StoreView, queue: string): Bytes | undefined {
  const kv = readKey(store, conditionKey(queue));
  const gate = kv && gateIn(kv.value);
  if (gate?.kind !== "members" || gate.open) return undefined;
  return typeof gate.group === "string" && isName(gate.group) ? prefixOf("groups", gate.group) : undefined;
}

export class AwaitedGroups {
  /** By the name of the queue. `revision` is that of the last check. */
  readonly #groups = new Map<string, { readonly prefix: Bytes; revision: number }>();

  /** The key prefixes of the groups. */
  get prefixes(): Bytes[] {
    return Array.from(this.#groups.values(), ({ prefix }) => prefix);
  }

  /** Reads the condition of a queue. Members that have already joined are not reported, so a take must follow. */
  update(store: StoreView, queue: string): void {
    const prefix = readAwaitedGroup(store, queue);
    if (prefix === undefined) this.#groups.delete(queue);
    else this.#groups.set(queue, { prefix, revision: store.revision });
  }

  delete(queue: string): void {
    this.#groups.delete(queue);
  }

  /** Returns the queues whose group has gained a member since the last call. */
  takeJoined(store: StoreView): string[] {
    const queues: string[] = [];
    for (const [queue, group] of this.#groups) {
      if (group.revision === store.revision) continue;
      if (hasKeys(store, keysUnder(group.prefix), { minCreateRevision: group.revision + 1 })) queues.push(queue);
      group.revision = store.revision;
    }
    return queues;
  }
}
