/** Writes the record of a publication, and deletes the records beyond the limits. publications.ts describes and reads them. */
import { type Bytes, ascii } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import { isQuorateError } from "../../errors.ts";
import type { KeyValue, Operation } from "../../store/command.ts";
import type { CallOptions, RecipeContext } from "../client-port.ts";
import { prefixOf, rev20 } from "../names.ts";
import { withPermit } from "../permits.ts";
import { appendOp, deleteOp, foundAt, keysUnder, oneKey, rangeOp, txnOf } from "../requests.ts";
import { commit } from "../retry.ts";
import { type Publisher, type RecordedChange, isOwnRecord, publicationIn, publicationsPrefix } from "./publications.ts";

/** How many publications that have changed a value a configuration keeps. */
export const PUBLICATIONS_MAX = 20;
/** The size of its records together, if the store has enough space. */
export const KEPT_BYTES_MAX: number = 4 * 2 ** 20;
/** With those of rewrites, which are small, and of which only the latest for the same keys is kept. */
const RECORDS_MAX = 200;
/** Replaced values can be far larger than the request that replaces them, so few are in memory at once. */
const KEYS_PER_READ = 16;

/** How a member keeps publications for a caller. */
export interface Keeper {
  /** Has access to the records, which a caller with a grant for only some keys lacks. */
  readonly context: RecipeContext;
  readonly by?: Publisher | undefined;
  /** The size of the records of a configuration together. Default: `KEPT_BYTES_MAX`. */
  readonly bytesMax?: number;
  /** Whether the store refuses new keys for lack of space. */
  readonly isFull?: () => Promise<boolean>;
}

/** The change of one key. */
export interface KeyChange {
  readonly key: string;
  /** The key in the store. */
  readonly at: Bytes;
  readonly value: Bytes | null;
}

/** What to add to the transaction of a publication. */
export interface RecordPlan {
  /** For each change, the revision at which its key must have been changed last; 0: it must not exist. */
  readonly revisions: readonly number[];
  readonly writes: readonly Operation[];
}

/** Reads what a publication replaces, from local data. The transaction must compare `revisions`. */
export async function planRecord(keeper: Keeper, name: string, changes: readonly KeyChange[], options: CallOptions): Promise<RecordPlan> {
  const { context, by, bytesMax = KEPT_BYTES_MAX } = keeper;
  const { revisions, recorded, values } = await readReplaced(context, changes, options);
  if (recorded.length === 0) return { revisions, writes: [] };
  if ((await keeper.isFull?.()) === true) {
    // A full store accepts small changes, but no record. After a deletion without one, the others could give wrong states.
    const deletes = recorded.some(([, action]) => action === "delete");
    return { revisions, writes: deletes ? [deleteOp(keysUnder(publicationsPrefix(name)))] : [] };
  }
  const stored = await listRecords(context, name, options);
  const isRewrite = recorded.every(([, action]) => action === "rewrite");
  const merged = isRewrite ? await mergeRewrites(context, stored, recorded, options) : undefined;
  const header = { time: Math.floor(context.host.clockMs()), by, changes: merged?.changes ?? recorded };
  const whole = (utf8Encode(`${JSON.stringify(header)}\n`) + values) as Bytes;
  const isComplete = recorded.every(hasReplacedValue) && whole.length <= bytesMax;
  const value = isComplete ? whole : utf8Encode(`${JSON.stringify({ ...header, changes: recorded.map((one) => one.slice(0, 3)) })}\n`);
  const suffix = ascii(`-${value.length}${isRewrite ? "r" : ""}`);
  // Without its values, the states before this publication are unknown, so the earlier records are of no use.
  const others = { areUseful: stored.areUseful && isComplete, records: stored.records.filter(({ key }) => key !== merged?.key) };
  const writes = [
    ...(merged === undefined ? [] : [deleteOp(oneKey(merged.key))]),
    ...deleteExcess(name, others, bytesMax, suffix),
    appendOp(publicationsPrefix(name), suffix, value),
  ];
  return { revisions, writes };
}

/** Whether a record can undo this change. */
export const hasReplacedValue = ([, action, previousRevision, length]: RecordedChange): boolean =>
  action === "rewrite" || previousRevision === 0 || length !== undefined;

/**
 * Deletes what the transaction of a publication could not foresee: the excess of concurrent publications, and the records of a
 * configuration that no longer has any key. A failure is left to the next publication.
 */
