/**
 * Wait queues whose entries are numbered when the put is applied: `<entryPrefix><20 digits><suffix>`, so that keys sort in arrival order.
 * The same transaction creates `<prefix>s/<lease>`. That key's create revision is the number, so a retry finds the entry of an earlier
 * attempt without a search.
 */
import { type Bytes, EMPTY, ascii } from "../../bytes/bytes.ts";
import { errConflict } from "../../errors.ts";
import type { Compare, KeyValue, LeaseId } from "../../store/command.ts";
import type { RecipeContext } from "../client-port.ts";
import type { WaitQueueEntry } from "../session/hold.ts";
import { rev20 } from "../names.ts";
import { commit, readKeys } from "../retry.ts";
import { appendOp, createdAt, deleteOp, foundAt, keysUnder, oneKey, putOp, rangeOp, readOf, txnOf } from "../requests.ts";
import type { Session } from "../session/session.ts";
import { type WaitQueue, entryGone, putForSession } from "./acquisition.ts";

/** The key layout of a wait queue. */
export interface NumberedKeys {
  /** Prefix of all keys of the name. */
  readonly prefix: Bytes;
  /** Prefix of the entries' keys. */
  readonly entryPrefix: Bytes;
}

export interface NumberedEntry extends NumberedKeys {
  readonly session: Session;
  readonly ownSession: boolean;
  readonly suffix: Bytes;
  /** Value of the entry's key. */
  readonly value: Bytes;
  /** The requested mode or permits. A retry that requests something else is a conflict. */
  readonly want: Bytes;
  /** Further conditions. */
  readonly compare?: readonly Compare[];
  /** How many entries to read from the end of the queue. Default: all. */
  readonly last?: number;
}

/** A queued entry. `kvs` has the requested entries in order, including this one. */
export interface Numbered {
  readonly entry: WaitQueueEntry;
  readonly number: number;
  /** Whether this call created the entry. */
  readonly isNew: boolean;
  readonly kvs: readonly KeyValue[];
}

/** Returns the key that records the number of a lease. */
export function besideKey({ prefix }: NumberedKeys, lease: LeaseId): Bytes {
  return ascii(`${prefix}s/${lease}`);
}

export function numberedKey({ entryPrefix }: NumberedKeys, number: number, suffix: Bytes): Bytes {
  return (entryPrefix + rev20(number) + suffix) as Bytes;
}

/** The `WaitQueue` methods that all numbered queues share. */
export function numberedWaitQueue(context: RecipeContext, layout: NumberedKeys): Pick<WaitQueue, "countAhead" | "leave"> {
  return {
    countAhead: async ({ key }) => {
      const before = readOf({ key: layout.entryPrefix, end: key }, { countOnly: true });
      return (await readKeys(context, before)).count;
    },
    leave: async (lease, also) => {
      const beside = besideKey(layout, lease);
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
  const { session, ownSession, suffix, entryPrefix, want, last } = joining;
  const beside = besideKey(joining, session.id);
  const all = rangeOp(keysUnder(entryPrefix));
  const known = last === undefined ? all : rangeOp(keysUnder(entryPrefix), { sortOrder: "descend", limit: last });
  const puts = [putOp(beside, want, session.id), appendOp(entryPrefix, suffix, joining.value, session.id), known];
  const compare = [createdAt(beside, 0), ...(joining.compare ?? [])];
  const result = await putForSession(context, session, txnOf(compare, puts, [rangeOp(oneKey(beside)), all]));
  if (result.succeeded) return found(joining, last === undefined ? foundAt(result, 2) : foundAt(result, 2).toReversed(), result.revision);
  const [before] = foundAt(result, 0);
  if (before === undefined) return null;
  if (before.value !== want) throw errConflict(`the session is already queued for ${JSON.stringify(before.value)}`, { lease: session.id });
  return found(joining, foundAt(result, 1), before.createRevision);

  function found(of: NumberedEntry, kvs: readonly KeyValue[], number: number): Numbered {
    const key = numberedKey(of, number, suffix);
    const own = kvs.find((kv) => kv.key === key);
    if (own === undefined) throw entryGone(session, ownSession);
    return { entry: { session, ownSession, key, created: own.createRevision, beside: [beside] }, number, isNew: result.succeeded, kvs };
  }
}

/** Finds the entry of a session that joined earlier, whatever its suffix. @throws QuorateError `sessionLost` if there is none */
export async function findNumbered(
  context: RecipeContext,
  layout: NumberedKeys,
  session: Session,
  signal: AbortSignal | undefined,
): Promise<Numbered> {
  const beside = besideKey(layout, session.id);
  const read = txnOf([], [rangeOp(oneKey(beside)), rangeOp(keysUnder(layout.entryPrefix))]);
  const seen = await commit(context, read, { signal });
  const number = foundAt(seen, 0)[0]?.createRevision ?? 0;
  const kvs = foundAt(seen, 1);
  const start = numberedKey(layout, number, EMPTY);
  const own = kvs.find(({ key }) => key.startsWith(start));
  if (own === undefined) throw entryGone(session, true);
  return { entry: { session, ownSession: true, key: own.key, created: own.createRevision, beside: [beside] }, number, isNew: false, kvs };
}
