/**
 * Executes writes of the v2 keys API on the shared keyspace.
 *
 * Each function first checks everything, and throws without having written anything, and then writes a single revision. The v2 index is the
 * store's revision.
 * - A `set` of an existing file deletes and recreates its key, because it renews createdIndex. `update` and `compareAndSwap` write a new
 *   version. Updating a directory rewrites its marker and does not change its indexes.
 * - Markers of missing parent directories are written in the same revision. Directories implied by v3 keys already exist.
 * - A TTL is a lease that belongs to a single node and is removed together with it, in the same revision and without an event. When it
 *   expires, the leader revokes it, and `expireV2` removes the node, including everything below a directory.
 *
 * The order of the checks is part of the API, because it determines the error. Sources: etcd's v2 API documentation, and the responses of
 * etcd 3.4.23 to the same requests.
 */
import { type Bytes, EMPTY, prefixEnd } from "../../bytes/bytes.ts";
import { assert, verify } from "../../invariant.ts";
import { type KeyValue, type LeaseId, NO_LEASE } from "../command.ts";
import { dropUnusedTtl } from "../lease/leased-keys.ts";
import { type V2Action, type V2Command, type V2Node, type V2Note, type V2Result, isRemoval } from "./v2-command.ts";
import type { V2Context } from "./v2-context.ts";
import {
  errV2CompareFailed,
  errV2DirectoryNotEmpty,
  errV2NodeExists,
  errV2NotDirectory,
  errV2NotFile,
  errV2RootReadOnly,
} from "./v2-errors.ts";
import { findNode, hasChildren, nonDirectoriesAbove, whyNotFound } from "./v2-nodes.ts";
import { ROOT, afterFaulty, directoryKey, parentPath } from "./v2-path.ts";
import type { Lease } from "../state-storage-port.ts";

/** Length of the name of a key created by `post`. */
const IN_ORDER_DIGITS = 20;

/**
 * Executes a write as a single revision.
 * @param time timestamp of the command in milliseconds since 1970, from which TTLs count
 * @throws QuorateError an error of v2-errors.ts, or leaseTtlTooLarge; nothing was written then
 */
export function applyV2(command: V2Command, time: number, context: V2Context): V2Result {
  const conditional = (command.prevIndex ?? 0) > 0 || (command.prevValue ?? EMPTY) !== EMPTY;
  if (command.method === "delete") return conditional ? compareAndDelete(command, context) : remove(command, context);
  if (command.method === "post") return createInOrder(command, time, context);
  if (command.prevExist === false) return create(command.path, command, time, context);
  if (conditional) return compareAndSwap(command, time, context);
  return command.prevExist === null ? set(command, time, context) : update(command, time, context);
}

/**
 * Removes the node of an expired v2 TTL, including everything below a directory, as a single revision with an `expire` event. Writes
 * nothing if the node no longer has this lease. The caller must remove the lease itself.
 */
export function expireV2(lease: Lease, _time: number, context: V2Context): void {
  if (lease.v2 === null) return;
  const { path } = lease.v2;
  const { store } = context;
  const marker = store.get(directoryKey(path));
  if (marker !== undefined && marker.lease === lease.id) {
    const prev = findNode(context, path);
    if (prev !== undefined) removeNode(prev, "expire", context, lease.id);
    return;
  }
  const own = store.get(path);
  if (own === undefined || own.lease !== lease.id) return;
  const { key, value, createRevision, modRevision } = own;
  const prev: V2Node = { path: key, value, createdIndex: createRevision, modifiedIndex: modRevision, expiresAt: lease.v2.expiresAt };
  removeNode(prev, "expire", context, lease.id);
}

// ---- operations

function set(command: V2Command, time: number, context: V2Context): V2Result {
  const { path } = command;
  const old = findNode(context, path);
  if (old === undefined && command.refresh) throw whyNotFound(context, path);
  refuseRoot(path, context);
  if (old !== undefined && old.value === null) throw errV2NotFile(path, context.store.revision);
  const missing = old === undefined ? missingParents(path, context) : [];
  const value = command.refresh && old !== undefined ? old.value! : command.value;
  const node = makeNode({ path, value, dir: command.dir, ttlSeconds: command.ttlSeconds, old: old ?? null, missing, time }, context);
  return commit("set", node, old ?? null, command.refresh, context);
}

