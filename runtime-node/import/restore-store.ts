/**
 * Makes the keys of a running store equal to those of a saved state, with ordinary writes. Unlike `quorate snapshot restore`, this keeps
 * the store's revisions and history: watchers see every change, and `quorate undo` can reverse them. It is not atomic, but safe to repeat.
 */
import { encodeBase64 } from "../../core/bytes/base64.ts";
import { type Bytes, ZERO, fromUint8Array } from "../../core/bytes/bytes.ts";
import { deleteOp, oneKey, readOf, txnOf } from "../../core/recipes/requests.ts";
import { withRetries } from "../../core/recipes/retry.ts";
import { type KeyValue, NO_LEASE } from "../../core/store/command.ts";
import type { ReadVersion } from "../../core/store/mvcc/version.ts";
import { REVOCATION_LIST } from "../../core/store/revocation-list.ts";
import type { Client } from "../../client/connect.ts";
import type { Cluster } from "../cli/commands/cluster/cluster.ts";
import type { SavedState } from "../snapshot/saved-state.ts";
import { putEntries } from "./put-entries.ts";
import type { Pair } from "./source.ts";

/** What differs between a store and a saved state. */
export interface RestorePlan {
  /** Revision of the store before the restore. */
  readonly revision: number;
  /** Keys that only the saved state has. */
  readonly missing: readonly Bytes[];
  /** Keys with another value, lease or content type. */
  readonly changed: readonly Bytes[];
  /** Keys that only the store has. */
  readonly added: readonly Bytes[];
}

/** Keys in one read. */
const PAGE = 200;
/** Below the default limit of 128 operations in a transaction. */
const DELETES_MAX = 100;
/** The list of revoked tokens. Deleting the newer entries would make their tokens valid again. */
const KEPT = REVOCATION_LIST.key;

/** Compares all keys. Both sides are in byte order, so only the names of differing keys are held in memory. @throws QuorateError */
export async function planRestore(cluster: Cluster, saved: SavedState): Promise<RestorePlan> {
  const [missing, changed, added]: [Bytes[], Bytes[], Bytes[]] = [[], [], []];
  const client = cluster.client();
  const { revision } = await withRetries(client, () => client.store.range(readOf(oneKey(ZERO), { keysOnly: true })));
  const versions = saved.newest()[Symbol.iterator]();
  let next = versions.next();
  for await (const kv of keysOf(client)) {
    for (; next.done !== true && next.value.key < kv.key; next = versions.next()) missing.push(next.value.key);
    if (next.done !== true && next.value.key === kv.key) {
      if (!isSame(next.value, kv) && !kv.key.startsWith(KEPT)) changed.push(kv.key);
      next = versions.next();
    } else if (!kv.key.startsWith(KEPT)) added.push(kv.key);
  }
  for (; next.done !== true; next = versions.next()) missing.push(next.value.key);
  return { revision, missing, changed, added };
}

async function* keysOf(client: Client): AsyncGenerator<KeyValue, void, void> {
  for (let key = ZERO; ;) {
    const request = readOf({ key, end: ZERO }, { limit: PAGE });
    const { kvs, more } = await withRetries(client, () => client.store.range(request));
    yield* kvs;
    if (!more) return;
    key = `${kvs.at(-1)!.key}\0` as Bytes;
  }
}

const valueOf = ({ value }: ReadVersion): Bytes => (typeof value === "string" ? value : fromUint8Array(value));

const isSame = (saved: ReadVersion, kv: KeyValue): boolean =>
  saved.lease === kv.lease && saved.contentType === kv.contentType && valueOf(saved) === kv.value;

/**
 * Carries out a plan. Deletions come first, so that they make room within the quota.
 * @param onDone called with the number of keys after each transaction
 * @throws QuorateError
 */
export async function applyRestore(cluster: Cluster, saved: SavedState, plan: RestorePlan, onDone: (count: number) => void): Promise<void> {
  const client = cluster.client();
  for (let at = 0; at < plan.added.length; at += DELETES_MAX) {
    const deletes = plan.added.slice(at, at + DELETES_MAX).map((key) => deleteOp(oneKey(key)));
    await withRetries(client, () => client.store.txn(txnOf([], deletes)));
    onDone(deletes.length);
  }
  await putEntries(cluster, pairsOf(saved, new Set([...plan.missing, ...plan.changed])), onDone);
}

function* pairsOf(saved: SavedState, wanted: ReadonlySet<Bytes>): Generator<Pair, void, void> {
  for (const version of saved.newest()) {
    const { key, lease, contentType } = version;
    if (!wanted.has(key)) continue;
    yield {
      key: encodeBase64(key),
      value: encodeBase64(valueOf(version)),
      ...(lease === NO_LEASE ? {} : { lease: { id: lease, ttlSeconds: saved.leases.get(lease)!.ttlSeconds } }),
      ...(contentType === undefined ? {} : { contentType }),
    };
  }
}
