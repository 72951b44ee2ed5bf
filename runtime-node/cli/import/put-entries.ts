/**
 * Writes the entries of a source, in transactions that are as large as every store accepts. Leases keep their IDs, so that their owners can
 * renew them as before. They are renewed during the import, so that none expires before it ends.
 */
import type { Client } from "../../../client/connect.ts";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { isQuorateError } from "../../../core/errors.ts";
import { appendOp, createdAt, putOp, txnOf } from "../../../core/recipes/requests.ts";
import { withRetries } from "../../../core/recipes/retry.ts";
import { NO_LEASE } from "../../../core/store/command.ts";
import { CommandError } from "../../exit-codes.ts";
import { forEachConcurrently } from "../concurrently.ts";
import type { Cluster, Header } from "../../connection/cluster.ts";
import { goQuote } from "../output/go-quote.ts";
import { bytesOf } from "../output/printer.ts";
import { type NumberedKey, isOrdered, numberedKeyOf } from "../../import/ordered-keys.ts";
import { patiently } from "../../import/patiently.ts";
import type { Lease, Pair } from "../../import/source.ts";

/** Below the default limits of a transaction and a request: 128 operations and 1.5 MiB. */
const PUTS_MAX = 100;
const CHARACTERS_MAX = 512 * 1024;
/** Default limit of a request. */
const REQUEST_BYTES = 1.5 * 1024 * 1024;
/** Number of concurrent transactions, which the store writes to disk together. */
const TRANSACTIONS_AT_ONCE = 8;
/** How often to check for leases that need to be renewed. */
const RENEWAL_CHECK_MS = 500;

/** A pair with its create revision in the source, if that is known and has a meaning: see ordered-keys.ts. */
export interface OrderedPair extends Pair {
  readonly created?: number;
}

/** Whether the pair is written by itself, in the order of `created`. */
export const needsOrder = ({ key, lease, created }: OrderedPair): boolean =>
  created !== undefined || isOrdered(bytesOf(key), lease?.id ?? NO_LEASE);

/**
 * Writes all pairs, and those that need an order last. Safe to repeat.
 * @param onPut called with the number of keys after each transaction, and its revision
 * @throws QuorateError
 */
export async function putEntries(
  cluster: Cluster,
  pairs: Iterable<OrderedPair>,
  onPut: (count: number, revision: number) => void,
  leases = new GrantedLeases(cluster),
): Promise<void> {
  let opened: Client | undefined;
  const client = (): Client => (opened ??= cluster.client());
  const write = (batch: readonly Pair[]): Promise<number> =>
    patiently(() =>
      batch.some(({ contentType }) => contentType !== undefined)
        ? putWithTypes(client(), batch)
        : put(cluster, batch).then(({ header }) => Number(header.revision)),
    );
  const ordered: OrderedPair[] = [];
  function* plain(): Generator<Pair, void, void> {
    for (const pair of pairs) {
      if (needsOrder(pair)) ordered.push(pair);
      else yield pair;
    }
  }
  for (const round of roundsOf(plain())) {
    await leases.hold(round.flat().flatMap(({ lease }) => lease ?? []));
    const puts = round.map((batch) => write(batch).then((revision) => onPut(batch.length, revision)));
    await Promise.allSettled(puts); // if one fails, the others are still counted
    await Promise.all(puts);
  }
  const canNumber = ordered.some((pair) => numberedOf(pair) !== undefined) && (await cluster.servesV1());
  for (const { pair, numbered } of stepsOf(ordered, canNumber)) {
    await leases.hold(pair.lease === undefined ? [] : [pair.lease]);
    if (numbered === undefined) onPut(1, await write([pair]));
    else onPut(2, await patiently(() => putNumbered(client(), pair, numbered.key, numbered.beside)));
  }
}

/** What gets one revision. */
interface Step {
  readonly pair: OrderedPair;
  readonly numbered?: { readonly key: NumberedKey; readonly beside: Pair };
}

const numberedOf = ({ key, lease }: Pair): NumberedKey | undefined => numberedKeyOf(bytesOf(key), lease?.id ?? NO_LEASE);

/** In the order of creation, or else in that of the source. */
function stepsOf(pairs: readonly OrderedPair[], canNumber: boolean): Step[] {
  const single = new Map<Bytes, OrderedPair>(pairs.map((pair) => [bytesOf(pair.key), pair]));
  const steps: Step[] = [];
  for (const pair of canNumber ? pairs : []) {
    const key = numberedOf(pair);
    const beside = key && single.get(key.beside);
    if (key === undefined || beside === undefined) continue;
    steps.push({ pair, numbered: { key, beside } });
    single.delete(bytesOf(pair.key));
    single.delete(key.beside);
  }
  for (const pair of single.values()) steps.push({ pair });
  const placeOf = ({ pair, numbered }: Step): number => numbered?.key.number ?? pair.created ?? 0;
  return steps.sort((one, other) => placeOf(one) - placeOf(other));
}

