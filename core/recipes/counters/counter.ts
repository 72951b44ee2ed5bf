/**
 * Counters: one number to which many clients add. An add is a compare-and-swap of the last known value; if another client was faster, the
 * response contains the new value for the next attempt. Without shards, each result is therefore a total that the counter really had,
 * in the order of commits.
 *
 *     /quorate/counters/<name>            the number, in decimal
 *     /quorate/counters/<name>/<shard>    with shards: the total is the sum of all these keys
 */
import { type Bytes, ascii } from "../../bytes/bytes.ts";
import { errBadField, errConflict, errContended, isReason } from "../../errors.ts";
import type { Compare, KeyRange, KeyValue, Operation, TxnRequest, TxnResult } from "../../store/command.ts";
import type { AsOf, OnceOptions, ReadOptions, RecipeContext } from "../client-port.ts";
import { type DedupParts, deduplicate } from "../dedup.ts";
import { prefixOf } from "../names.ts";
import { type PutAt, isNotApplied, putAt } from "../put-at.ts";
import { commit, readKeys, withRetries } from "../retry.ts";
import { deleteOp, foundAt, keysUnder, modifiedAt, oneKey, putOp, rangeOp, readOf, recordOps, txnOf } from "../requests.ts";
import { withJson } from "../with-json.ts";
import { refuseOptions, refuseUnknown } from "../unknown-options.ts";
import { holdsNumber, lastChangeOf, notDeleted, notWrittenAfter, sumOf } from "./counter-shards.ts";

const KIND = "counters";
const INT64_MIN = -0x8000_0000_0000_0000n;
const INT64_MAX = 0x7fff_ffff_ffff_ffffn;
const SHARDS_MAX = 256;
/** Additions to shards never wait for a bounded one. If it loses more races than this against them, it fails with `contended`. */
const SHARD_RACES_MAX = 16;
const CONTENDED_RETRY_MS = 100;

export interface AddOptions extends OnceOptions {
  /** Lower bound. An add that would go below it is rejected and changes nothing. */
  min?: bigint | undefined;
  /** Upper bound. An add that would go above it is rejected and changes nothing. */
  max?: bigint | undefined;
  /** Spreads a busy counter over this many keys, at most 256. The result is then the total of one shard only. */
  shards?: number | undefined;
}

/** The value of a counter at one revision. */
export interface Count extends AsOf {
  /** Total of the counter. */
  value: bigint;
}

/** The last known value of one key of a counter. */
interface Seen {
  readonly value: bigint;
  /** 0: it did not exist. */
  readonly modRevision: number;
}

/**
 * Adds to a counter and returns the total. Without an `idempotencyKey`, an unknown outcome is thrown as an error, because a retry could add
 * twice.
 * @throws QuorateError `conflict` if a bound would be crossed, or the stored value is not a number; `contended`, `badField`
 */
export async function addToCounter(context: RecipeContext, name: string, n: bigint, options: AddOptions = {}): Promise<Count> {
  const { idempotencyKey, shards = 1, signal } = options;
  if (!Number.isInteger(shards) || shards < 1 || shards > SHARDS_MAX)
    throw errBadField("shards", `shards: must be from 1 to ${SHARDS_MAX}`);
  if (shards > 1 && (options.min ?? options.max) !== undefined)
    throw errBadField("shards", "shards: not possible together with min or max");
  if ((options.min ?? INT64_MIN) > (options.max ?? INT64_MAX)) throw errBadField("min", "min: must not be above max");
  const shard = shards === 1 ? undefined : ((prefixOf(KIND, name) + (context.host.randomBytes(1)[0]! % shards).toString()) as Bytes);
  const request = [n, options.min, options.max, shards].map(String);
  return deduplicate(context, { kind: KIND, name, key: idempotencyKey, request, signal }, async (parts) => {
    // With a dedup record, a retry finds the result of an earlier attempt. Without one, retrying is unsafe.
    const attempt = (): Promise<Count> =>
      shard === undefined ? addToTotal(context, name, n, options, parts) : add(context, { key: shard }, n, options, parts);
    return idempotencyKey === undefined ? attempt() : withRetries(context, attempt, { signal });
  });
}

