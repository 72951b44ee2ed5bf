/**
 * Keeps the parsed entries of a service or pool between picks, so that a pick does not read them all.
 *
 * Each pick first reads one key with the caller's store, which checks the permission and yields the revision as of which to answer. If the
 * registry has changed, the copy is then brought to that revision from the store's history, or read again. No watch stays open, and any
 * copy can be dropped at any time.
 */
import type { Bytes } from "../../../../bytes/bytes.ts";
import { converted, inSlices } from "../../../../flow/steps.ts";
import { readUnder } from "../../../../recipes/follow.ts";
import { Candidates } from "../../../../recipes/registry/candidates.ts";
import { needsParsing } from "../../../../recipes/registry/parsed-store.ts";
import type { Candidate } from "../../../../recipes/registry/picker.ts";
import { type Entry, entryIn } from "../../../../recipes/registry/registry.ts";
import { keysUnder, readOf } from "../../../../recipes/requests.ts";
import { readKeys } from "../../../../recipes/retry.ts";
import type { KeyValue } from "../../../../store/command.ts";
import type { StoreView } from "../../../../store/store-view.ts";
import type { WatchEvent } from "../../../../store/watch/watcher.ts";
import { CacheBudget, TextCache } from "../../../../flow/text-cache.ts";
import type { Call } from "../../framework/operation.ts";

/** For all registries of all namespaces. One that needs more than this is read for each pick. */
const BUDGET_BYTES = 16 * 1024 * 1024;
const BUDGET = new CacheBudget(BUDGET_BYTES);
/** Stands for the changes of all copies in the budget. */
const CHANGES = new Map<string, never>();
/** Different filters for which the candidates of a registry are kept. */
const SELECTIONS_MAX = 16;
const FILTER_CHARS_MAX = 256;
/** Estimate for a copy without entries. */
const COPY_BYTES = SELECTIONS_MAX * (FILTER_CHARS_MAX + 200);
/** Beyond these, reading the registry again is preferred, because that yields to other requests. */
const EVENT_BYTES_MAX = 64 * 1024;
const EVENTS_MAX = 500;
const HISTORY_READS_MAX = 4;

/** Estimate for a parsed entry and its places in the selections. */
const bytesOf = ({ key, value }: KeyValue): number => 600 + key.length + 8 * value.length;

/** The nodes of a registry as of a revision. */
export class RegistryCopy<T extends Candidate> {
  revision: number;
  /** The version of its prefix when it was last known to be current. */
  version = 0;
  readonly #nodes: Map<Bytes, T>;
  readonly #selections = new Map<string, Candidates<T>>();

  constructor(nodes: Map<Bytes, T>, revision: number) {
    this.#nodes = nodes;
    this.revision = revision;
  }

  get size(): number {
    return this.#nodes.size;
  }

  /** @param node undefined removes it */
  set(key: Bytes, node: T | undefined): void {
    if (node === undefined) this.#nodes.delete(key);
    else this.#nodes.set(key, node);
    this.#selections.clear();
  }

  /** Returns the nodes that pass a filter. @param filter the values on which `passes` depends */
  select(filter: readonly (string | undefined)[], passes: (node: T) => boolean): Candidates<T> {
    const name = JSON.stringify(filter);
    let selection = this.#selections.get(name);
    if (selection !== undefined) return selection;
    selection = new Candidates([...this.#nodes.values()].filter(passes));
    if (this.#selections.size === SELECTIONS_MAX) this.#selections.clear();
    if (name.length <= FILTER_CHARS_MAX) this.#selections.set(name, selection);
    return selection;
  }
}

/** The copies of one kind of registry. */
export class PickCache<T extends Candidate> {
  readonly #newCopies = (): TextCache<RegistryCopy<T>> => new TextCache(BUDGET);
  readonly #nodeOf: (entry: Entry) => T | undefined;

  /** @param nodeOf returns undefined for an entry that is not a node */
  constructor(nodeOf: (entry: Entry) => T | undefined) {
    this.#nodeOf = nodeOf;
  }

  /** Returns the current nodes. Use them at once: a later call changes them. */
  async read({ context, services }: Pick<Call, "context" | "services">, prefix: Bytes): Promise<RegistryCopy<T>> {
    const { host } = context;
    const { store } = services.member;
    await readKeys(context, readOf(keysUnder(prefix), { limit: 1, keysOnly: true, skipCount: true }));
    const version = store.prefixVersions.of([prefix]);
    const copies = store.locals.get(this.#newCopies);
    const cached = copies.get(prefix);
    const isCurrent = cached?.version === version || cached?.revision === store.revision;
    const events = isCurrent ? [] : cached && eventsSince(store, prefix, cached);
    if (cached !== undefined && events !== undefined) {
      for (const { type, kv } of events) cached.set(kv.key, type === "put" ? this.#nodeIn(prefix, kv) : undefined);
      cached.revision = store.revision;
      cached.version = version;
      // Replaced entries are not refunded. If this clears the cache, the copy is dropped with the others.
      for (const { kv } of events) BUDGET.spend(CHANGES, bytesOf(kv));
      return cached;
    }
    const { kvs, revision } = await readUnder(context, prefix, { serializable: true });
    let bytes = 0;
    const pairOf = (kv: KeyValue): readonly [Bytes, T] | undefined => {
      const node = this.#nodeIn(prefix, kv);
      bytes += bytesOf(kv);
      return node && [kv.key, node];
    };
    const copy = new RegistryCopy(new Map(await inSlices(host, kvs.length, converted(kvs, pairOf))), revision);
    copy.version = version;
    if (bytes <= BUDGET_BYTES) copies.set(prefix, copy, COPY_BYTES + bytes);
    return copy;
  }

  #nodeIn(prefix: Bytes, kv: KeyValue): T | undefined {
    const entry = entryIn(prefix, kv);
    return entry && this.#nodeOf(entry);
  }
}

/** Returns the changes after a copy's revision, up to the store's. @returns undefined if they are compacted, or not quick to read */
function eventsSince(store: StoreView, prefix: Bytes, { revision, size }: RegistryCopy<Candidate>): readonly WatchEvent[] | undefined {
  if (revision < store.compactedRevision || (store.queuedRevision ?? store.revision) < store.revision) return undefined;
  // A database reads each revision of the history, also those of other keys.
  if (store.isPersistent && store.revision - revision > size) return undefined;
  const filters = { noPut: false, noDelete: false, prevKv: false };
  const watcher = store.watch({ ...keysUnder(prefix), ...filters, startRevision: revision + 1, isBrief: true, onReady: () => {} });
  try {
    let events: readonly WatchEvent[] = [];
    for (let reads = 0; reads < HISTORY_READS_MAX; reads++) {
      const taken = watcher.take(EVENT_BYTES_MAX);
      if (taken === undefined) return events;
      if (taken.kind !== "events" || taken.events.length > EVENTS_MAX || taken.events.some(({ kv }) => needsParsing(kv))) break;
      events = events.concat(taken.events);
    }
    return undefined;
  } finally {
    watcher.close();
  }
}
