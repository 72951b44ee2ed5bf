/**
 * Paths in the v2 tree and their keys. The node `/a/b` is the key `/a/b`. A directory has the marker key `/a/b/`.
 *
 * A key belongs to the tree if it is a normalised absolute path with at most one trailing slash, which marks a directory. `/a//b`,
 * `/a/../b`, `a` and `/` do not belong to it, nor do very long keys. Keys outside of the tree are grouped by the part of the path that is
 * invalid, so that a reader can skip a whole group with one seek.
 */
import { type Bytes, prefixEnd, successor } from "../../bytes/bytes.ts";

/**
 * Maximum length of a key in the tree, in bytes. A path in a v2 request is always shorter, because it is part of the request line. The
 * limit prevents keys written through v3, which can consist of a megabyte of slashes, from becoming hundreds of thousands of directories.
 */
export const IN_TREE_BYTES_MAX = 16 * 1024;

export const ROOT = "/" as Bytes;
const SLASH = 0x2f;
const DOT = 0x2e;
const MAY_BE_FAULTY = /\/[/.]/;

/** The marker key of a directory, which is also the prefix of all keys below it. `/` for the root. */
export function directoryKey(path: Bytes): Bytes {
  return path === ROOT ? ROOT : ((path + "/") as Bytes);
}

/** The path of the node that a key represents. */
export function pathOfKey(key: Bytes): Bytes {
  return isMarker(key) && key.length > 1 ? (key.slice(0, -1) as Bytes) : key;
}

/** Whether the key marks a directory. */
export function isMarker(key: Bytes): boolean {
  return key.charCodeAt(key.length - 1) === SLASH;
}

/** The directory that contains a node. The root for the root itself. */
export function parentPath(path: Bytes): Bytes {
  const slash = path.lastIndexOf("/");
  return slash <= 0 ? ROOT : (path.slice(0, slash) as Bytes);
}

/** All directories above a node except the root, outermost first: `/a` and `/a/b` for `/a/b/c`. */
export function ancestors(path: Bytes): Bytes[] {
  const found: Bytes[] = [];
  for (let slash = path.indexOf("/", 1); slash > 0; slash = path.indexOf("/", slash + 1)) found.push(path.slice(0, slash) as Bytes);
  return found;
}

/** Whether `path` lies below `directory`. */
export function isBelow(path: Bytes, directory: Bytes): boolean {
  if (directory === ROOT) return path !== ROOT;
  return path.length > directory.length && path.charCodeAt(directory.length) === SLASH && path.startsWith(directory);
}

/** Whether a component of `path` after `from` begins with an underscore. `from` must be `path` or a directory above it. */
export function isHiddenBelow(path: Bytes, from: Bytes): boolean {
  return from.length <= path.length && path.indexOf("/_", from === ROOT ? 0 : from.length) >= 0;
}

function isDots(key: Bytes, start: number, end: number): boolean {
  const length = end - start;
  return (length === 1 || (length === 2 && key.charCodeAt(start + 1) === DOT)) && key.charCodeAt(start) === DOT;
}

/**
 * Skips keys that do not belong to the tree.
 * @returns undefined if the key belongs to the tree; otherwise the first key after the group of invalid keys to which it belongs
 */
export function afterFaulty(key: Bytes): Bytes | undefined {
  if (key.length < 2 || key.charCodeAt(0) !== SLASH) return successor(key);
  if (key.length > IN_TREE_BYTES_MAX) return prefixEnd(key.slice(0, IN_TREE_BYTES_MAX + 1) as Bytes);
  if (!MAY_BE_FAULTY.test(key)) return undefined; // much quicker than the loop
  for (let start = 1; start < key.length;) {
    const slash = key.indexOf("/", start);
    const end = slash < 0 ? key.length : slash;
    if (end === start) return prefixEnd(key.slice(0, end + 1) as Bytes);
    if (isDots(key, start, end)) return slash < 0 ? successor(key) : prefixEnd(key.slice(0, end + 1) as Bytes);
    start = end + 1;
  }
  return undefined;
}