/**
 * @internal Like `addToCounter`, for the sum of several API requests.
 * @param records returns their records for the new total
 */
export function addWithRecords(
  context: RecipeContext,
  name: string,
  n: bigint,
  records: (total: bigint) => readonly Operation[],
): Promise<Count> {
  return addToTotal(
    context,
    name,
    n,
    {},
    { compare: [], reads: [], recorded: () => undefined, record: (total) => records(BigInt(total!)) },
  );
}

async function addToTotal(context: RecipeContext, name: string, n: bigint, options: AddOptions, parts: DedupParts): Promise<Count> {
  const key = keyOf(name);
  try {
    return await add(context, { key, shardKeys: shardKeysOf(name) }, n, options, parts);
  } catch (error) {
    if (!isReason(error, "permissionDenied")) throw error;
    // An etcd permission for the counter's own key is enough to add to it.
    return add(context, { key }, n, options, parts);
  }
}

/** The key that an addition writes, and the others that count towards its total. */
interface Target {
  readonly key: Bytes;
  readonly shardKeys?: KeyRange;
}

/** The state of a counter on which an attempt to add is based. */
interface Basis {
  /** `guess`: it was known before this call, and may be outdated. `read`: a transaction of this call has returned it. */
  readonly kind: "guess" | "read";
  /** The key to write. */
  readonly own: Seen;
  readonly shards: readonly KeyValue[];
}

/** What an attempt writes, and on which conditions. */
interface Addition {
  readonly compare: readonly Compare[];
  /** The new value of the key. */
  readonly own: bigint;
  /** The same with the shards. */
  readonly total: bigint;
}

/** Repeats a compare-and-swap until it succeeds. A transaction that does not add returns the basis for the next one. */
async function add(context: RecipeContext, target: Target, n: bigint, options: AddOptions, parts: DedupParts): Promise<Count> {
  const { key, shardKeys } = target;
  const reads = [rangeOp(oneKey(key)), ...parts.reads, ...(shardKeys ? [rangeOp(shardKeys)] : [])];
  const known = await readLocally(context, key);
  // Most counters have no shards, so the first attempt assumes that.
  let basis: Basis | undefined = known && { kind: "guess", own: known, shards: [] };
  let shardRaces = 0;
  for (;;) {
    const addition = basis && planAddition(target, basis, n, options, parts);
    if (shardRaces > SHARD_RACES_MAX) throw errContended({ retryAfterMs: CONTENDED_RETRY_MS });
    const request = addition ? additionTxn(key, addition, parts, reads) : txnOf([], reads);
    const result = await commit(context, request, { signal: options.signal, shouldRetry: isNotApplied });
    if (addition && result.succeeded) return withJson({ value: addition.total, revision: result.revision });

    const { own, records, shards } = foundByReads(result, parts);
    const recorded = parts.recorded(records);
    if (recorded !== undefined) return withJson({ value: BigInt(recorded.result), revision: recorded.revision });
    // If the key is as it was, only a shard can have stopped the attempt.
    if (own.modRevision === basis?.own.modRevision) shardRaces++;
    basis = { kind: "read", own, shards };
  }
}

/** Names the responses to the reads of `add`: the key, the dedup records if the call has an idempotency key, and the shards. */
function foundByReads(result: TxnResult, { reads }: DedupParts): Pick<Basis, "own" | "shards"> & { readonly records: readonly KeyValue[] } {
  const records = reads.length > 0 ? foundAt(result, 1) : [];
  return { own: seenIn(foundAt(result, 0)), records, shards: foundAt(result, 1 + reads.length) };
}

/**
 * @returns undefined if a guess would cross a bound, so that the counter has to be read first
 * @throws QuorateError `conflict` if what was read would cross it
 */
