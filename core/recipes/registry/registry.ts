/**
 * Registries: lists of live entries, such as the instances of a service or the members of a group. Each entry has its own key under a
 * common prefix, on a lease that its owner renews, so that it expires if the owner dies. The value contains the hash of the owner's secret,
 * which prevents other clients from changing it.
 *
 * A restarted owner should get its entry back at once. Either it has the same secret as before, or it gave none: such an entry is replaced
 * by the next client that registers the ID without a secret. If the former owner is still alive, because two clients have the same ID by
 * mistake, it detects the takeover and stops. See register-entry.ts.
 *
 *     <prefix><id>     a JSON object, with `owner`: the hash of the secret, and `replaceable`: true if the owner gave none
 *     <prefix>.left    the last entry that left gracefully; written together with the deletion, to distinguish leaving from failing.
 *                      Only watchers of that event need it, so it ends with its lease. It also tells of the removal of expired entries
 */
import { type Bytes, EMPTY, ascii } from "../../bytes/bytes.ts";
import { hexOf, sha256 } from "../../bytes/digest.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import { stringify } from "../../json/dense-values.ts";
import { errConflict, errSessionLost, isReason } from "../../errors.ts";
import { readJson } from "../../values/json.ts";
import type { KeyValue, LeaseId } from "../../store/command.ts";
import type { WatchEvent } from "../../store/watch/watcher.ts";
import type { AsOf, CallOptions, Host, ReadOptions, RecipeContext } from "../client-port.ts";
import { type FollowOptions, type KeysAsOf, follow, readUnder } from "../follow.ts";
import { nameOfSegment, segmentOf } from "../names.ts";
import { commit, readKeys, withRetries } from "../retry.ts";
import { deleteOp, extrasOp, isAt, modifiedAt, oneKey, putOp, readOf, recordOps, txnOf } from "../requests.ts";
import { type Steps, inSlices } from "../../flow/steps.ts";
import { objectIn } from "../stored.ts";
import { mayRevoke } from "../session/revocation.ts";
import type { EntryFlag } from "./entry-flag.ts";

export type Value = Readonly<Record<string, unknown>>;

/** An entry of a registry. */
export interface Entry {
  readonly id: string;
  readonly value: Value;
  readonly lease: LeaseId;
  /** Revision at which it was created. It changes if the entry disappears and comes back. */
  readonly incarnation: number;
  /** Revision of the last change. */
  readonly revision: number;
}

/** `leave`: it left gracefully. `fail`: its lease expired, or another client deleted its key. */
export type RegistryChangeType = "join" | "update" | "leave" | "fail";

export interface RegistryChange {
  readonly type: RegistryChangeType;
  /** For an entry that is gone: its last state. */
  readonly entry: Entry;
  /** The entry with this ID before the change, if there was one. */
  readonly before: Entry | undefined;
}

/** The entry after a change; undefined if it is gone. */
export function entryAfter({ type, entry }: RegistryChange): Entry | undefined {
  return type === "leave" || type === "fail" ? undefined : entry;
}

/** A whole registry as of one revision. */
export interface RegistryState {
  readonly entries: ReadonlyMap<string, Entry>;
  readonly revision: number;
  /**
   * Changes of this revision; null: the registry was reloaded, because earlier revisions are unknown or compacted. Empty: the caller
   * already knew this state.
   */
  readonly changes: readonly RegistryChange[] | null;
}

