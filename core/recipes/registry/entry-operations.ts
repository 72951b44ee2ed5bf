/** Reads, changes and removes one entry of a registry (registry.ts). register-entry.ts creates it. */
import { type Bytes, ascii } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import { errConflict, errSessionLost, isReason } from "../../errors.ts";
import { stringify } from "../../json/dense-values.ts";
import type { KeyValue, LeaseId } from "../../store/command.ts";
import type { AsOf, CallOptions, ReadOptions, RecipeContext } from "../client-port.ts";
import { deleteOp, extrasOp, isAt, modifiedAt, oneKey, putOp, readOf, recordOps, txnOf } from "../requests.ts";
import { commit, readKeys, withRetries } from "../retry.ts";
import { mayRevoke } from "../session/revocation.ts";
import type { EntryFlag } from "./entry-flag.ts";
import { ownerOf } from "./entry-secrets.ts";
import { ALL_EXPIRED, type Entry, type EntryAddress, LEFT, type Value, entryIn, registryKey } from "./registry.ts";

/** The entry to write, and how to write it. */
export interface RegistryTarget extends EntryAddress {
  /** Proves ownership of the entry. */
  readonly secret: string;
  /** `ownerOf(secret)`, if the caller knows it. */
  readonly owner?: string | undefined;
  /** Combines the owner's new value with the current one. Default: the new value. */
  readonly merge?: ((value: Value, current: Value) => Value) | undefined;
  /** Whether an entry that replaces another one has a new incarnation, so that others see that the former owner has failed. */
  readonly newIncarnation?: boolean | undefined;
  /** Applied to each registration, after `merge`. */
  readonly flag?: EntryFlag | undefined;
}

/** The key of an entry as of a revision. */
export interface SeenKey extends AsOf {
  /** undefined: it does not exist. */
  readonly kv: KeyValue | undefined;
}

/** Reads the key of an entry. */
export async function readEntryKey(context: RecipeContext, { prefix, id }: EntryAddress, options: ReadOptions = {}): Promise<SeenKey> {
  const { kvs, revision } = await readKeys(context, readOf(oneKey(registryKey(prefix, id))), options);
  return { kv: kvs[0], revision };
}

/**
 * Reads the entry of an ID, if it belongs to this owner.
 * @param owner as `ownerOf` returns it @throws QuorateError `sessionLost` if it does not exist; `conflict`
 */
export async function ownEntry(
  context: RecipeContext,
  { prefix, id }: EntryAddress,
  owner: string,
  options: ReadOptions = {},
): Promise<Entry> {
  const { kv } = await readEntryKey(context, { prefix, id }, options);
  const entry = kv && entryIn(prefix, kv);
  if (entry === undefined) throw errSessionLost(`${JSON.stringify(id)} is no longer registered`);
  if (entry.value["owner"] !== owner) throw errConflict(`${JSON.stringify(id)} belongs to another client`, { id });
  return entry;
}

/**
 * Changes the value of an entry, whatever lease it is on.
 * @throws QuorateError `sessionLost` if it does not exist; `conflict` if it belongs to another client
 */
export async function updateEntry(
  context: RecipeContext,
  target: RegistryTarget,
  change: (value: Value, entry: Entry) => Value,
  options: CallOptions = {},
): Promise<Entry> {
  const key = registryKey(target.prefix, target.id);
  const owner = target.owner ?? (await ownerOf(target.secret));
  for (;;) {
    const entry = await ownEntry(context, target, owner, options);
    const value = { ...change(entry.value, entry), owner };
    const request = txnOf(
      [modifiedAt(key, entry.revision)],
      [putOp(key, utf8Encode(stringify(value)), entry.lease), ...recordOps(context)],
    );
    const { succeeded, revision } = await commit(context, request, options);
    if (succeeded) return { ...entry, value, revision };
  }
}

/** Removes an entry if it is still on this lease, records a graceful leave, and revokes the lease. Safe to repeat. */
export async function deregister(
  context: RecipeContext,
  { prefix, id }: EntryAddress,
  lease: LeaseId,
  options: CallOptions = {},
): Promise<void> {
  const { store } = context;
  const key = registryKey(prefix, id);
  const marker = putOp(ascii(prefix + LEFT), key.slice(prefix.length) as Bytes, lease);
  try {
    // A revision cannot both write and delete the marker, so the revocation is a second log entry.
    const { succeeded } = await commit(
      context,
      txnOf([isAt("lease", oneKey(key), lease as Bytes)], [marker, deleteOp(oneKey(key))]),
      options,
    );
    // An earlier attempt has removed the entry, a later client has moved it to its own lease, or the lease belongs to something else.
    const isUnused = succeeded || (await mayRevoke(context, lease, (own) => own === prefix + LEFT)) || (await mayRevoke(context, lease));
    if (!isUnused) return;
  } catch (error) {
    if (!isReason(error, "leaseNotFound")) throw error;
  }
  const revoke = (): Promise<void> => withRetries(context, () => store.revoke(lease, options), options);
  if (context.recorder === undefined) return revoke();
  try {
    await commit(context, txnOf([], [extrasOp({ revokes: [lease] }), ...recordOps(context)]), options);
  } catch (error) {
    // Another delivery has found the entry gone, and has recorded its reply without revoking anything.
    if (isReason(error, "requestRepeated")) await revoke();
    throw error;
  }
}

/**
 * Tells callers that still use an expired entry that it has been removed. They read the history, so the marker need not stay. Safe to repeat.
 * @param id undefined: all that have expired
 */
export async function markRemoved(context: RecipeContext, prefix: Bytes, id: string | undefined, options: CallOptions = {}): Promise<void> {
  const key = ascii(prefix + LEFT);
  const value = id === undefined ? ALL_EXPIRED : (registryKey(prefix, id).slice(prefix.length) as Bytes);
  const { revision } = await commit(context, txnOf([], [putOp(key, value)]), options);
  await commit(context, txnOf([modifiedAt(key, revision)], [deleteOp(oneKey(key))]), options);
}
