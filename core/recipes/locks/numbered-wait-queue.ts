/**
 * Lines in which each place gets its number while the put is applied: `<line><20 digits><suffix>`, so that keys sort in the order of
 * arrival. The same transaction creates `<prefix>s/<lease>`. The revision at which that key was created is the number, so that a retry
 * finds the result of an earlier attempt without a search.
 */
import { type Bytes, EMPTY, ascii } from "../../bytes/bytes.ts";
import { errConflict } from "../../errors.ts";
import type { Compare, KeyValue, LeaseId } from "../../store/command.ts";
import type { RecipeContext } from "../client-port.ts";
import type { Place } from "../session/hold.ts";
import { rev20 } from "../names.ts";
import { commit, readKeys } from "../repeat.ts";
import { appendOp, createdAt, deleteOp, foundAt, keysUnder, oneKey, putOp, rangeOp, readOf, txnOf } from "../requests.ts";
import type { Session } from "../session/session.ts";
import { type Line, placeGone, putForSession } from "./acquisition.ts";

/** Where the keys of a line are. */
export interface NumberedKeys {
  /** Prefix of all keys of the name. */
  readonly prefix: Bytes;
  /** Prefix of the keys of the places. */
  readonly line: Bytes;
}

export interface NumberedEntry extends NumberedKeys {
  readonly session: Session;
  readonly ownSession: boolean;
  readonly suffix: Bytes;
  /** Value of the place's key. */
  readonly value: Bytes;
  /** What the session asks for. A retry has to ask for the same; otherwise it is a conflict. */
  readonly want: Bytes;
  /** Further conditions. */
  readonly compare?: readonly Compare[];
  /** How many of the last places a newcomer has to know. Default: all. */
  readonly last?: number;
}

/** A place in line. `kvs`: the places in order, including this one: all, or as many as were asked for. */
export interface Numbered {
  readonly place: Place;
  readonly number: number;
  /** Whether this call has created the place. */
  readonly isNew: boolean;
  readonly kvs: readonly KeyValue[];
}

/** Returns the key that records the number of a lease. */
export function besideKey({ prefix }: NumberedKeys, lease: LeaseId): Bytes {
  return ascii(`${prefix}s/${lease}`);
}

export function numberedKey({ line }: NumberedKeys, number: number, suffix: Bytes): Bytes {
  return (line + rev20(number) + suffix) as Bytes;
}

/** What all numbered lines have in common. */
export function numberedLine(context: RecipeContext, line: NumberedKeys): Pick<Line, "countAhead" | "leave"> {
  return {
    countAhead: async ({ key }) => {
      const before = readOf({ key: line.line, end: key }, { countOnly: true });
      return (await readKeys(context, before)).count;
    },
    leave: async (lease) => {
      const beside = besideKey(line, lease);
      const { kvs } = await readKeys(context, readOf(oneKey(beside)));
      const number = kvs[0]?.createRevision;
      if (number === undefined) return;
      const places = keysUnder(numberedKey(line, number, EMPTY));
      await commit(context, txnOf([], [deleteOp(oneKey(beside)), deleteOp(places)]));
    },
  };
}

/**
 * Adds the session to the end of the line, unless it is already in it.
 * @returns null if a condition of `compare` is not met
 * @throws QuorateError `conflict` if it is already in line for something else; `sessionLost`
 */
export async function joinNumbered(context: RecipeContext, entry: NumberedEntry): Promise<Numbered | null> {
  const { session, ownSession, suffix, line, want, last } = entry;
  const beside = besideKey(entry, session.id);
  const all = rangeOp(keysUnder(line));
  const known = last === undefined ? all : rangeOp(keysUnder(line), { sortOrder: "descend", limit: last });
  const puts = [putOp(beside, want, session.id), appendOp(line, suffix, entry.value, session.id), known];
  const compare = [createdAt(beside, 0), ...(entry.compare ?? [])];
  const result = await putForSession(context, session, txnOf(compare, puts, [rangeOp(oneKey(beside)), all]));
  if (result.succeeded) return found(entry, last === undefined ? foundAt(result, 2) : foundAt(result, 2).toReversed(), result.revision);
  const [before] = foundAt(result, 0);
  if (before === undefined) return null;
  if (before.value !== want) throw errConflict(`the session is already in line for ${JSON.stringify(before.value)}`, { lease: session.id });
  return found(entry, foundAt(result, 1), before.createRevision);

  function found(of: NumberedEntry, kvs: readonly KeyValue[], number: number): Numbered {
    const key = numberedKey(of, number, suffix);
    const own = kvs.find((kv) => kv.key === key);
    if (own === undefined) throw placeGone(session, ownSession);
    return { place: { session, ownSession, key, created: own.createRevision, beside: [beside] }, number, isNew: result.succeeded, kvs };
  }
}

/** Finds the place of a session that joined earlier, whatever its suffix. @throws QuorateError `sessionLost` if there is none */
export async function findNumbered(
  context: RecipeContext,
  line: NumberedKeys,
  session: Session,
  signal: AbortSignal | undefined,
): Promise<Numbered> {
  const beside = besideKey(line, session.id);
  const look = txnOf([], [rangeOp(oneKey(beside)), rangeOp(keysUnder(line.line))]);
  const seen = await commit(context, look, { signal });
  const number = foundAt(seen, 0)[0]?.createRevision ?? 0;
  const kvs = foundAt(seen, 1);
  const start = numberedKey(line, number, EMPTY);
  const own = kvs.find(({ key }) => key.startsWith(start));
  if (own === undefined) throw placeGone(session, true);
  return { place: { session, ownSession: true, key: own.key, created: own.createRevision, beside: [beside] }, number, isNew: false, kvs };
}