function planAddition(
  { key, shardKeys }: Target,
  basis: Basis,
  n: bigint,
  { min, max }: AddOptions,
  parts: DedupParts,
): Addition | undefined {
  const own = basis.own.value + n;
  const total = own + sumOf(basis.shards);
  const refusal = refusalOf(total, min, max) ?? refusalOf(own);
  if (refusal !== null) {
    if (basis.kind === "read") throw refusal;
    return undefined;
  }
  const compare = [modifiedAt(key, basis.own.modRevision), ...notDeleted(basis.shards), ...parts.compare];
  const isBounded = (min ?? max) !== undefined;
  // Without a bound, the shards may change after this call has read them. Otherwise busy shards would keep it from ever succeeding.
  const mayShardsChange = basis.kind === "read" && !isBounded;
  if (shardKeys && !mayShardsChange) compare.push(notWrittenAfter(shardKeys, lastChangeOf(basis.shards)));
  return { compare, own, total };
}

function additionTxn(key: Bytes, { compare, own, total }: Addition, parts: DedupParts, reads: readonly Operation[]): TxnRequest {
  return txnOf(compare, [putOp(key, ascii(`${own}`)), ...parts.record(ascii(`${total}`))], reads);
}

/** A member's own copy also has what others wrote, so that an uncontended add does not cost a failed transaction first. */
async function readLocally({ store }: RecipeContext, key: Bytes): Promise<Seen | undefined> {
  const { kvs } = await store.range(readOf(oneKey(key)), { serializable: true });
  return kvs.every(holdsNumber) ? seenIn(kvs) : undefined;
}

function refusalOf(value: bigint, min = INT64_MIN, max = INT64_MAX): Error | null {
  if (value > max) return errConflict(`the counter would be ${value}, above ${max}`, { bound: "max" });
  if (value < min) return errConflict(`the counter would be ${value}, below ${min}`, { bound: "min" });
  return null;
}

/** Reads a counter; 0 if it does not exist. @throws QuorateError `conflict` if its key holds something other than a number */
export async function readCounter(
  context: RecipeContext,
  name: string,
  options: ReadOptions = {},
): Promise<Count & { modRevision: number }> {
  refuseUnknown("readCounter", options, ["signal", "serializable", "minRevision"]);
  const request = txnOf([], [rangeOp(oneKey(keyOf(name))), rangeOp(shardKeysOf(name))]);
  const result = await commit(context, request, options);
  const { value, modRevision } = seenIn([...foundAt(result, 0), ...foundAt(result, 1)]);
  return withJson({ value, modRevision, revision: result.revision });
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
  const key = keyOf(name);
  const text = `${value}` as Bytes; // JavaScript callers can pass anything
  if (!holdsNumber({ value: text }) || value < INT64_MIN || value > INT64_MAX)
    throw errBadField("value", `value: must be a whole, signed 64-bit number; it is ${text}`);
  const shardKeys = shardKeysOf(name);
  const setIf = (ownRevision: number | undefined, ...compare: Compare[]): Promise<PutAt> => {
    if (ifRevision !== undefined) compare.push(notWrittenAfter(shardKeys, ifRevision));
    return put(context, { kind: KIND, name }, key, text, { ifRevision: ownRevision, compare, before: [deleteOp(shardKeys)] });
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
  const all = [deleteOp(oneKey(keyOf(name))), deleteOp(shardKeysOf(name))];
  await commit(context, txnOf([], [...all, ...recordOps(context)]));
}

function keyOf(name: string): Bytes {
  return prefixOf(KIND, name).slice(0, -1) as Bytes;
}

function shardKeysOf(name: string): KeyRange {
  return keysUnder(prefixOf(KIND, name));
}

/** @throws QuorateError `conflict` if a key holds something other than a number */
function seenIn(kvs: readonly KeyValue[]): Seen {
  return { value: sumOf(kvs), modRevision: lastChangeOf(kvs) };
}
