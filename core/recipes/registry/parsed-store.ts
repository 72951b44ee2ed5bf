/**
 * A store wrapper for registry recipes, whose entries contain user JSON. Recipes parse synchronously, because an incremental parser would
 * bloat the client. So long entries are parsed here, in steps, before a recipe gets them. So are those with numbers that a member must pass
 * on as they were written. Entries of lists and events are shared among their readers (shared-entries.ts).
 */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import { overlay } from "../../overlay.ts";
import type { Host, Store, WatchBatch } from "../client-port.ts";
import type { EntryKey, Value } from "./registry.ts";
import { type SharedKey, SharedKeys } from "./shared-entries.ts";
import { type Steps, converted, inSlices } from "../../flow/steps.ts";
import type { KeyValue, OperationResult } from "../../store/command.ts";
import { ENTRY_MEMBERS, isBulky, pickKey, valueOf } from "./entry-values.ts";
import { hasNumbersToKeep } from "../../json/user-json.ts";

/** Any shorter value is parsed within a few milliseconds. */
const LONG_BYTES = 32 * 1024;

/** Whether a key should go through `parsedKeys`. */
export const needsParsing = ({ value }: KeyValue): boolean => value.length > LONG_BYTES || hasNumbersToKeep(value, ENTRY_MEMBERS);

/** Whether `parsedKeys` changes a key. A reader that retains many should use it also for those that are only bulky. */
export const gainsFromParsing = (kv: KeyValue): boolean => isBulky(kv) || needsParsing(kv);

/** A parse in progress, which all of its readers advance. */
interface Parsing {
  readonly key: Bytes;
  readonly value: Bytes;
  readonly steps: Steps<Value | undefined>;
  done?: { readonly data: Value | undefined };
}

/** All watchers of a registry get the same value at about the same time. */
let last: Parsing | undefined;

/** Returns the keys with the values parsed that need it. Such a value that is not an object is dropped. */
export function* parsedKeys(kvs: readonly KeyValue[]): Steps<EntryKey[]> {
  const all: EntryKey[] = [...kvs];
  for (const [at, kv] of kvs.entries()) if (gainsFromParsing(kv)) all[at] = yield* parsedKey(kv);
  return all;
}

/** One key that needs it, as `parsedKeys` returns it. */
export function* parsedKey(kv: KeyValue): Steps<EntryKey> {
  const { key, value } = kv;
  const parsing = last?.key === key && last.value === value ? last : (last = { key, value, steps: valueOf({ key, value }) });
  while (parsing.done === undefined) {
    const step = parsing.steps.next();
    if (step.done === true) parsing.done = { data: step.value };
    yield;
  }
  const { data } = parsing.done;
  return { ...pickKey(kv), ...(data === undefined ? { value: EMPTY } : { value, data }) };
}

/** Each store has a host of its own. */
const sharedByHost = new WeakMap<Host, SharedKeys>();
/** Looking up this many keys takes about a millisecond. A reader that had to queue for it would retain its own copies meanwhile. */
const SHARED_AT_ONCE = 2_000;
/** Longer lists are not shared, because weak references to their keys would lengthen GC pauses. */
const SHARED_MAX = 10_000;

const isUnparsed = (kv: SharedKey): boolean => !kv.isParsed && needsParsing(kv);

function* parseLong(kvs: readonly SharedKey[]): Steps<void> {
  for (const kv of kvs) {
    if (!isUnparsed(kv)) continue;
    const parsed = yield* parsedKey(kv);
    if (!kv.isParsed) kv.parsed(parsed);
  }
}

/** Replaces the keys with their shared objects. @param parses whether long values are parsed */
async function sharedKeys(host: Host, kvs: readonly KeyValue[], parses: boolean): Promise<readonly EntryKey[]> {
  if (kvs.length > SHARED_MAX) return parses && kvs.some(gainsFromParsing) ? inSlices(host, Infinity, parsedKeys(kvs)) : kvs;
  const shared = sharedByHost.get(host) ?? new SharedKeys();
  sharedByHost.set(host, shared);
  const of = (kv: KeyValue): SharedKey => shared.of(kv);
  const all = kvs.length <= SHARED_AT_ONCE ? kvs.map(of) : await inSlices(host, kvs.length, converted(kvs, of));
  if (parses && all.some(isUnparsed)) await inSlices(host, Infinity, parseLong(all));
  return all;
}

/** Wraps a store, so that the keys of its ranges and events are shared, and the long ones are as `parsedKeys` returns them. */
export const parsedStore = (store: Store, host: Host): Store => sharingStore(store, host, true);

/** The same for values that need not be JSON, such as those of a configuration. They stay as they are. */
export const sharedStore = (store: Store, host: Host): Store => sharingStore(store, host, false);

function sharingStore(store: Store, host: Host, parses: boolean): Store {
  // A single short key is mostly read for a heartbeat, which does not retain it.
  const withKeys = async <R extends { readonly kvs: readonly KeyValue[] }>(found: R): Promise<R> =>
    found.kvs.length > 1 || found.kvs.some(needsParsing) ? { ...found, kvs: await sharedKeys(host, found.kvs, parses) } : found;
  const withEvents = async (batch: WatchBatch): Promise<WatchBatch> => {
    const kvs = await sharedKeys(
      host,
      batch.events.map(({ kv }) => kv),
      parses,
    );
    return { ...batch, events: batch.events.map((event, at) => ({ ...event, kv: kvs[at]! })) };
  };
  return overlay(store, {
    range: async (request, options) => withKeys(await store.range(request, options)),
    txn: async (request, options) => {
      const result = await store.txn(request, options);
      const responses: OperationResult[] = [];
      for (const one of result.responses) responses.push(one.op === "range" ? await withKeys(one) : one);
      return { ...result, responses };
    },
    watch: (request) => ({
      // Not a generator, which could not be ended while it waits for an event.
      [Symbol.asyncIterator]: () => {
        const batches = store.watch(request)[Symbol.asyncIterator]();
        return overlay(batches, {
          next: async () => {
            const step = await batches.next();
            return step.done === true ? step : { value: await withEvents(step.value) };
          },
        });
      },
    }),
  });
}
