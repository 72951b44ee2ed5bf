/** Finds the messages that a take can claim. It reads no bodies, and more keys than it needs only to get past those that it cannot claim. */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import type { KeyValue, Operation, TxnResult } from "../../store/command.ts";
import type { AsOf, CallOptions, Host, RecipeContext } from "../client-port.ts";
import { nameOfSegment } from "../names.ts";
import { PROMOTE_MAX } from "./queue-due.ts";
import { type Item, TIME_DIGITS, backoffEnd, isItem, itemIn, queueKey } from "./queue-keys.ts";
import type { Receipt } from "./queue-outcome.ts";
import { type QueueSettings, settingsIn } from "./queue-settings.ts";
import { commit } from "../retry.ts";
import { foundAt, keysUnder, oneKey, rangeOp, txnOf } from "../requests.ts";

/** Maximum number of visible keys that a take reads; with `weighted`, for each priority. */
const SCAN_KEYS_MAX = 256;
const SCAN_WEIGHTED_KEYS_MAX = 32;
/** If a read has found too few messages, the next one covers this many times more keys. */
const WIDENING_FACTOR = 8;
/** A group that waits for a retry can collect a backlog for minutes. A take reads this many times more keys to get past it. */
const BACKOFF_SCAN_FACTOR = 16;

/** A visible message that can be claimed. */
export interface Ready {
  /** Without its value. */
  readonly kv: KeyValue;
  readonly item: Item;
  /** undefined: it has not been read yet. */
  body?: Bytes;
}

/** The state of a queue, as far as a take needs it. */
export interface Seen extends AsOf {
  readonly settings: QueueSettings;
  readonly condition: KeyValue | null;
  /** In delivery order. */
  readonly ready: readonly Ready[];
  /** Whether a wide scan could find further messages. */
  readonly isPartial: boolean;
  /** The earliest end of a delay or a visibility timeout. It may have passed. */
  readonly nextAtMs: number | null;
}

export interface ScanOptions extends CallOptions {
  /** Number of messages that are wanted. */
  readonly count: number;
  /** Messages that the claim will acknowledge. They and their groups count as free. */
  readonly leaving: readonly Receipt[];
  /** Read as many keys as allowed, because other consumers take the first ones. */
  readonly isWide: boolean;
}

/** Which keys to read. */
interface Window {
  readonly isWeighted: boolean;
  /** For visible messages; with `isWeighted`, for each priority. */
  readonly limit: number;
  /** For messages that are delayed, and for those in flight. */
  readonly timedLimit: number;
}

/** Reads the first messages of a queue. */
export async function scan(context: RecipeContext, name: string, options: ScanOptions): Promise<Seen> {
  const { count, leaving, isWide, signal } = options;
  const prefix = queueKey(name, "");
  let [isWeighted, limit, timedLimit] = [false, isWide ? SCAN_KEYS_MAX : count, 1];
  for (let isPastBackoff = false; ;) {
    const keysMax = (isWeighted ? SCAN_WEIGHTED_KEYS_MAX : SCAN_KEYS_MAX) * (isPastBackoff ? BACKOFF_SCAN_FACTOR : 1);
    limit = isPastBackoff ? keysMax : Math.min(limit, keysMax);
    const reads = readsOf(prefix, { isWeighted, limit, timedLimit: timedLimit + leaving.length });
    const result = await commit(context, txnOf([], reads), { signal });
    const settings = settingsIn(foundAt(result, SETTINGS)[0]);
    const timed = [DELAYED, IN_FLIGHT].flatMap((at) => foundAt(result, at));
    const hasForeignKeys = timedLimit < PROMOTE_MAX && !timed.every(isItem);
    if (hasForeignKeys) timedLimit = PROMOTE_MAX;
    if (hasForeignKeys || isWeighted !== (settings.fair === "weighted")) {
      isWeighted = settings.fair === "weighted";
      continue;
    }
    const groups = foundAt(result, GROUPS);
    const places = placesIn(result, busyGroups(prefix, groups, leaving), context.host);
    const ready = places.flatMap((place) => place.ready);
    const isCut = places.some(({ more }) => more);
    if (limit < keysMax && places.some((place) => place.more && place.ready.length < count)) limit *= WIDENING_FACTOR;
    else if (!isPastBackoff && ready.length === 0 && isCut && groups.some(backoffEnd)) isPastBackoff = true;
    else {
      const condition = foundAt(result, CONDITION)[0] ?? null;
      const nextAtMs = earliestOf(prefix, timed, leaving);
      return { settings, condition, ready, isPartial: isCut && limit < keysMax, nextAtMs, revision: result.revision };
    }
  }
}

