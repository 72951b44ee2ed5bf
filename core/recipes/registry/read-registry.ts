/** Reads and watches all entries of a registry (registry.ts). */
import type { Bytes } from "../../bytes/bytes.ts";
import { type Steps, inSlices } from "../../flow/steps.ts";
import type { KeyValue } from "../../store/command.ts";
import type { WatchEvent } from "../../store/watch/watcher.ts";
import type { Host, ReadOptions, RecipeContext } from "../client-port.ts";
import { type FollowOptions, type KeysAsOf, follow, readUnder } from "../follow.ts";
import { nameOfSegment } from "../names.ts";
import { type Entry, LEFT, entryIn, isEntrySegment } from "./registry.ts";

/** `leave`: it left gracefully. `fail`: its lease expired, or another client deleted its key. */
export type RegistryChangeType = "join" | "update" | "leave" | "fail";

export interface RegistryChange {
  readonly type: RegistryChangeType;
  /** For an entry that is gone: its last state. */
  readonly entry: Entry;
  /** The entry with this ID before the change, if there was one. */
  readonly before: Entry | undefined;
}

/** The entry after a change; undefined if it is gone. */
export function entryAfter({ type, entry }: RegistryChange): Entry | undefined {
  return type === "leave" || type === "fail" ? undefined : entry;
}

/** A whole registry as of one revision. */
export interface RegistryState {
  readonly entries: ReadonlyMap<string, Entry>;
  readonly revision: number;
  /**
   * Changes of this revision; null: the registry was reloaded, because earlier revisions are unknown or compacted. Empty: the caller
   * already knew this state.
   */
  readonly changes: readonly RegistryChange[] | null;
}

/** Reads a registry. */
export async function readRegistry(context: RecipeContext, prefix: Bytes, options: ReadOptions = {}): Promise<RegistryState> {
  const read = await readUnder(context, prefix, options);
  const registry = await inSlices(context.host, read.kvs.length, registryIn(prefix, read));
  warnUnparsed(context.host, prefix, read.kvs, registry.entries);
  return registry;
}

/** Builds a registry from its keys. */
export function* registryIn(prefix: Bytes, { kvs, revision }: KeysAsOf): Steps<RegistryState & { readonly entries: Map<string, Entry> }> {
  const entries = new Map<string, Entry>();
  for (const kv of kvs) {
    const entry = entryIn(prefix, kv);
    if (entry !== undefined) entries.set(entry.id, entry);
    yield;
  }
  return { entries, revision, changes: null };
}

/**
 * Yields a registry, now and after each revision that changes it, in order. Transient errors are retried: an unreachable store never looks
 * like an empty registry. Ends without an error when the signal fires.
 *
 * The map of entries is updated in place, so use each state before asking for the next.
 * @param first the current keys, if the caller has just read them
 */
export async function* watchRegistry(
  context: RecipeContext,
  prefix: Bytes,
  options: FollowOptions = {},
  first?: KeysAsOf,
): AsyncGenerator<RegistryState, void, void> {
  let entries = new Map<string, Entry>();
  for await (const { revision, kvs, isKnown, events } of follow(context, prefix, options, first)) {
    if (kvs !== null) {
      ({ entries } = await inSlices(context.host, kvs.length, registryIn(prefix, { kvs, revision })));
      warnUnparsed(context.host, prefix, kvs, entries);
      yield { entries, revision, changes: isKnown ? [] : null };
      continue;
    }
    const changes = await inSlices(context.host, events.length, applyEvents(prefix, entries, events));
    const written = events.filter(({ type }) => type === "put").map(({ kv }) => kv);
    warnUnparsed(context.host, prefix, written, entries);
    if (changes.length > 0) yield { entries, revision, changes };
  }
}

/** The key, without the prefix, of the entry that has left gracefully. @param events of one revision */
export function leaverIn(prefix: Bytes, events: readonly WatchEvent[]): Bytes | undefined {
  return events.find(({ type, kv }) => type === "put" && kv.key === prefix + LEFT)?.kv.value;
}

/** Applies the events of one revision to `entries`. @returns what they have changed */
function* applyEvents(prefix: Bytes, entries: Map<string, Entry>, events: readonly WatchEvent[]): Steps<readonly RegistryChange[]> {
  const left = leaverIn(prefix, events);
  const changes: RegistryChange[] = [];
  for (const { type, kv } of events) {
    yield;
    const id = kv.key.slice(prefix.length);
    const before = id === LEFT ? undefined : entries.get(nameOfSegment(id as Bytes));
    const entry = type === "put" ? entryIn(prefix, kv) : undefined;
    if (entry !== undefined) {
      entries.set(entry.id, entry);
      changes.push({ type: before?.incarnation === entry.incarnation ? "update" : "join", entry, before });
    } else if (before !== undefined) {
      entries.delete(before.id);
      changes.push({ type: left === id ? "leave" : "fail", entry: before, before });
    }
  }
  return changes;
}

/** Reports, once, a value that readers continue without. @param expected such as `a JSON object` */
export function warnBadEntry(host: Host, prefix: Bytes, id: string, expected: string): void {
  const message = `ignoring the entry ${JSON.stringify(id)} under ${prefix}: it is not ${expected}`;
  host.warn?.(message, message);
}

/** Reports the keys whose values have not become entries. */
function warnUnparsed(host: Host, prefix: Bytes, kvs: readonly KeyValue[], entries: RegistryState["entries"]): void {
  if (host.warn === undefined) return;
  for (const { key } of kvs) {
    const segment = key.slice(prefix.length);
    const id = nameOfSegment(segment);
    if (isEntrySegment(segment) && !entries.has(id)) warnBadEntry(host, prefix, id, "a JSON object");
  }
}
