/**
 * Messages whose time has come: those that were not acknowledged in time, and those whose delay is over. The next take moves them to where
 * they belong. Whoever looks at the queue before sees them there already.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import type { KeyRange, KeyValue, Operation } from "../../store/command.ts";
import type { CallOptions, Host, RecipeContext } from "../client-port.ts";
import { freed } from "./queue-flight.ts";
import { heldIn, heldValue, isItem, itemIn, itemText, nowDigits, queueKey, segmentBefore } from "./queue-keys.ts";
import { endReceipt } from "./queue-outcome.ts";
import { type QueueSettings, settingsIn, settingsOp } from "./queue-settings.ts";
import { commit, repeat } from "../repeat.ts";
import { deleteOp, foundAt, modifiedAt, oneKey, putOp, rangeOp, txnOf } from "../requests.ts";

/** Maximum number of due messages of each kind that one take moves. */
export const PROMOTE_MAX = 16;

/** Moving messages writes their bodies again. Those that are moved together have at most this size, since other writes wait for them. */
export const MOVED_BYTES_MAX = 1024 * 1024;

/**
 * Moves messages at once, so that clients send the writes together. They are moved one after another if they are large, or if two belong to
 * the same group: a consumer must not see the later one first.
 */
export async function moveEach<T>(kvs: readonly KeyValue[], move: (kv: KeyValue) => Promise<T>): Promise<T[]> {
  const groups = kvs.flatMap(({ key }) => itemIn(key)?.group ?? []);
  const isSmall = kvs.reduce((sum, { value }) => sum + value.length, 0) <= MOVED_BYTES_MAX;
  if (isSmall && new Set(groups).size === groups.length) return Promise.all(kvs.map(move));
  const results: T[] = [];
  for (const kv of kvs) results.push(await move(kv));
  return results;
}

/** The keys of messages in flight (`f/`) or delayed (`d/`) whose time has come. */
export function dueIn(name: string, place: "f/" | "d/", host: Host): KeyRange {
  return { key: queueKey(name, place), end: queueKey(name, place + nowDigits(host.clockMs())) };
}

/** Where a due message belongs, and its value there: visible in its original place, or dead after its last delivery. */
export function destinationOf(name: string, { key, value }: KeyValue, { maxDeliveries }: QueueSettings): { key: Bytes; value: Bytes } {
  const item = itemIn(key)!;
  if (key.startsWith(queueKey(name, "d/"))) return { key: queueKey(name, `i/${segmentBefore(key)}/${itemText(item)}`), value };
  const { held, body } = heldIn(value);
  if (item.deliveries < maxDeliveries) return { key: queueKey(name, `i/${held.priority}/${itemText(item)}`), value: body };
  return { key: queueKey(name, `x/${itemText(item)}`), value: heldValue({ ...held, reason: "maxDeliveries" }, body) };
}

interface Promoted {
  readonly settings: QueueSettings;
  /** Whether more messages may be due. */
  readonly isMore: boolean;
  /** As of which those that were due are where they belong. */
  readonly revision: number;
}

/** Moves due messages to where they belong. This happens once, even if several clients do it. */
export async function promote(context: RecipeContext, name: string, options: CallOptions): Promise<Promoted> {
  const due = (place: "f/" | "d/"): Operation => rangeOp(dueIn(name, place, context.host), { limit: PROMOTE_MAX });
  const result = await repeat(context, () => context.store.txn(txnOf([], [settingsOp(name), due("f/"), due("d/")]), options), options);
  const settings = settingsIn(foundAt(result, 0)[0]);
  const [expired, delayed] = [1, 2].map((at) => foundAt(result, at).filter(isItem)) as [KeyValue[], KeyValue[]];
  const move = async (kv: KeyValue): Promise<number> => {
    const gone = expired.includes(kv) ? freed(name, kv.key) : [deleteOp(oneKey(kv.key))];
    const to = destinationOf(name, kv, settings);
    const operations = [...gone, putOp(to.key, to.value)];
    const hasReceipt = expired.includes(kv) && !heldIn(kv.value).held.backoff;
    // If it fails, another client or an earlier attempt has already moved the message.
    const moved = hasReceipt
      ? await endReceipt(context, name, kv, { ...options, operations, outcome: { kind: "expired" } })
      : await commit(context, txnOf([modifiedAt(kv.key, kv.modRevision)], operations), options);
    return moved.revision;
  };
  const revision = Math.max(result.revision, ...(await moveEach([...expired, ...delayed], move)));
  return { settings, isMore: Math.max(expired.length, delayed.length) === PROMOTE_MAX, revision };
}

/** Moves all due messages, for acts that concern each message in a state. @returns the revision as of which this is done */
export async function promoteAll(context: RecipeContext, name: string, options: CallOptions): Promise<number> {
  for (;;) {
    const { isMore, revision } = await promote(context, name, options);
    if (!isMore) return revision;
  }
}
