/**
 * Subscriptions as they are stored. Users write only the declaration. The leader writes the other keys, so that moving a cursor cannot change
 * the author.
 *
 *     /quorate/subscriptions/<name>           {source, queue, since?, by?, token?}; a prefix is stored as a byte string
 *     /quorate/subscription-cursors/<name>    {since, revision, skip, problem}; written together with the messages
 *     /quorate/subscription-checkpoint        {revision, behind, coversDead}; moves the cursors of all idle subscriptions with one write
 */
import { type Bytes, EMPTY, ZERO } from "../../bytes/bytes.ts";
import { errBadField, isReason } from "../../errors.ts";
import type { KeyRange, KeyValue } from "../../store/command.ts";
import { isPlain, kindPrefix, nameOfSegment, prefixOf, segmentOf } from "../names.ts";
import { STATE, queueKey } from "../queues/queue-keys.ts";
import { keysUnder } from "../requests.ts";
import { objectIn } from "../stored.ts";
import type { Author } from "./author.ts";

const PREFIX = kindPrefix("subscriptions");
const CURSOR_PREFIX = kindPrefix("subscription-cursors");
/** Keys of all declarations. */
export const SUBSCRIPTIONS: KeyRange = keysUnder(PREFIX);
/** Keys of all cursors. */
export const CURSORS: KeyRange = keysUnder(CURSOR_PREFIX);
export const CHECKPOINT_KEY = "/quorate/subscription-checkpoint" as Bytes;

export const SOURCE_KINDS = ["prefix", "topic", "service", "config", "election", "dead"] as const;
const PREFIX_BYTES_MAX = 1_024;

/**
 * The recipes whose keys a prefix reports. Neither feeding a queue nor delivering from it writes one of them, so subscriptions cannot form a
 * cycle, and none holds the secret of a target. Listing what is allowed keeps that true when a recipe is added.
 */
const REPORTED = "barriers config counters elections groups locks pools rwlocks semaphores services topics".split(" ").map(kindPrefix);

/** What a subscription follows. For a prefix, `name` is a byte string. */
export interface Source {
  readonly kind: (typeof SOURCE_KINDS)[number];
  readonly name: string;
}

export interface Subscription {
  /** Name of the subscription. */
  readonly name: string;
  /** What it watches for changes. */
  readonly source: Source;
  /** Name of the queue that receives the events. */
  readonly queue: string;
  /** The revision after which it reports changes. Also tells its cursor from that of an earlier subscription with the same name. */
  readonly since: number;
  readonly author: Author;
  readonly modRevision: number;
}

/** The queue has got the messages of all revisions up to `revision`, and the first `skip` of the next one. */
export interface Position {
  readonly revision: number;
  readonly skip: number;
}

export interface Cursor extends Position {
  /** Why the last attempt to add messages failed. */
  readonly problem: string | null;
}

/** Every subscription that began by `revision` has reached it, except those that `behind` lists with their own revision. */
export interface Checkpoint {
  readonly revision: number;
  readonly behind: ReadonlyMap<string, number>;
  /** Missing from a checkpoint of a release before 0.4, which must not move the cursors of subscriptions to dead letters. */
  readonly coversDead?: boolean;
}

/** @throws QuorateError `badField` */
export function subscriptionKey(name: string): Bytes {
  return (PREFIX + segmentOf(name)) as Bytes;
}

/** @throws QuorateError `badField` */
export function cursorKey(name: string): Bytes {
  return (CURSOR_PREFIX + segmentOf(name)) as Bytes;
}

/** The name in the key of a declaration. */
export function subscriptionName(key: Bytes): string {
  return nameOfSegment(key.slice(PREFIX.length));
}

/** The key of the declaration that a cursor belongs to. */
export function declarationOfCursor(key: Bytes): Bytes {
  return (PREFIX + key.slice(CURSOR_PREFIX.length)) as Bytes;
}