function create(path: Bytes, command: V2Command, time: number, context: V2Context): V2Result {
  refuseRoot(path, context);
  const missing = missingParents(path, context);
  if (missing.length === 0 && findNode(context, path) !== undefined) throw errV2NodeExists(path, context.store.revision);
  const { dir, ttlSeconds } = command;
  const node = makeNode({ path, value: command.value, dir, ttlSeconds, old: null, missing, time }, context);
  return commit("create", node, null, false, context);
}

function createInOrder(command: V2Command, time: number, context: V2Context): V2Result {
  const name = String(context.store.openRevision).padStart(IN_ORDER_DIGITS, "0");
  return create((directoryKey(command.path) + name) as Bytes, command, time, context);
}

function update(command: V2Command, time: number, context: V2Context): V2Result {
  const { path } = command;
  refuseRoot(path, context);
  const old = findNode(context, path);
  if (old === undefined) throw whyNotFound(context, path);
  if (old.value === null && command.value !== EMPTY) throw errV2NotFile(path, context.store.revision);
  return rewrite("update", old, command, time, context);
}

function compareAndSwap(command: V2Command, time: number, context: V2Context): V2Result {
  const { path } = command;
  refuseRoot(path, context);
  const old = findNode(context, path);
  if (old === undefined) throw whyNotFound(context, path);
  compare(old, command, context);
  return rewrite("compareAndSwap", old, command, time, context);
}

function remove(command: V2Command, context: V2Context): V2Result {
  const { path } = command;
  refuseRoot(path, context);
  const old = findNode(context, path);
  if (old === undefined) throw whyNotFound(context, path);
  if (old.value === null) {
    if (!command.dir && !command.recursive) throw errV2NotFile(path, context.store.revision);
    if (!command.recursive && hasChildren(context, path)) throw errV2DirectoryNotEmpty(path, context.store.revision);
  }
  return removeNode(old, "delete", context, null);
}

function compareAndDelete(command: V2Command, context: V2Context): V2Result {
  const { path } = command;
  const old = findNode(context, path);
  if (old === undefined) throw whyNotFound(context, path);
  compare(old, command, context);
  return removeNode(old, "compareAndDelete", context, null);
}

// ---- checks

function refuseRoot(path: Bytes, context: V2Context): void {
  if (path === ROOT) throw errV2RootReadOnly(ROOT, context.store.revision);
}

/** The missing directories above `path`, outermost first. @throws QuorateError v2NotDirectory if one of them is a file */
function missingParents(path: Bytes, context: V2Context): Bytes[] {
  const parent = parentPath(path);
  // If the direct parent has a marker, all directories above it also exist.
  if (parent === ROOT || context.store.get(directoryKey(parent)) !== undefined) return [];
  const missing = nonDirectoriesAbove(context, path);
  const [first] = missing;
  if (first !== undefined && findNode(context, first) !== undefined) throw errV2NotDirectory(first, context.store.revision);
  return missing;
}

function compare(node: V2Node, command: V2Command, context: V2Context): void {
  const index = context.store.revision;
  if (node.value === null) throw errV2NotFile(node.path === ROOT ? EMPTY : node.path, index);
  const wantedIndex = command.prevIndex ?? 0;
  const wantedValue = command.prevValue ?? EMPTY;
  const failed: string[] = [];
  if (wantedValue !== EMPTY && wantedValue !== node.value) failed.push(`[${wantedValue} != ${node.value}]`);
  if (wantedIndex > 0 && wantedIndex !== node.modifiedIndex) failed.push(`[${wantedIndex} != ${node.modifiedIndex}]`);
  if (failed.length > 0) throw errV2CompareFailed(failed.join(" ") as Bytes, index);
}

// ---- writes

interface NewNode {
  readonly path: Bytes;
  readonly value: Bytes;
  readonly dir: boolean;
  readonly ttlSeconds: number | null;
  /** The file to replace. */
  readonly old: V2Node | null;
  readonly missing: readonly Bytes[];
  readonly time: number;
}

