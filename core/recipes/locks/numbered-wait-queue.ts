/**
 * Wait queues whose entries are numbered when the put is applied: `<entryPrefix><20 digits><suffix>`, so that keys sort in arrival order.
 * The same transaction creates `<prefix>s/<lease>`. That key's create revision is the number, so a retry finds the entry of an earlier
 * attempt without a search.
 */
import { type Bytes, EMPTY, ascii } from "../../bytes/bytes.ts";
import { errConflict } from "../../errors.ts";
import type { Compare, LeaseId, Operation } from "../../store/command.ts";
import type { RecipeContext } from "../client-port.ts";
import type { WaitQueueEntry } from "../session/hold.ts";
import { rev20 } from "../names.ts";
import { commit, readKeys } from "../retry.ts";
import { appendOp, createdAt, deleteOp, foundAt, keysUnder, oneKey, putOp, rangeOp, readOf, txnOf } from "../requests.ts";
import type { Session } from "../session/session.ts";
import { type WaitQueue, entryGone, putForSession } from "./acquisition.ts";
import { type GrantRule, type LoadOptions, QueueLoad } from "./queue-load.ts";

/** The key layout of a wait queue. */
export interface NumberedKeys {
  /** Prefix of all keys of the name. */
  readonly prefix: Bytes;
  /** Prefix of the entries' keys. */
  readonly entryPrefix: Bytes;
}

export interface NumberedEntry extends NumberedKeys, LoadOptions {
  readonly session: Session;
  readonly ownSession: boolean;
  readonly suffix: Bytes;
  /** Value of the entry's key. */
  readonly value: Bytes;
  /** The requested mode or permits. A retry that requests something else is a conflict. */
  readonly want: Bytes;
  /** Further conditions. */
  readonly compare?: readonly Compare[];
  /** Further writes. */
  readonly also?: readonly Operation[];
}

/** A queued entry. */
export interface Numbered {
  readonly entry: WaitQueueEntry;
  readonly number: number;
  /** Whether this call created the entry. */
  readonly isNew: boolean;
  /** Value of the entry's key. */
  readonly value: Bytes;
  /** Applies a rule to the entries up to and including this one. */
  readonly isAllowedBy: (rule: GrantRule) => Promise<boolean>;
}

/** Returns the key that records the number of a lease. */
export function besideKey({ prefix }: NumberedKeys, lease: LeaseId): Bytes {
  return ascii(`${prefix}s/${lease}`);
}

export function numberedKey({ entryPrefix }: NumberedKeys, number: number, suffix: Bytes): Bytes {
  return (entryPrefix + rev20(number) + suffix) as Bytes;
}

/** The `WaitQueue` methods that all numbered queues share. */
export function numberedWaitQueue(context: RecipeContext, layout: NumberedKeys): Pick<WaitQueue, "prefix" | "countAhead" | "leave"> {
  return {
    prefix: layout.prefix,
    countAhead: async ({ key }) => {
      const before = readOf({ key: layout.entryPrefix, end: key }, { countOnly: true });
      return (await readKeys(context, before)).count;
    },
    leave: async (lease, also) => {
      const beside = besideKey(layout, lease);
      // A revocation deletes the entry, so its number is not needed. The deletion checks the permission if there is no lease.
      const isRevoked = also.some((one) => one.op === "txn" && one.extras?.revokes?.includes(lease) === true);
      if (isRevoked) return void (await commit(context, txnOf([], [deleteOp(oneKey(beside)), ...also])));
      const { kvs } = await readKeys(context, readOf(oneKey(beside)));
      const number = kvs[0]?.createRevision;
      const deletions = number === undefined ? [] : [deleteOp(oneKey(beside)), deleteOp(keysUnder(numberedKey(layout, number, EMPTY)))];
      if (deletions.length + also.length > 0) await commit(context, txnOf([], [...deletions, ...also]));
    },
  };
}

/**
 * Appends the session to the wait queue, unless it is already queued.
 * @returns null if a condition of `compare` is not met
 * @throws QuorateError `conflict` if it is already queued for something else; `sessionLost`
 */
export async function joinNumbered(context: RecipeContext, joining: NumberedEntry): Promise<Numbered | null> {
  const { session, ownSession, suffix, entryPrefix, want, value, also = [] } = joining;
  const beside = besideKey(joining, session.id);
  const load = new QueueLoad(context, entryPrefix, joining);
  const puts = [putOp(beside, want, session.id), appendOp(entryPrefix, suffix, value, session.id), ...also, ...load.reads];
  const compare = [createdAt(beside, 0), ...(joining.compare ?? [])];
  const result = await putForSession(context, session, txnOf(compare, puts, [rangeOp(oneKey(beside))]));
  if (result.succeeded) {
    const number = result.revision;
    const key = numberedKey(joining, number, suffix);
    const entry = { session, ownSession, key, created: number, beside: [beside] };
    return { entry, number, isNew: true, value, isAllowedBy: (rule) => load.allows(result, rule, key) };
  }
  const [before] = foundAt(result, 0);
  if (before === undefined) return null;
  if (before.value !== want)
    throw errConflict(`this lease already holds or waits for ${before.value} instead of ${want}`, { lease: session.id });
  return readNumbered(context, joining, { session, ownSession }, before.createRevision, session.signal);
}

/** Finds the entry of a session that joined earlier, whatever its suffix. @throws QuorateError `sessionLost` if there is none */
export async function findNumbered(
  context: RecipeContext,
  layout: NumberedKeys,
  session: Session,
  signal: AbortSignal | undefined,
): Promise<Numbered> {
  const [beside] = (await readKeys(context, readOf(oneKey(besideKey(layout, session.id))), { signal })).kvs;
  if (beside === undefined) throw entryGone(session, true);
  return readNumbered(context, layout, { session, ownSession: true }, beside.createRevision, signal);
}

async function readNumbered(
  context: RecipeContext,
  layout: NumberedKeys,
  { session, ownSession }: Pick<WaitQueueEntry, "session" | "ownSession">,
  number: number,
  signal: AbortSignal | undefined,
): Promise<Numbered> {
  const load = new QueueLoad(context, layout.entryPrefix);
  const seen = await commit(context, txnOf([], [rangeOp(keysUnder(numberedKey(layout, number, EMPTY))), ...load.reads]), { signal });
  const [own] = foundAt(seen, 0);
  if (own === undefined) throw entryGone(session, ownSession);
  const entry = { session, ownSession, key: own.key, created: own.createRevision, beside: [besideKey(layout, session.id)] };
  return { entry, number, isNew: false, value: own.value, isAllowedBy: (rule) => load.allows(seen, rule, own.key) };
}
