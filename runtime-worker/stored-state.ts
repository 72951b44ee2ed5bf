/** Reads the state in an object's storage while no member runs on it. */
import { SqlStateStorage } from "../adapters/durable-object-storage/sql-state-storage.ts";
import { successor } from "../core/bytes/bytes.ts";
import { readOf } from "../core/recipes/requests.ts";
import type { KeyRange, KeyValue } from "../core/store/command.ts";
import { StateMachine } from "../core/store/state-machine.ts";

/** Keys in one read. Few, because each value may have a megabyte. */
const PAGE_KEYS = 16;

/** Opens the state without a quota. */
export const openState = (storage: DurableObjectStorage): StateMachine =>
  new StateMachine({ quotaBytes: Number.MAX_SAFE_INTEGER, storage: new SqlStateStorage(storage) });

/** All keys of a range, in byte order. */
export function* keysIn(state: StateMachine, range: KeyRange): Generator<KeyValue, void, void> {
  for (let rest = range; ;) {
    const { kvs, more } = state.range(readOf(rest, { limit: PAGE_KEYS, skipCount: true }));
    yield* kvs;
    if (!more) return;
    rest = { ...rest, key: successor(kvs.at(-1)!.key) };
  }
}