/** Creates a node, or replaces a file with a new node. */
function makeNode(wanted: NewNode, context: V2Context): V2Node {
  const { path, dir, time } = wanted;
  const index = context.store.openRevision;
  const expiresAt = wanted.ttlSeconds === null ? null : time + wanted.ttlSeconds * 1000;
  const lease = grant(path, wanted.ttlSeconds, expiresAt, context);
  for (const parent of wanted.missing) context.put(directoryKey(parent), EMPTY, NO_LEASE);
  if (wanted.old !== null) deleteKey(path, context);
  context.put(dir ? directoryKey(path) : path, dir ? EMPTY : wanted.value, lease);
  return { path, value: dir ? null : wanted.value, createdIndex: index, modifiedIndex: index, expiresAt };
}

/** Writes a new version of an existing node. */
function rewrite(action: V2Action, old: V2Node, command: V2Command, time: number, context: V2Context): V2Result {
  const { path } = old;
  const { ttlSeconds } = command;
  const expiresAt = ttlSeconds === null ? null : time + ttlSeconds * 1000;
  const value = old.value === null ? null : command.refresh ? old.value : command.value;
  const key = value === null ? directoryKey(path) : path;
  const before = context.store.get(key);
  const index = context.store.openRevision;
  context.put(key, value ?? EMPTY, grant(path, ttlSeconds, expiresAt, context));
  if (before !== undefined) dropLease(before, context);
  const node: V2Node = { path, value, createdIndex: old.createdIndex, modifiedIndex: index, expiresAt };
  return commit(action, node, old, command.refresh, context);
}

/**
 * Deletes a node, everything below it if it is a directory, and their TTLs.
 * @param prev the node
 * @param except a lease that the caller removes itself
 */
function removeNode(prev: V2Node, action: V2Action, context: V2Context, except: LeaseId | null): V2Result {
  const { path, createdIndex } = prev;
  const index = context.store.openRevision;
  const own = context.delete(path);
  if (prev.value === null) deleteBelow(path, context, except);
  if (own !== undefined && own.lease !== except) dropLease(own, context);
  return commit(action, { path, value: null, createdIndex, modifiedIndex: index, expiresAt: null }, prev, false, context);
}

/** Deletes the marker of a directory and all nodes below it. */
function deleteBelow(path: Bytes, context: V2Context, except: LeaseId | null): void {
  const prefix = directoryKey(path);
  context.deleteNodes({ key: prefix, end: prefixEnd(prefix) }, (key) => afterFaulty(key) === undefined, except);
}

function deleteKey(key: Bytes, context: V2Context): void {
  const old = context.delete(key);
  if (old !== undefined) dropLease(old, context);
}

function grant(path: Bytes, ttlSeconds: number | null, expiresAt: number | null, context: V2Context): LeaseId {
  if (ttlSeconds === null || expiresAt === null) return NO_LEASE;
  const { store, leases } = context;
  return leases.grant(leases.unusedId(store.openRevision), ttlSeconds, { path, expiresAt }).id;
}

/** Removes the TTL of a version that was replaced or deleted. */
function dropLease(kv: Pick<KeyValue, "lease">, context: V2Context): void {
  if (kv.lease !== NO_LEASE) dropUnusedTtl(context.leases, kv.lease);
}

function commit(action: V2Action, node: V2Node, prev: V2Node | null, silent: boolean, context: V2Context): V2Result {
  const note: V2Note = { action, path: node.path, silent, node, prev };
  const index = context.commit(note);
  assert(index === node.modifiedIndex, () => `${node.path} was changed at index ${node.modifiedIndex}, but the store is at ${index}`);
  verify(() => checkWritten(node, isRemoval(action) ? prev : null, context));
  return { op: "v2", action, node, prev };
}

/**
 * Checks that a read agrees with the write's response. Keys that other APIs have written below a node make it a directory, which hides its
 * value and outlives it.
 */
function checkWritten({ path, value, createdIndex, modifiedIndex, expiresAt }: V2Node, removed: V2Node | null, context: V2Context): void {
  const found = findNode(context, path);
  if (removed !== null) {
    const isGone = found === undefined || (removed.value !== null && found.value === null);
    return assert(isGone, () => `${path} was removed, but still exists`);
  }
  if (value === null) return;
  assert(found?.value === value && found.expiresAt === expiresAt, () => `${path} was written, but a read finds another value or TTL`);
  const isSame = found.createdIndex === createdIndex && found.modifiedIndex === modifiedIndex;
  assert(isSame, () => `${path} was written at ${createdIndex} and ${modifiedIndex}, but a read finds other indexes`);
}