/** Positions in `readsOf`. */
const [SETTINGS, CONDITION, GROUPS, DELAYED, IN_FLIGHT, VISIBLE] = [0, 1, 2, 3, 4, 5];

function readsOf(prefix: Bytes, { isWeighted, limit, timedLimit }: Window): Operation[] {
  const key = (rest: string): Bytes => (prefix + rest) as Bytes;
  const first = (rest: string, keys: number): Operation => rangeOp(keysUnder(key(rest)), { limit: keys, keysOnly: true, skipCount: true });
  return [
    rangeOp(oneKey(key("cfg"))),
    rangeOp(oneKey(key("condition"))),
    rangeOp(keysUnder(key("g/"))),
    first("d/", timedLimit),
    first("f/", timedLimit),
    ...(isWeighted ? Array.from({ length: 10 }, (_, priority) => first(`i/${priority}/`, limit)) : [first("i/", limit)]),
  ];
}

function busyGroups(prefix: Bytes, groups: readonly KeyValue[], leaving: readonly Receipt[]): Set<string> {
  const busy = new Set(groups.map(({ key }) => nameOfSegment(key.slice(`${prefix}g/`.length))));
  if (busy.size > 0) for (const { key } of leaving) busy.delete(itemIn(key)!.group ?? EMPTY);
  return busy;
}

function earliestOf(prefix: Bytes, timed: readonly KeyValue[], leaving: readonly Receipt[]): number | null {
  const start = `${prefix}d/`.length;
  const staying = timed.filter((kv) => isItem(kv) && !leaving.some(({ key }) => key === kv.key));
  return staying.length === 0 ? null : Math.min(...staying.map(({ key }) => Number(key.slice(start, start + TIME_DIGITS))));
}

/** The claimable messages of one range of visible keys. */
interface Place {
  readonly ready: readonly Ready[];
  /** Whether the range has more keys than were read. */
  readonly more: boolean;
}

/**
 * Returns the ranges in delivery order. Several are the priorities of a weighted queue, of which the first is drawn by weight.
 * @param busy gets the groups of the messages, because a group's next message waits while any consumer has the previous one
 */
function placesIn({ responses }: TxnResult, busy: Set<string>, host: Host): Place[] {
  const ranges = responses.slice(VISIBLE).flatMap((one) => (one.op === "range" && one.kvs.length > 0 ? [one] : []));
  if (ranges.length > 1) {
    const byte = host.randomBytes(1)[0]!;
    let rank = 0;
    while (rank < ranges.length - 1 && (byte >> rank) % 2 === 1) rank++;
    ranges.unshift(...ranges.splice(rank, 1));
  }
  return ranges.map(({ kvs, more }) => {
    const ready: Ready[] = [];
    for (const kv of kvs) {
      const item = itemIn(kv.key);
      if (item === undefined || (item.group !== null && busy.has(item.group))) continue;
      if (item.group !== null) busy.add(item.group);
      ready.push({ kv, item });
    }
    return { ready, more };
  });
}

/** Reads the bodies that are missing. @param revision of the scan @returns false if one of the messages is no longer there */
export async function readBodies(
  context: RecipeContext,
  ready: readonly Ready[],
  revision: number,
  { signal }: CallOptions,
): Promise<boolean> {
  const unread = ready.filter(({ body }) => body === undefined);
  if (unread.length === 0) return true;
  const request = txnOf(
    [],
    unread.map(({ kv }) => rangeOp(oneKey(kv.key))),
  );
  // The claim compares what is read here, so any state since the scan will do, and a member need not ask the leader again.
  let result = await commit(context, request, { signal, serializable: true });
  if (result.revision < revision) result = await commit(context, request, { signal });
  for (const [at, one] of unread.entries()) {
    const [now] = foundAt(result, at);
    if (now?.modRevision === one.kv.modRevision) one.body = now.value;
  }
  return unread.every(({ body }) => body !== undefined);
}
