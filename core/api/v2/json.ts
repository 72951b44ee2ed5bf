/**
 * Encodes nodes and events as etcd's v2 JSON, byte for byte: the order of fields, which empty ones are left out, and the escapes of Go's
 * encoder (`<`, `>`, `&`, U+2028 and U+2029 are escaped, and invalid UTF-8 becomes U+FFFD). Input and output are byte strings, and are
 * never converted to UTF-16.
 */
import { type Bytes, EMPTY, ascii, bytesFrom, toUint8Array, viewOf, writeBytes } from "../../bytes/bytes.ts";
import { type V2Action, type V2Node, isRemoval } from "../../store/v2-tree/v2-command.ts";
import type { V2Listing } from "../../store/v2-tree/v2-listing.ts";
import { ROOT } from "../../store/v2-tree/v2-path.ts";
import { formatTime } from "./go-values.ts";

// oxlint-disable-next-line no-control-regex -- control characters are what this searches for
const NEEDS_CARE = /["\\<>&\x00-\x1f\x80-\xff]/;

/** Encodes a JSON string literal, including its quotes. */
export function jsonString(text: Bytes): string {
  if (!NEEDS_CARE.test(text)) return `"${text}"`;
  return ESCAPED_AS_IN_GO.test(text) ? `"${escaped(text)}"` : JSON.stringify(text);
}

/** Characters that the much faster `JSON.stringify` would encode differently. */
// oxlint-disable-next-line no-control-regex -- as above
const ESCAPED_AS_IN_GO = /[<>&\x08\f\x80-\xff]/;
/** Size of the buffer for escapes and the text between them. One string per escape would take 100 ms for a million escapes. */
const SCRATCH_BYTES = 16 * 1024;
/** An escape is copied as two words, whatever its length. */
const SLOT_BYTES = 8;
/** Indexed by ASCII code, followed by three extra entries. Empty for characters that need no escape. */
const ESCAPES = [...Array.from({ length: 0x80 }, (_, code) => asciiEscape(code) ?? ""), "\\ufffd", "\\u2028", "\\u2029"];
const [NONE, INVALID, LINE_SEPARATOR] = [0x20, 0x80, 0x81];
const LENGTHS = Uint8Array.from(ESCAPES, ({ length }) => length);
const SLOTS = new DataView(toUint8Array(ascii(ESCAPES.map((escape) => escape.padEnd(SLOT_BYTES)).join(""))).buffer);
const SCRATCH = new DataView(new ArrayBuffer(SCRATCH_BYTES));
/** Created lazily, after the host has selected its fastest view type. */
let scratchBytes: Uint8Array | undefined;

function escaped(text: Bytes): string {
  const memory = (scratchBytes ??= viewOf(SCRATCH.buffer));
  let out = "";
  let end = 0;
  let from = 0; // [from, at) is copied unchanged
  for (let at = 0, width = 1; at < text.length; at += width) {
    const code = text.charCodeAt(at);
    width = code < 0x80 ? 1 : utf8Width(text, at, code);
    const escape = code < 0x80 ? code : width === 0 ? INVALID : code === 0xe2 ? separatorAt(text, at) : NONE;
    if (LENGTHS[escape] === 0) continue;
    if (end + at - from + SLOT_BYTES > SCRATCH_BYTES) {
      out += bytesFrom(memory, 0, end) + text.slice(from, at);
      end = 0;
    } else if (at > from) {
      writeBytes(text.slice(from, at) as Bytes, memory, end);
      end += at - from;
    }
    SCRATCH.setInt32(end, SLOTS.getInt32(escape * SLOT_BYTES));
    SCRATCH.setInt32(end + 4, SLOTS.getInt32(escape * SLOT_BYTES + 4));
    end += LENGTHS[escape]!;
    width ||= 1;
    from = at + width;
  }
  return out + bytesFrom(memory, 0, end) + text.slice(from);
}

/** The escape of a valid character that begins with 0xe2, if it is U+2028 or U+2029. */
function separatorAt(text: Bytes, at: number): number {
  const last = text.charCodeAt(at + 2);
  return text.charCodeAt(at + 1) === 0x80 && (last | 1) === 0xa9 ? LINE_SEPARATOR + (last & 1) : NONE;
}

function asciiEscape(code: number): string | undefined {
  if (code === 0x22) return '\\"';
  if (code === 0x5c) return "\\\\";
  if (code === 0x0a) return "\\n";
  if (code === 0x0d) return "\\r";
  if (code === 0x09) return "\\t";
  if (code < 0x20 || code === 0x3c || code === 0x3e || code === 0x26) return "\\u00" + code.toString(16).padStart(2, "0");
  return undefined;
}

/** Length of the UTF-8 sequence at `at`; 0 if it is invalid (RFC 3629: shortest form, no surrogates, at most U+10FFFF). */
function utf8Width(text: Bytes, at: number, first: number): number {
  const width = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
  if (first < 0xc2 || first > 0xf4) return 0;
  for (let next = 1; next < width; next++) if ((text.charCodeAt(at + next) & 0xc0) !== 0x80) return 0;
  const second = text.charCodeAt(at + 1);
  if (first === 0xe0 && second < 0xa0) return 0;
  if (first === 0xed && second > 0x9f) return 0;
  if (first === 0xf0 && second < 0x90) return 0;
  if (first === 0xf4 && second > 0x8f) return 0;
  return width;
}

/** Remaining whole seconds, rounded up; negative values are rounded toward zero, like Go's division. */
function secondsLeft(expiresAt: number, now: number): number {
  return Math.ceil((expiresAt - now) / 1000);
}

function opening(node: V2Node, directory: boolean, now: number): string {
  // The root has neither a key nor indexes.
  let out = node.path === ROOT ? "{" : `{"key":${jsonString(node.path)},`;
  if (directory) out += '"dir":true,';
  else if (node.value !== null) out += `"value":${jsonString(node.value)},`;
  if (node.expiresAt !== null) {
    out += `"expiration":"${formatTime(node.expiresAt)}",`;
    const left = secondsLeft(node.expiresAt, now);
    if (left !== 0) out += `"ttl":${left},`;
  }
  return out;
}

/** Completes a node. Each field in `before` ends with a comma. */
function closing(node: V2Node, before: string): string {
  const { modifiedIndex, createdIndex } = node;
  if (createdIndex !== 0)
    return before + (modifiedIndex === 0 ? "" : `"modifiedIndex":${modifiedIndex},`) + `"createdIndex":${createdIndex}}`;
  return modifiedIndex === 0 ? before.slice(0, -1) + "}" : before + `"modifiedIndex":${modifiedIndex}}`;
}

/**
 * Encodes a node without its children.
 * @param directory whether it is a directory; must be passed for removals, whose nodes have no value
 */
export function encodeNode(node: V2Node, now: number, directory = node.value === null): string {
  return closing(node, opening(node, directory, now));
}

/**
 * Encodes an event as one line.
 * @param now time from which TTLs are counted, in milliseconds since 1970
 * @param values which values the reader may see: previous and new, only the new one, or none
 */
export function encodeEvent(
  event: { action: V2Action; node: V2Node; prev: V2Node | null },
  now: number,
  values: "all" | "new" | "none" = "all",
): Bytes {
  const { action, prev } = event;
  const node = values === "none" ? { ...event.node, value: null } : event.node;
  const directory = (prev !== null && isRemoval(action) ? prev : event.node).value === null;
  if (prev === null || values !== "all") return `{"action":"${action}","node":${encodeNode(node, now, directory)}}\n` as Bytes;
  // An expired TTL has no seconds left, even if clocks are rounded differently.
  const prevNow = action === "expire" && prev.expiresAt !== null ? Math.max(now, prev.expiresAt) : now;
  return `{"action":"${action}","node":${encodeNode(node, now, directory)},"prevNode":${encodeNode(prev, prevNow)}}\n` as Bytes;
}

/** A node that exists has some time left, even if its TTL ends later than planned because a clock jumped. */
function existing(node: V2Node, now: number): V2Node {
  return node.expiresAt === null || node.expiresAt > now ? node : { ...node, expiresAt: now + 1 };
}

/** Chunk size for long listings. Encoding one chunk takes about a millisecond. */
const CHUNK_BYTES = 128 * 1024;

interface Level {
  readonly directory: V2Node;
  readonly children: readonly V2Node[];
  next: number;
}

/**
 * Encodes the reply to a read. A long reply has several chunks.
 *
 * Uses an explicit stack, because paths can be thousands of levels deep.
 */
export function* encodeGet(top: V2Node, listing: V2Listing, now: number): Generator<Bytes, void, void> {
  const stack: Level[] = [];
  let out = '{"action":"get","node":';
  const add = (node: V2Node): void => {
    const children = listing.children(node);
    if (children === undefined) {
      out += encodeNode(existing(listing.withValue(node), now), now);
      return;
    }
    out += opening(existing(node, now), true, now);
    if (children.length > 0) out += '"nodes":[';
    stack.push({ directory: node, children, next: 0 });
  };
  add(top);
  for (let level = stack.at(-1); level !== undefined; level = stack.at(-1)) {
    const child = level.children[level.next++];
    if (child === undefined) {
      stack.pop();
      if (level.children.length > 0) out += "],";
      out = closing(level.directory, out); // may remove the last comma, so a chunk never ends before this
      continue;
    }
    if (out.length >= CHUNK_BYTES) {
      yield out as Bytes;
      out = "";
    }
    if (level.next > 1) out += ",";
    add(child);
  }
  yield `${out}}\n` as Bytes;
}

/** Encodes an error as one line: `{"errorCode":…}`. */
export function encodeError(code: number, message: string, cause: Bytes, index: number): Bytes {
  const causeText = cause === EMPTY ? "" : `,"cause":${jsonString(cause)}`;
  return `{"errorCode":${code},"message":${jsonString(message as Bytes)}${causeText},"index":${index}}\n` as Bytes;
}
