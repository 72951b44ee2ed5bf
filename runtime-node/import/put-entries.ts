/**
 * Writes the entries of a source, in transactions that are as large as every store accepts. Leases keep their IDs, so that their owners can
 * renew them as before. They are renewed during the import, so that none expires before it ends.
 */
import type { Client } from "../../client/connect.ts";
import { isQuorateError } from "../../core/errors.ts";
import { putOp, txnOf } from "../../core/recipes/requests.ts";
import { withRetries } from "../../core/recipes/retry.ts";
import { CommandError } from "../cli/exit-codes.ts";
import { forEachConcurrently } from "../cli/concurrently.ts";
import type { Cluster, Header } from "../cli/commands/cluster/cluster.ts";
import { goQuote } from "../cli/output/go-quote.ts";
import { bytesOf } from "../cli/output/printer.ts";
import type { Lease, Pair } from "./source.ts";

/** Below the default limits of a transaction and a request: 128 operations and 1.5 MiB. */
const PUTS_MAX = 100;
const CHARACTERS_MAX = 512 * 1024;
/** Default limit of a request. */
const REQUEST_BYTES = 1.5 * 1024 * 1024;
/** Number of concurrent transactions, which the store writes to disk together. */
const TRANSACTIONS_AT_ONCE = 8;
/** How often to check for leases that need to be renewed. */
const RENEWAL_CHECK_MS = 500;

/**
 * Writes all pairs. Safe to repeat.
 * @param onPut called with the number of keys after each transaction, and its revision
 * @throws QuorateError
 */
export async function putEntries(cluster: Cluster, pairs: Iterable<Pair>, onPut: (count: number, revision: number) => void): Promise<void> {
  const leases = new GrantedLeases(cluster);
  let client: Client | undefined;
  const write = (batch: readonly Pair[]): Promise<number> =>
    batch.some(({ contentType }) => contentType !== undefined)
      ? putWithTypes((client ??= cluster.client()), batch)
      : put(cluster, batch).then(({ header }) => Number(header.revision));
  for (const round of roundsOf(pairs)) {
    await leases.hold(round.flat().flatMap(({ lease }) => lease ?? []));
    const puts = round.map((batch) => write(batch).then((revision) => onPut(batch.length, revision)));
    await Promise.allSettled(puts); // if one fails, the others are still counted
    await Promise.all(puts);
  }
}

interface Written {
  readonly header: Header;
}

function put(cluster: Cluster, batch: readonly Pair[]): Promise<Written> {
  const puts = batch.map(({ lease, ...pair }) => (lease === undefined ? pair : { ...pair, lease: lease.id }));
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
class GrantedLeases {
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
    await forEachConcurrently([...wanted.values()], async ({ id, ttlSeconds }) => {
      await this.#cluster.store.grant(id, ttlSeconds).catch((error: unknown) => {
        // It exists with another time to live, for example because the store has a minimum.
        if (!isQuorateError(error) || error.reason !== "leaseExists") throw error;
      });
      this.#granted.set(id, { ttlMs: ttlSeconds * 1000, renewedMs: performance.now() });
    });
    const nowMs = performance.now();
    if (nowMs - this.#lookedMs < RENEWAL_CHECK_MS) return;
    this.#lookedMs = nowMs;
    const due = [...this.#granted].filter(([, { ttlMs, renewedMs }]) => nowMs - renewedMs > ttlMs / 3);
    await forEachConcurrently(due, async ([id, lease]) => {
      try {
        await this.#cluster.store.keepAlive(id);
        lease.renewedMs = performance.now();
      } catch (error) {
        if (!isQuorateError(error) || error.reason !== "leaseNotFound") throw error;
        this.#granted.delete(id); // it was revoked in the meantime, which deleted its keys
      }
    });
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
