/**
 * Reads v2 nodes from the keyspace (docs/internals/architecture.md, "Keyspaces").
 *
 * A directory exists if its marker key exists or if there is any key of the tree below it, so keys written through other APIs imply their
 * directories. An implied directory has the indexes of the first key below it. As in etcd, the modified index of a directory never changes,
 * whatever happens to its marker.
 *
 * If a v3 client writes both `/a` and `/a/b`, then `/a` is both a file and a directory. The v2 tree shows the directory, which hides a
 * single value instead of everything below it. Deleting the directory also deletes that value.
 *
 * Listing a directory skips the content of each subdirectory with a single seek.
 */
import { type Bytes, prefixEnd, successor } from "../../bytes/bytes.ts";
import { firstIndex } from "../../first-index.ts";
import { assert, verify } from "../../invariant.ts";
import { type KeyValue, NO_LEASE } from "../command.ts";
import type { LeaseTable } from "../state-storage-port.ts";
import type { VersionStore } from "../version-store-port.ts";
import type { QuorateError } from "../../errors.ts";
import { sortInSlices } from "../mvcc/sliced-sort.ts";
import { isLive } from "../mvcc/version.ts";
import type { V2Node } from "./v2-command.ts";
import { errV2KeyNotFound, errV2NotDirectory } from "./v2-errors.ts";
import { IN_TREE_BYTES_MAX, ROOT, afterFaulty, ancestors, directoryKey } from "./v2-path.ts";

/** The state from which nodes are read. */
export interface NodeSource {
  readonly store: VersionStore;
  readonly leases: LeaseTable;
}

/** The part of the state that listing a directory needs. It may be that of an earlier revision. */
export interface ListedSource {
  readonly store: Pick<VersionStore, "scan">;
  readonly leases: Pick<LeaseTable, "get">;
}

/** How the children of a directory are read. */
export interface Reading {
  /** Counts a key that was read. @returns whether it is the last one of a slice */
  readonly spend: (kv: KeyValue) => boolean;
  /** Creates the node of a file. */
  readonly show: (kv: KeyValue) => V2Node;
}

/** Maximum number of keys scanned per slice, including deleted ones. */
const SCAN_MAX = 5_000;

const ROOT_NODE: V2Node = { path: ROOT, value: null, createdIndex: 0, modifiedIndex: 0, expiresAt: null };
const SLASH = 0x2f;
const UNDERSCORE = 0x5f;

/** The expiry time of the node at `path`, if the lease of `kv` is its v2 TTL; null otherwise, also for leases attached by other APIs. */
export function expiryOf(source: Pick<ListedSource, "leases">, kv: KeyValue, path: Bytes): number | null {
  if (kv.lease === NO_LEASE) return null;
  const expiry = source.leases.get(kv.lease)?.v2;
  return expiry && expiry.path === path ? expiry.expiresAt : null;
}

export function fileNode(source: ListedSource, kv: KeyValue): V2Node {
  return {
    path: kv.key,
    value: kv.value,
    createdIndex: kv.createRevision,
    modifiedIndex: kv.modRevision,
    expiresAt: expiryOf(source, kv, kv.key),
  };
}

/** @param evidence the marker of the directory or, if it is implied, the first key below it */
function directoryNode(source: ListedSource, path: Bytes, evidence: KeyValue): V2Node {
  const marked = evidence.key.length === path.length + 1;
  return {
    path,
    value: null,
    createdIndex: evidence.createRevision,
    modifiedIndex: evidence.createRevision,
    expiresAt: marked ? expiryOf(source, evidence, path) : null,
  };
}

function firstOf(store: ListedSource["store"], key: Bytes, end: Bytes): KeyValue | undefined {
  for (const kv of store.scan({ key, end })) return kv;
  return undefined;
}

/** The first key in [from, end) that belongs to the tree. */
function firstInTree(store: ListedSource["store"], from: Bytes, end: Bytes): KeyValue | undefined {
  for (let at = from; ;) {
    const kv = firstOf(store, at, end);
    if (kv === undefined) return undefined;
    const next = afterFaulty(kv.key);
    if (next === undefined) return kv;
    at = next;
  }
}

/** The key that makes the node at `path` a directory: its marker, or else the first key below it. Must not be called for the root. */
export function directoryEvidence(source: ListedSource, path: Bytes): KeyValue | undefined {
  const prefix = directoryKey(path);
  return firstInTree(source.store, prefix, prefixEnd(prefix));
}

/**
 * Returns the node at a normalised path. The root always exists.
 *
 * Usually a single seek is enough, because the key of a file is followed directly by the keys below it. A second one is only needed if keys
 * such as `/a-b` lie between `/a` and `/a/`.
 */
export function findNode(source: NodeSource, path: Bytes): V2Node | undefined {
  if (path === ROOT) return ROOT_NODE;
  let own: KeyValue | undefined;
  let evidence: KeyValue | undefined;
  for (const kv of source.store.scan({ key: path, end: (path + "0") as Bytes })) {
    if (kv.key === path) {
      own = kv;
      continue;
    }
    const below = kv.key.charCodeAt(path.length) === SLASH && afterFaulty(kv.key) === undefined;
    evidence = below ? kv : directoryEvidence(source, path);
    break;
  }
  if (evidence !== undefined) return directoryNode(source, path, evidence);
  return own === undefined ? undefined : fileNode(source, own);
}

