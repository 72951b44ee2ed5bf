/**
 * Counters: one number to which many clients add. An add is a compare-and-swap of the last known value; if another client was faster, the
 * response contains the new value for the next attempt. Each result is therefore a total that the counter really had, in the order of
 * commits.
 *
 *     /quorate/counters/<name>            the number, in decimal
 *     /quorate/counters/<name>/<shard>    with shards: the number is their sum
 */
import { type Bytes, ascii } from "../../bytes/bytes.ts";
import { errBadField, errConflict } from "../../errors.ts";
import type { KeyValue, Operation } from "../../store/command.ts";
import type { AsOf, OnceOptions, ReadOptions, RecipeContext } from "../client-port.ts";
import { type DedupParts, once } from "../dedup.ts";
import { type LastSeen, remember } from "../last-seen.ts";
import { prefixOf } from "../names.ts";
import { isNotApplied, putAt } from "../put-at.ts";
import { commit, withRetries } from "../retry.ts";
import { deleteOp, foundAt, keysUnder, modifiedAt, oneKey, putOp, rangeOp, readOf, recordOps, txnOf } from "../requests.ts";
import { withJson } from "../with-json.ts";

const KIND = "counters";
const INT64_MIN = -0x8000_0000_0000_0000n;
const INT64_MAX = 0x7fff_ffff_ffff_ffffn;
const SHARDS_MAX = 256;
const NUMBER = /^-?\d{1,19}$/;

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

/** The last known value of a counter. */
interface Seen {
  readonly value: bigint;
  /** 0: it did not exist. */
  readonly modRevision: number;
}

/** Lets an add take one round trip if no other client has changed the counter. */
const lastSeen: LastSeen<Seen> = new WeakMap();

/**
 * Adds to a counter and returns the total. Without an `idempotencyKey`, an unknown outcome is thrown as an error, because a retry could add
 * twice.
 * @throws QuorateError `conflict` if a bound would be crossed, or the stored value is not a number; `badField`
 */
export async function addToCounter(context: RecipeContext, name: string, n: bigint, options: AddOptions = {}): Promise<Count> {
  const { idempotencyKey, shards = 1, signal } = options;
  if (!Number.isInteger(shards) || shards < 1 || shards > SHARDS_MAX)
    throw errBadField("shards", `shards: must be from 1 to ${SHARDS_MAX}`);
  if (shards > 1 && (options.min ?? options.max) !== undefined)
    throw errBadField("shards", "shards: not possible together with min or max");
  if ((options.min ?? INT64_MIN) > (options.max ?? INT64_MAX)) throw errBadField("min", "min: must not be above max");
  const key = shards === 1 ? keyOf(name) : ((prefixOf(KIND, name) + (context.host.randomBytes(1)[0]! % shards).toString()) as Bytes);
  const request = [n, options.min, options.max, shards].map(String);
  return once(context, { kind: KIND, name, key: idempotencyKey, request, signal }, async (parts) => {
    // With a dedup record, a retry finds the result of an earlier attempt. Without one, retrying is unsafe.
    const attempt = (): Promise<Count> => add(context, key, n, options, parts);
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
  return add(
    context,
    keyOf(name),
    n,
    {},
    { compare: [], reads: [], recorded: () => undefined, record: (total) => records(BigInt(total!)) },
  );
}

async function add(context: RecipeContext, key: Bytes, n: bigint, { min, max, signal }: AddOptions, parts: DedupParts): Promise<Count> {
  const isMember = context.store.hasTxnExtras === true;
  let seen = isMember ? await readLocally(context, key) : lastSeen.get(context.host)?.get(key);
  for (;;) {
    const value = (seen?.value ?? 0n) + n;
    const refusal = seen === undefined ? null : refusalOf(value, min, max);
    const isTry = seen !== undefined && refusal === null;
    const compare = isTry ? [modifiedAt(key, seen!.modRevision), ...parts.compare] : [];
    const total = ascii(value.toString());
    const write = isTry ? [putOp(key, total), ...parts.record(total)] : [];
    const read = [rangeOp(oneKey(key)), ...parts.reads];
    const request = isTry ? txnOf(compare, write, read) : txnOf([], read);
    const result = await commit(context, request, { signal, shouldRetry: isNotApplied });
    if (isTry && result.succeeded) {
      if (!isMember) remember(lastSeen, context.host, key, { value, modRevision: result.revision });
      return withJson({ value, revision: result.revision });
    }
    const recorded = parts.recorded(foundAt(result, 1));
    if (recorded !== undefined) return withJson({ value: BigInt(recorded.result), revision: recorded.revision });
    const fresh = seenIn(foundAt(result, 0)[0]);
    if (refusal !== null && fresh.modRevision === seen!.modRevision) throw refusal;
    seen = fresh;
  }
}

/** A member's own copy also has what others wrote, so that an uncontended add does not cost a failed transaction first. */
async function readLocally({ store }: RecipeContext, key: Bytes): Promise<Seen | undefined> {
  const [kv] = (await store.range(readOf(oneKey(key)), { serializable: true })).kvs;
  return kv === undefined || NUMBER.test(kv.value) ? seenIn(kv) : undefined;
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
  const request = txnOf([], [rangeOp(oneKey(keyOf(name))), rangeOp(keysUnder(prefixOf(KIND, name)))]);
  const result = await commit(context, request, options);
  const own = seenIn(foundAt(result, 0)[0]);
  const shards = foundAt(result, 1).map(seenIn);
  const value = shards.reduce((sum, shard) => sum + shard.value, own.value);
  const modRevision = Math.max(own.modRevision, ...shards.map((shard) => shard.modRevision));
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
  if (value < INT64_MIN || value > INT64_MAX) throw errBadField("value", "value: must be a signed 64-bit number");
  const before = [deleteOp(keysUnder(prefixOf(KIND, name)))];
  const done = await put(context, { kind: KIND, name }, key, ascii(value.toString()), { ifRevision, before });
  if (!done.done) throw errConflict("the counter has been changed");
  return withJson({ value, revision: done.revision });
}

/** Deletes a counter. Its value is 0 afterwards. */
export async function deleteCounter(context: RecipeContext, name: string): Promise<void> {
  const all = [deleteOp(oneKey(keyOf(name))), deleteOp(keysUnder(prefixOf(KIND, name)))];
  await commit(context, txnOf([], [...all, ...recordOps(context)]));
}

function keyOf(name: string): Bytes {
  return prefixOf(KIND, name).slice(0, -1) as Bytes;
}

/** @throws QuorateError `conflict` if the key holds something else */
function seenIn(kv: KeyValue | undefined): Seen {
  if (kv === undefined) return { value: 0n, modRevision: 0 };
  if (!NUMBER.test(kv.value)) throw errConflict("the key of the counter does not hold a number");
  return { value: BigInt(kv.value), modRevision: kv.modRevision };
}
