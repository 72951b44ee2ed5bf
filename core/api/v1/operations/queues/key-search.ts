/**
 * Finds the keys of a state that contain a text: the ID or the group of a message. Keys are ordered by neither, so that takes a scan. A member
 * keeps the keys of a long one as text, about 50 bytes for each, and follows their changes in the history. It can drop them at any time.
 */
import type { Bytes } from "../../../../bytes/bytes.ts";
import { CacheBudget, TextCache } from "../../../../flow/text-cache.ts";
import type { MessageState } from "../../../../recipes/queues/queue-keys.ts";
import { keysUnder } from "../../../../recipes/requests.ts";
import type { KeyRange } from "../../../../store/command.ts";
import { scanHistory } from "../../history/past-changes.ts";
import type { QueueView } from "./queue-view.ts";

/** For all namespaces. A state with more keys is scanned each time. */
const BYTES_MAX = 24 * 1024 * 1024;
const BUDGET = new CacheBudget(BYTES_MAX);
/** After more changes, the keys are read again. */
const CHANGES_MAX = 10_000;
const CHANGE_BYTES = 200;

interface Known {
  /** The keys within the queue at the time of the scan, in order. Each ends with a line break. */
  readonly pages: readonly string[];
  readonly count: number;
  /** For each key that has changed since: whether it exists. */
  readonly changes: Map<string, boolean>;
  /** Up to which `changes` is complete; undefined during an update. */
  revision: number | undefined;
  /** See `PrefixVersions`. */
  version: number | undefined;
}

const newCache = (): TextCache<Known> => new TextCache(BUDGET);

/**
 * Yields the keys of a range that contain a text, in order. Searches of one queue must not overlap.
 * @param range within the state
 * @param text a line break at its end matches the end of a key
 */
export async function* keysWith(view: QueueView, state: MessageState, range: KeyRange, text: string): AsyncGenerator<Bytes, undefined> {
  const known = await knownKeys(view, view.key(state));
  if (known === undefined) {
    for await (const kvs of view.pages(range)) for (const { key } of kvs) if (`${key}\n`.includes(text)) yield key;
    return;
  }
  const [from, to] = [range.key.slice(view.prefix.length), range.end.slice(view.prefix.length)];
  const added = [...known.changes].flatMap(([rest, exists]) => (exists && `${rest}\n`.includes(text) ? [rest] : []));
  const later = added.filter((rest) => rest >= from && rest < to).sort((a, b) => (a < b ? 1 : -1));
  for (const [at, page] of known.pages.entries()) {
    if (page >= to) break;
    const next = known.pages[at + 1];
    if (next !== undefined && next < from) continue;
    for (let hit = page.indexOf(text), end = 0; hit >= 0; hit = page.indexOf(text, end)) {
      end = page.indexOf("\n", hit);
      const rest = page.slice(page.lastIndexOf("\n", hit) + 1, end);
      if (rest < from || rest >= to || known.changes.has(rest)) continue;
      while (later.length > 0 && later.at(-1)! < rest) yield view.key(later.pop()!);
      yield view.key(rest);
    }
  }
  for (const rest of later.reverse()) yield view.key(rest);
}

/** The keys with a prefix at the revision of the view; undefined if they are too many. */
async function knownKeys(view: QueueView, prefix: Bytes): Promise<Known | undefined> {
  const { store } = view.call.services.member;
  const cache = store.locals.get(newCache);
  const version = store.revision === view.revision ? store.prefixVersions.of([prefix]) : undefined;
  const cached = cache.get(prefix);
  if (cached !== undefined && (await catchUp(view, prefix, cached, version))) return cached;
  const pages: string[] = [];
  let [count, bytes] = [0, CHANGES_MAX * CHANGE_BYTES];
  for await (const kvs of view.pages(keysUnder(prefix))) {
    const lines = kvs.flatMap(({ key }) => (key.includes("\n") ? [] : [`${key.slice(view.prefix.length)}\n`]));
    if (lines.length > 0) pages.push(lines.join(""));
    count += lines.length;
    if ((bytes += pages.at(-1)?.length ?? 0) > BYTES_MAX) return undefined;
  }
  const known = { pages, count, changes: new Map<string, boolean>(), revision: view.revision, version };
  if (pages.length > 1) cache.set(prefix, known, bytes);
  return known;
}

/** @returns false if a scan is needed, or costs less */
async function catchUp(view: QueueView, prefix: Bytes, known: Known, version: number | undefined): Promise<boolean> {
  const { revision: after, changes } = known;
  if (after === undefined) return false;
  known.revision = undefined;
  if (version === undefined || version !== known.version) {
    if (after < view.call.services.member.store.compactedRevision || view.revision - after > known.count) return false;
    const isComplete = await scanHistory(view.call, { ...keysUnder(prefix), noPut: false, after, revision: view.revision }, (events) => {
      for (const { type, kv } of events) if (changes.size <= CHANGES_MAX) changes.set(kv.key.slice(view.prefix.length), type === "put");
    });
    if (!isComplete || changes.size > CHANGES_MAX) return false;
  }
  [known.revision, known.version] = [view.revision, version];
  return true;
}
