/**
 * Counters: one number to which many clients add. The state machine decides the additions (core/store/counters/counters.ts), so without
 * shards each result is a total that the counter really had. This file reads, sets and deletes counters.
 *
 *     /quorate/counters/<name>            the number, in decimal
 *     /quorate/counters/<name>/<shard>    with shards: the total is the sum of all these keys
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { errBadField, errConflict } from "../../errors.ts";
import type { Compare, KeyRange } from "../../store/command.ts";
import { INT64_MAX, INT64_MIN, holdsNumber, sumOf } from "../../store/counters/counter-value.ts";
import type { AsOf, ReadOptions, RecipeContext } from "../client-port.ts";
import { prefixOf } from "../names.ts";
import { type PutAt, putAt } from "../put-at.ts";
import { commit, readKeys } from "../retry.ts";
import { deleteOp, foundAt, keysUnder, oneKey, rangeOp, readOf, recordOps, txnOf } from "../requests.ts";
import { withJson } from "../with-json.ts";
import { refuseOptions, refuseUnknown } from "../unknown-options.ts";
import { lastChangeOf, notDeleted, notWrittenAfter } from "./counter-shards.ts";

const KIND = "counters";

/** The value of a counter at one revision. */
export interface Count extends AsOf {
  /** Total of the counter. */
  value: bigint;
}

/** Reads a counter; 0 if it does not exist. @throws QuorateError `conflict` if its key holds something other than a number */
export async function readCounter(
  context: RecipeContext,
  name: string,
  options: ReadOptions = {},
): Promise<Count & { modRevision: number }> {
  refuseUnknown("readCounter", options, ["signal", "serializable", "minRevision"]);
  const request = txnOf([], [rangeOp(oneKey(counterKey(name))), rangeOp(shardKeysOf(name))]);
  const result = await commit(context, request, options);
  const kvs = [...foundAt(result, 0), ...foundAt(result, 1)];
  return withJson({ value: sumOf(kvs), modRevision: lastChangeOf(kvs), revision: result.revision });
}

/**
 * Sets a counter and removes its shards.
 * @param ifRevision only if it was last changed at this revision; 0: only if it does not exist
 * @throws QuorateError `conflict` if it has been changed
 */
export function setCounter(context: RecipeContext, name: string, value: bigint, ifRevision?: number): Promise<Count> {
  return setCounterBy(putAt, context, name, value, ifRevision);
}

/** Like `setCounter`, with the function that writes a value once. */
export async function setCounterBy(
  put: typeof putAt,
  context: RecipeContext,
  name: string,
  value: bigint,
  ifRevision?: number,
): Promise<Count> {
  const key = counterKey(name);
  const text = `${value}` as Bytes; // JavaScript callers can pass anything
  if (!holdsNumber({ value: text }) || value < INT64_MIN || value > INT64_MAX)
    throw errBadField("value", `value: must be a whole, signed 64-bit number; it is ${text}`);
  const shardKeys = shardKeysOf(name);
  const setIf = (ownRevision: number | undefined, ...compare: Compare[]): Promise<PutAt> => {
    if (ifRevision !== undefined) compare.push(notWrittenAfter(shardKeys, ifRevision));
    return put(context, key, text, { ifRevision: ownRevision, compare, before: [deleteOp(shardKeys)] });
  };
  let done = await setIf(ifRevision);
  const ownRevision = done.done ? undefined : (done.now?.modRevision ?? 0);
  if (ownRevision !== undefined && ownRevision < ifRevision!) {
    // The last change may have been an addition to a shard.
    const { kvs } = await readKeys(context, readOf(shardKeys));
    if (lastChangeOf(kvs) === ifRevision) done = await setIf(ownRevision, ...notDeleted(kvs));
  }
  if (!done.done) throw errConflict("the counter has been changed");
  return withJson({ value, revision: done.revision });
}

/** Deletes a counter. Its value is 0 afterwards. */
export async function deleteCounter(context: RecipeContext, name: string): Promise<void> {
  refuseOptions("deleteCounter", arguments[2]);
  const all = [deleteOp(oneKey(counterKey(name))), deleteOp(shardKeysOf(name))];
  await commit(context, txnOf([], [...all, ...recordOps(context)]));
}

/** The key of a counter. @throws QuorateError `badField` */
export function counterKey(name: string): Bytes {
  return prefixOf(KIND, name).slice(0, -1) as Bytes;
}

function shardKeysOf(name: string): KeyRange {
  return keysUnder(prefixOf(KIND, name));
}