export async function tidyRecords({ context, bytesMax = KEPT_BYTES_MAX }: Keeper, name: string): Promise<void> {
  try {
    await withPermit(context.host, publicationsPrefix(name), async () => {
      const deletions = deleteExcess(name, await listRecords(context, name, {}), bytesMax);
      if (deletions.length > 0) await context.store.txn(txnOf([], deletions));
    });
  } catch (error) {
    if (!isQuorateError(error)) throw error;
  }
}

const readLocally = (context: RecipeContext, reads: readonly Operation[], { signal }: CallOptions) =>
  commit(context, txnOf([], reads), { signal, serializable: true });

async function readReplaced(context: RecipeContext, changes: readonly KeyChange[], options: CallOptions) {
  const revisions: number[] = [];
  const recorded: RecordedChange[] = [];
  let values = "";
  for (let from = 0; from < changes.length; from += KEYS_PER_READ) {
    const some = changes.slice(from, from + KEYS_PER_READ);
    const keysOnly = values.length > KEPT_BYTES_MAX;
    const reads = some.map(({ at }) => rangeOp(oneKey(at), { keysOnly }));
    const found = await readLocally(context, reads, options);
    for (const [n, { key, value }] of some.entries()) {
      const [kv] = foundAt(found, n);
      const action = value === null ? "delete" : "set";
      revisions.push(kv?.modRevision ?? 0);
      if (kv === undefined || keysOnly) {
        if (kv !== undefined || value !== null) recorded.push([key, action, kv?.modRevision ?? 0]);
      } else if (kv.value === value) recorded.push([key, "rewrite", kv.modRevision]);
      else {
        recorded.push([key, action, kv.modRevision, kv.value.length]);
        values += kv.value;
      }
    }
  }
  return { revisions, recorded, values };
}

interface StoredRecords {
  /** Newest first, without values. */
  readonly records: readonly KeyValue[];
  /** False if the configuration has neither a value nor a schema, or if they were imported. */
  readonly areUseful: boolean;
}

async function listRecords(context: RecipeContext, name: string, options: CallOptions): Promise<StoredRecords> {
  const first = { keysOnly: true, skipCount: true };
  const reads = [
    rangeOp(keysUnder(publicationsPrefix(name)), { ...first, sortOrder: "descend", limit: RECORDS_MAX + 1 }),
    rangeOp(keysUnder(prefixOf("config", name)), { ...first, limit: 1 }),
  ];
  const found = await readLocally(context, reads, options);
  const records = foundAt(found, 0);
  return { records, areUseful: foundAt(found, 1).length > 0 && records.every(isOwnRecord) };
}

/** Lets a rewrite take the place of the previous one of its keys. Otherwise a script that repeats its values would displace all others. */
async function mergeRewrites(
  context: RecipeContext,
  { records }: StoredRecords,
  changes: readonly RecordedChange[],
  options: CallOptions,
): Promise<{ readonly key: Bytes; readonly changes: readonly RecordedChange[] } | undefined> {
  const revision = changes[0]![2];
  const key = records.find((kv) => kv.key.endsWith("r") && kv.key.includes(rev20(revision)))?.key;
  if (key === undefined) return undefined;
  const [kv] = foundAt(await readLocally(context, [rangeOp(oneKey(key))], options), 0);
  const earlier = new Map((kv && publicationIn(kv))?.changes.map((change) => [change[0], change]));
  const repeated = changes.filter(([name, , previousRevision]) => previousRevision === revision && earlier.has(name));
  if (repeated.length === 0 || repeated.length < earlier.size) return undefined;
  return { key, changes: changes.map((change) => earlier.get(change[0]) ?? change) };
}

/** @param added the suffix of a record that the same transaction adds */
function deleteExcess(name: string, { records, areUseful }: StoredRecords, bytesMax: number, added?: Bytes): Operation[] {
  const keys = records.map(({ key }) => key);
  const excess = areUseful ? firstExcess(added === undefined ? keys : [added, ...keys], bytesMax) : keys[0];
  return excess === undefined ? [] : [deleteOp({ key: publicationsPrefix(name), end: `${excess}\0` as Bytes })];
}

/** @param keys newest first */
function firstExcess(keys: readonly Bytes[], bytesMax: number): Bytes | undefined {
  let [publications, bytes] = [0, 0];
  return keys.find((key, at) => {
    bytes += Number.parseInt(key.slice(key.lastIndexOf("-") + 1));
    if (publications === PUBLICATIONS_MAX || at === RECORDS_MAX || bytes > bytesMax) return true;
    if (!key.endsWith("r")) publications++;
    return false;
  });
}