/** The error for a missing node. It names the first directory above it that is missing or a file, or otherwise the node itself. */
export function whyNotFound(source: NodeSource, path: Bytes): QuorateError {
  const index = source.store.revision;
  const [first = path] = nonDirectoriesAbove(source, path);
  return first === path || findNode(source, first) === undefined ? errV2KeyNotFound(first, index) : errV2NotDirectory(first, index);
}

/** The ancestors of a node, from the first that is missing or a file. There can be thousands, so this uses binary search. */
export function nonDirectoriesAbove(source: NodeSource, path: Bytes): Bytes[] {
  const above = ancestors(path);
  return above.slice(firstIndex(above.length, (at) => findNode(source, above[at]!)?.value === null));
}

/** Whether a directory contains anything, including hidden nodes. */
export function hasChildren(source: NodeSource, path: Bytes): boolean {
  const prefix = directoryKey(path);
  return firstInTree(source.store, successor(prefix), prefixEnd(prefix)) !== undefined;
}

/**
 * Reads the direct children of a directory. Yields after each slice; the store may be written before the next one.
 * @returns them in byte order of their names, without hidden ones, whose names begin with an underscore
 */
export function* readChildren(source: ListedSource, path: Bytes, reading: Reading): Generator<void, readonly V2Node[], void> {
  const prefix = directoryKey(path);
  const children: Children = { prefix, end: prefixEnd(prefix), files: [], directories: [] };
  let from = successor(prefix);
  for (;;) {
    const stop = scanChildren(source, from, reading, children);
    if (stop === undefined) break;
    assertAdvances(path, from, stop.next);
    if (stop.endsSlice) yield;
    from = stop.next;
  }
  const { files, directories } = children;
  if (directories.length === 0) return files;
  // "/a-b/" sorts before "/a/", so the directories may not be in the order of their names.
  const all = merged(files, yield* sortInSlices(directories, (a, b) => (a.path < b.path ? -1 : 1)));
  verify(() => {
    const wrong = all.find((node, index) => index > 0 && node.path <= all[index - 1]!.path);
    assert(wrong === undefined, () => `${wrong?.path} is listed twice, or out of order`);
  });
  return all;
}

/** The children of a directory that have been found so far. Its keys begin with `prefix`, and sort before `end`. */
interface Children {
  readonly prefix: Bytes;
  readonly end: Bytes;
  readonly files: V2Node[];
  readonly directories: V2Node[];
}

/** Where a scan has stopped before the end of its directory. */
interface ScanStop {
  /** The key at which the next scan begins. */
  readonly next: Bytes;
  readonly endsSlice: boolean;
}

/**
 * Adds children until the slice ends, or until a subdirectory is found, whose content the next scan skips.
 * @returns undefined at the end of the directory
 */
function scanChildren(source: ListedSource, from: Bytes, { spend, show }: Reading, children: Children): ScanStop | undefined {
  const { prefix, end, files, directories } = children;
  for (const kv of source.store.scan({ key: from, end }, { scanMax: SCAN_MAX })) {
    // A tombstone only reports that the scan has reached `SCAN_MAX`.
    if (!isLive(kv)) return { next: successor(kv.key), endsSlice: true };
    const endsSlice = spend(kv);
    const slash = kv.key.indexOf("/", prefix.length);
    if (slash >= 0) {
      const isShown = isListedName(kv.key.slice(prefix.length, slash));
      const directory = isShown ? subdirectoryNode(source, kv.key.slice(0, slash) as Bytes, kv) : undefined;
      if (directory !== undefined) directories.push(directory);
      return { next: prefixEnd(kv.key.slice(0, slash + 1) as Bytes), endsSlice };
    }
    if (isListedName(kv.key.slice(prefix.length)) && kv.key.length <= IN_TREE_BYTES_MAX) files.push(show(kv));
    if (endsSlice) return { next: successor(kv.key), endsSlice };
  }
  return undefined;
}

function isListedName(name: string): boolean {
  const isHidden = name.charCodeAt(0) === UNDERSCORE;
  return !isHidden && name !== "" && name !== "." && name !== "..";
}

/** @param first the first key below the path @returns undefined if no key below it belongs to the tree */
function subdirectoryNode(source: ListedSource, path: Bytes, first: KeyValue): V2Node | undefined {
  const isMarker = first.key.length === path.length + 1;
  const evidence = isMarker ? first : directoryEvidence(source, path);
  return evidence === undefined ? undefined : directoryNode(source, path, evidence);
}

function assertAdvances(path: Bytes, from: Bytes, next: Bytes): void {
  assert(next > from, () => `the listing of ${path} goes back from ${from} to ${next}`);
}

/** Merges two sorted lists. If both contain the same path, only the directory is included. */
function merged(files: readonly V2Node[], directories: readonly V2Node[]): V2Node[] {
  const all: V2Node[] = [];
  let at = 0;
  for (const directory of directories) {
    for (let file = files[at]; file !== undefined && file.path < directory.path; file = files[++at]) all.push(file);
    if (files[at]?.path === directory.path) at++;
    all.push(directory);
  }
  for (; at < files.length; at++) all.push(files[at]!);
  return all;
}