/** Whether a subscription to a prefix reports changes of this key. */
export function isReported(key: Bytes): boolean {
  return isPlain(key) || REPORTED.some((prefix) => key.startsWith(prefix));
}

/** The keys that a source reads. @throws QuorateError `badField` */
export function rangeOfSource({ kind, name }: Source): KeyRange {
  if (kind !== "prefix") {
    segmentOf(name, `source.${kind}`);
    if (kind === "dead") return keysUnder(queueKey(name, STATE.dead));
    const prefix = prefixOf(kind === "config" ? kind : `${kind}s`, name);
    return keysUnder(kind === "topic" ? (`${prefix}e/` as Bytes) : prefix);
  }
  const prefix = name as Bytes;
  if (prefix.length > PREFIX_BYTES_MAX) throw errBadField("source.prefix", `source.prefix: must have at most ${PREFIX_BYTES_MAX} bytes`);
  if (!isReported(prefix) && !REPORTED.some((one) => one.startsWith(prefix))) {
    throw errBadField(
      "source.prefix",
      "source.prefix: subscriptions do not report these keys, because they could feed themselves or copy secrets",
    );
  }
  return prefix === EMPTY ? { key: ZERO, end: ZERO } : keysUnder(prefix);
}

/** undefined if the key holds something else: any client with permission can write it. */
export function subscriptionIn({ key, value, modRevision }: Pick<KeyValue, "key" | "value" | "modRevision">): Subscription | undefined {
  const { source: stored, queue, since, by, token } = objectIn(value) ?? {};
  const [[field, text] = [], ...more] = typeof stored === "object" && stored !== null ? Object.entries(stored) : [];
  const kind = SOURCE_KINDS.find((one) => one === field);
  if (kind === undefined || more.length > 0 || typeof text !== "string" || typeof queue !== "string") return undefined;
  if (kind === "prefix" && /[\u0100-\uffff]/.test(text)) return undefined;
  const [name, source] = [subscriptionName(key), { kind, name: text }];
  try {
    rangeOfSource(source);
    segmentOf(queue);
    if (subscriptionKey(name) !== key) return undefined;
  } catch (error) {
    if (isReason(error, "badField")) return undefined;
    throw error;
  }
  return {
    name,
    source,
    queue,
    since: isCount(since) && since > 0 && since < modRevision ? since : modRevision,
    author: { by: typeof by === "string" ? by : undefined, token: token as Author["token"] },
    modRevision,
  };
}

const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0;

export function checkpointIn(kv: KeyValue | undefined): Checkpoint {
  const { revision, behind, coversDead } = (kv && objectIn(kv.value)) ?? {};
  if (kv === undefined || !isCount(revision) || revision >= kv.modRevision || !Array.isArray(behind))
    return { revision: 0, behind: new Map() };
  const pairs = behind.filter((one): one is [string, number] => Array.isArray(one) && typeof one[0] === "string" && isCount(one[1]));
  // Its own write is no event. Otherwise, each checkpoint would call for another one.
  return { revision: kv.modRevision === revision + 1 ? kv.modRevision : revision, behind: new Map(pairs), coversDead: coversDead === true };
}

/** How far a subscription is. @param kv of its cursor, if there is one */
export function cursorOf({ name, since, source }: Subscription, kv: KeyValue | undefined, checkpoint: Checkpoint): Cursor {
  const { since: owner, revision, skip, problem } = (kv && objectIn(kv.value)) ?? {};
  const isOwn = owner === since && isCount(revision) && isCount(skip) && revision < kv!.modRevision;
  const own = isOwn ? { revision, skip } : { revision: since, skip: 0 };
  const isCovered = since <= checkpoint.revision && (source.kind !== "dead" || checkpoint.coversDead === true);
  const shared = isCovered ? Math.min(checkpoint.behind.get(name) ?? Infinity, checkpoint.revision) : 0;
  return {
    ...(shared > own.revision ? { revision: shared, skip: 0 } : own),
    problem: isOwn && typeof problem === "string" ? problem : null,
  };
}