/** Queues an entry under a new number, as its recipe would, unless its lease is queued already. @returns the revision */
async function putNumbered(client: Client, { value, lease }: Pair, key: NumberedKey, beside: Pair): Promise<number> {
  const puts = [putOp(key.beside, bytesOf(beside.value), lease!.id), appendOp(key.prefix, key.suffix, bytesOf(value), lease!.id)];
  return (await withRetries(client, () => client.store.txn(txnOf([createdAt(key.beside, 0)], puts)))).revision;
}

interface Written {
  readonly header: Header;
}

function put(cluster: Cluster, batch: readonly Pair[]): Promise<Written> {
  const puts = batch.map(({ key, value, lease }) => (lease === undefined ? { key, value } : { key, value, lease: lease.id }));
  // A single pair is sent without a transaction, whose overhead could exceed the size limit.
  if (puts.length === 1)
    return cluster.call<Written>("kv/put", puts[0]!, { repeatable: true }).catch((error: unknown) => refuse(batch[0]!, error));
  return cluster.call<Written>("kv/txn", { success: puts.map((put) => ({ request_put: put })) }, { repeatable: true });
}

/** Writes through the v1 API, because etcd's has no content types. @returns the revision */
async function putWithTypes(client: Client, batch: readonly Pair[]): Promise<number> {
  const puts = batch.map(({ key, value, lease, contentType }) => ({
    ...putOp(bytesOf(key), bytesOf(value), lease?.id),
    ...(contentType === undefined ? {} : { contentType }),
  }));
  const written = withRetries(client, () => client.store.txn(txnOf([], puts)));
  return (await written.catch((error: unknown) => refuse(batch[0]!, error))).revision;
}

/** @throws CommandError with the key if its value is too large, otherwise the given error */
function refuse({ key, value }: Pair, error: unknown): never {
  const bytes = Buffer.from(value, "base64").length;
  // If a value is far too large, the store may close the connection before the client gets the reason.
  if (!isQuorateError(error) || (error.reason !== "requestTooLarge" && bytes <= REQUEST_BYTES)) throw error;
  throw new CommandError(`the value of ${goQuote(bytesOf(key))} has ${bytes} bytes: ${error.message} (--max-request-bytes)`);
}

/** Leases of imported keys, which are renewed during the import. */
export class GrantedLeases {
  readonly #cluster: Cluster;
  /** Time to live and last renewal of each lease, by ID. */
  readonly #granted = new Map<string, { readonly ttlMs: number; renewedMs: number }>();
  #lookedMs = performance.now();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Grants the leases that do not exist yet, and renews earlier ones. @throws QuorateError */
  async hold(leases: readonly Lease[]): Promise<void> {
    const wanted = new Map(leases.filter(({ id }) => !this.#granted.has(id)).map((lease) => [lease.id, lease]));
    // A failure is thrown only when no grant is in progress, so that the caller can revoke them all.
    const failures: unknown[] = [];
    await forEachConcurrently([...wanted.values()], async ({ id, ttlSeconds }) => {
      if (failures.length > 0) return;
      await patiently(() => this.#cluster.store.grant(id, ttlSeconds)).catch((error: unknown) => {
        // It exists with another time to live, for example because the store has a minimum.
        if (!isQuorateError(error) || error.reason !== "leaseExists") failures.push(error);
      });
      this.#granted.set(id, { ttlMs: ttlSeconds * 1000, renewedMs: performance.now() });
    });
    if (failures.length > 0) throw failures[0];
    const nowMs = performance.now();
    if (nowMs - this.#lookedMs < RENEWAL_CHECK_MS) return;
    const due = [...this.#granted].filter(([, { ttlMs, renewedMs }]) => nowMs - renewedMs > ttlMs / 3);
    await forEachConcurrently(due, async ([id, lease]) => {
      try {
        await patiently(() => this.#cluster.store.keepAlive(id));
        lease.renewedMs = performance.now();
      } catch (error) {
        if (!isQuorateError(error) || error.reason !== "leaseNotFound") throw error;
        this.#granted.delete(id); // it was revoked in the meantime, which deleted its keys
      }
    });
    // Counted from the end, so that slow renewals leave time for writes.
    this.#lookedMs = performance.now();
  }
}

/** Groups pairs into transactions that may run concurrently: no key occurs twice in a round, so the last value of a key wins. */
function* roundsOf(pairs: Iterable<Pair>): Generator<Pair[][], void, void> {
  let round: Pair[][] = [];
  let [keys, characters] = [new Set<string>(), 0];
  for (const pair of pairs) {
    const size = pair.key.length + pair.value.length;
    const batch = round.at(-1);
    const fits = batch !== undefined && batch.length < PUTS_MAX && characters + size <= CHARACTERS_MAX;
    if (keys.has(pair.key) || (!fits && round.length === TRANSACTIONS_AT_ONCE)) {
      yield round;
      [round, keys, characters] = [[[pair]], new Set(), 0];
    } else if (fits) batch.push(pair);
    else {
      round.push([pair]);
      characters = 0;
    }
    keys.add(pair.key);
    characters += size;
  }
  if (round.length > 0) yield round;
}