/** The entry to write, and how to write it. */
export interface RegistryTarget {
  readonly prefix: Bytes;
  readonly id: string;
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

/** Name of the key that records the last graceful leave. */
export const LEFT = ".left";
/** As the value of that key: all entries that had expired were removed. */
export const ALL_EXPIRED: Bytes = EMPTY;

/** A key of a registry. */
export interface EntryKey extends KeyValue {
  /** Its value, if the store has parsed it already. A member does so in steps for long ones. */
  readonly data?: Value | undefined;
  /** Its entry, if the store has one that its readers share. */
  readonly entry?: Entry | undefined;
}

export function isEntrySegment(segment: string): boolean {
  return segment !== LEFT && segment !== "" && !segment.includes("/");
}

/** Reports, once, a value that readers continue without. @param expected such as `a JSON object` */
export function warnBadEntry(host: Host, prefix: Bytes, id: string, expected: string): void {
  const message = `ignoring the entry ${JSON.stringify(id)} under ${prefix}: it is not ${expected}`;
  host.warn?.(message, message);
}

/** Reports the keys whose values have not become entries. */
function warnUnparsed(host: Host, prefix: Bytes, kvs: readonly KeyValue[], entries: RegistryState["entries"]): void {
  if (host.warn === undefined) return;
  for (const { key } of kvs) {
    const segment = key.slice(prefix.length);
    const id = nameOfSegment(segment);
    if (isEntrySegment(segment) && !entries.has(id)) warnBadEntry(host, prefix, id, "a JSON object");
  }
}

/** undefined if the key or its value is not an entry. */
export function entryIn(
  prefix: Bytes,
  { key, value, lease, createRevision, modRevision, entry, data = objectIn(value, readJson) }: EntryKey,
): Entry | undefined {
  const segment = key.slice(prefix.length) as Bytes;
  if (!isEntrySegment(segment)) return undefined;
  return entry ?? (data && { id: nameOfSegment(segment), value: data, lease, incarnation: createRevision, revision: modRevision });
}

/** @throws QuorateError `badField` */
export function registryKey(prefix: Bytes, id: string): Bytes {
  // An ID must not collide with the other keys under the prefix.
  return ascii(prefix + segmentOf(id, "id").replace(/^\./, "%2E"));
}

/** Returns the `owner` field for a secret: its hash. */
export function ownerOf(secret: string): Promise<string> {
  return sha256(secret);
}

/** Prefix of a secret that was generated because the owner gave none. */
const REPLACEABLE = "replaceable-";

export function isReplaceableSecret(secret: string): boolean {
  return secret.startsWith(REPLACEABLE);
}

/** Generates a secret of 128 random bits for an owner that gave none. An entry written with it stays replaceable. */
export function randomSecret({ host }: RecipeContext): string {
  return REPLACEABLE + hexOf(host.randomBytes(16));
}

/**
 * Like `randomSecret`, but deterministic, so that repeating a declaration is a renewal. It need not be hard to guess: any client that may
 * register can replace such an entry.
 */
export async function derivedSecret({ prefix, id }: Pick<RegistryTarget, "prefix" | "id">, declaration: string): Promise<string> {
  return REPLACEABLE + (await sha256(`${registryKey(prefix, id)} ${declaration}`)).slice(0, 32);
}

/** An entry's value without the fields that the registry adds. */
export function userFields({ owner: _, replaceable: __, ...data }: Value): Value {
  return data;
}

/** Removes an entry if it is still on this lease, records a graceful leave, and revokes the lease. Safe to repeat. */
export async function deregister(
  context: RecipeContext,
  { prefix, id }: Pick<RegistryTarget, "prefix" | "id">,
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

/** Reads the key of an entry. */
export async function readEntryKey(
  context: RecipeContext,
  { prefix, id }: Pick<RegistryTarget, "prefix" | "id">,
  options: ReadOptions = {},
): Promise<SeenKey> {
  const { kvs, revision } = await readKeys(context, readOf(oneKey(registryKey(prefix, id))), options);
  return { kv: kvs[0], revision };
}

/**
 * Reads the entry of an ID, if it belongs to this owner.
 * @param owner as `ownerOf` returns it @throws QuorateError `sessionLost` if it does not exist; `conflict`
 */
export async function ownEntry(
  context: RecipeContext,
  { prefix, id }: Pick<RegistryTarget, "prefix" | "id">,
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

/** Reads a registry. */
export async function readRegistry(context: RecipeContext, prefix: Bytes, options: ReadOptions = {}): Promise<RegistryState> {
  const read = await readUnder(context, prefix, options);
  const registry = await inSlices(context.host, read.kvs.length, registryIn(prefix, read));
  warnUnparsed(context.host, prefix, read.kvs, registry.entries);
  return registry;
}

/** Builds a registry from its keys. */
export function* registryIn(prefix: Bytes, { kvs, revision }: KeysAsOf): Steps<RegistryState & { readonly entries: Map<string, Entry> }> {
  const entries = new Map<string, Entry>();
  for (const kv of kvs) {
    const entry = entryIn(prefix, kv);
    if (entry !== undefined) entries.set(entry.id, entry);
    yield;
  }
  return { entries, revision, changes: null };
}

/**
 * Yields a registry, now and after each revision that changes it, in order. Transient errors are retried: an unreachable store never looks
 * like an empty registry. Ends without an error when the signal fires.
 *
 * The map of entries is updated in place, so use each state before asking for the next.
 * @param first the current keys, if the caller has just read them
 */
export async function* watchRegistry(
  context: RecipeContext,
  prefix: Bytes,
  options: FollowOptions = {},
  first?: KeysAsOf,
): AsyncGenerator<RegistryState, void, void> {
  let entries = new Map<string, Entry>();
  for await (const { revision, kvs, isKnown, events } of follow(context, prefix, options, first)) {
    if (kvs !== null) {
      ({ entries } = await inSlices(context.host, kvs.length, registryIn(prefix, { kvs, revision })));
      warnUnparsed(context.host, prefix, kvs, entries);
      yield { entries, revision, changes: isKnown ? [] : null };
      continue;
    }
    const changes = await inSlices(context.host, events.length, applyEvents(prefix, entries, events));
    const written = events.filter(({ type }) => type === "put").map(({ kv }) => kv);
    warnUnparsed(context.host, prefix, written, entries);
    if (changes.length > 0) yield { entries, revision, changes };
  }
}

/** The key, without the prefix, of the entry that has left gracefully. @param events of one revision */
export function leaverIn(prefix: Bytes, events: readonly WatchEvent[]): Bytes | undefined {
  return events.find(({ type, kv }) => type === "put" && kv.key === prefix + LEFT)?.kv.value;
}

function* applyEvents(prefix: Bytes, entries: Map<string, Entry>, events: readonly WatchEvent[]): Steps<readonly RegistryChange[]> {
  const left = leaverIn(prefix, events);
  const changes: RegistryChange[] = [];
  for (const { type, kv } of events) {
    yield;
    const id = kv.key.slice(prefix.length);
    const before = id === LEFT ? undefined : entries.get(nameOfSegment(id as Bytes));
    const entry = type === "put" ? entryIn(prefix, kv) : undefined;
    if (entry !== undefined) {
      entries.set(entry.id, entry);
      changes.push({ type: before?.incarnation === entry.incarnation ? "update" : "join", entry, before });
    } else if (before !== undefined) {
      entries.delete(before.id);
      changes.push({ type: left === id ? "leave" : "fail", entry: before, before });
    }
  }
  return changes;
}
