/** Compares the ordered keys (see ordered-keys.ts) of a store with those of a saved state. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import type { KeyValue } from "../../core/store/command.ts";
import { numberedKeyOf } from "./ordered-keys.ts";

/** A holder, a waiter or a member. */
interface Entry {
  /** Entries with the same prefix wait for each other. */
  readonly prefix: string;
  /** The same in both states, although a numbered entry gets another key when it is restored. */
  readonly id: string;
  readonly place: number;
  /** Its key, and for a numbered entry the key beside it. */
  readonly kvs: readonly KeyValue[];
  /** False if its lease cannot find it. */
  readonly isIntact: boolean;
}

export interface OrderPlan {
  /** Keys as in a `RestorePlan`. */
  readonly missing: Bytes[];
  readonly changed: Bytes[];
  readonly added: Bytes[];
  /** Keys of the store to delete, the last in line first, so that no waiter gets a turn in the meantime. */
  readonly deletions: Bytes[];
}

/**
 * A new key can only be the last in line. So the entries of a prefix stay as far as they equal the first ones of the saved state, and all
 * later ones are created again. After an interruption, this continues with the next entry.
 */
export function planOrder(saved: readonly KeyValue[], current: readonly KeyValue[]): OrderPlan {
  const plan: OrderPlan = { missing: [], changed: [], added: [], deletions: [] };
  const present = entriesOf(current);
  const byId = new Map(present.map((entry) => [entry.id, entry]));
  const kept = new Set<Entry>();
  /** For each prefix, the place of the last entry that stays. Infinity once one has to be created. */
  const lastPlaces = new Map<string, number>();
  for (const wanted of entriesOf(saved)) {
    const found = byId.get(wanted.id);
    byId.delete(wanted.id);
    const stays = found !== undefined && isSame(wanted, found) && found.place > (lastPlaces.get(wanted.prefix) ?? 0);
    lastPlaces.set(wanted.prefix, stays ? found.place : Infinity);
    if (stays) kept.add(found);
    else (found === undefined ? plan.missing : plan.changed).push(...keysOf(wanted));
  }
  for (const entry of byId.values()) plan.added.push(...keysOf(entry));
  for (const entry of present.toReversed()) if (!kept.has(entry)) plan.deletions.push(...keysOf(entry));
  return plan;
}

const keysOf = ({ kvs }: Entry): Bytes[] => kvs.map(({ key }) => key);

function isSame(wanted: Entry, found: Entry): boolean {
  const isEqual = ({ value, lease, contentType }: KeyValue, other: KeyValue): boolean =>
    value === other.value && lease === other.lease && contentType === other.contentType;
  return found.isIntact && wanted.kvs.every((kv, at) => isEqual(kv, found.kvs[at]!));
}

/** In the order of their places. */
function entriesOf(kvs: readonly KeyValue[]): Entry[] {
  const single = new Map(kvs.map((kv) => [kv.key, kv]));
  const entries: Entry[] = [];
  for (const kv of kvs) {
    const numbered = numberedKeyOf(kv.key, kv.lease);
    const beside = numbered && single.get(numbered.beside);
    if (numbered === undefined || beside === undefined) continue;
    const { prefix, number, suffix } = numbered;
    const id = `numbered ${beside.key} ${suffix}`;
    entries.push({ prefix, id, place: number, kvs: [kv, beside], isIntact: beside.createRevision === number });
    single.delete(kv.key);
    single.delete(beside.key);
  }
  for (const kv of single.values()) {
    const prefix = kv.key.slice(0, kv.key.lastIndexOf("/") + 1);
    entries.push({ prefix, id: `key ${kv.key}`, place: kv.createRevision, kvs: [kv], isIntact: true });
  }
  return entries.sort((one, other) => one.place - other.place);
}
