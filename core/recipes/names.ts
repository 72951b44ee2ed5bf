/**
 * Where recipes keep their keys: under `/quorate/<kind>/<name>/`. A name is one path segment, whatever it contains, so that the keys of a
 * lock `a` can never include those of a lock `a/b`. Names look the same in v1, v2 and v3.
 */
import { type Bytes, ascii } from "../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../bytes/utf8.ts";
import { errBadField } from "../errors.ts";

const NAME_BYTES_MAX = 256;
/** Revisions in keys are padded to this length, so that keys sort like numbers. */
const REVISION_DIGITS = 20;

/**
 * Encodes a name as one segment of a key: percent-encoded as by `encodeURIComponent`, and so are `.` and `..`, which have a meaning in
 * paths.
 * @param field name for errors
 * @throws QuorateError `badField` unless it has 1 to 256 bytes of UTF-8
 */
export function segmentOf(name: string, field = "name"): Bytes {
  if (typeof name !== "string") throw errBadField(field, `${field} must be text; it is ${String(name)}`);
  const bytes = utf8Encode(name);
  if (bytes.length < 1 || bytes.length > NAME_BYTES_MAX) {
    throw errBadField(field, `${field} must have 1 to ${NAME_BYTES_MAX} bytes; it has ${bytes.length}`);
  }
  if (name === "." || name === "..") return ascii(name.replaceAll(".", "%2E"));
  // Half a surrogate pair is not text; in UTF-8 it becomes U+FFFD.
  return ascii(encodeURIComponent(utf8Decode(bytes)));
}

/** Whether `segmentOf` accepts a name. The name in a hand-written key may be empty or too long. */
export function isName(name: string): boolean {
  return name !== "" && utf8Encode(name).length <= NAME_BYTES_MAX;
}

/** Reverses `segmentOf`. A hand-written segment that cannot be decoded is returned as it is, so that it does not break a listing. */
export function nameOfSegment(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

/** Whether users edit this key directly: it is configuration, or belongs to no recipe. */
export const isPlain = (key: Bytes): boolean => !key.startsWith("/quorate/") || key.startsWith("/quorate/config/");

/** Returns `/quorate/<kind>/`, the prefix of all keys of a kind. */
export function kindPrefix(kind: string): Bytes {
  return ascii(`/quorate/${kind}/`);
}

/** Returns `/quorate/<kind>/<name>/`, the prefix of all keys of a name. @throws QuorateError `badField` */
export function prefixOf(kind: string, name: string): Bytes {
  return ascii(`${kindPrefix(kind)}${segmentOf(name)}/`);
}

/** Returns the name in a key under `/quorate/<kind>/`; undefined for other keys. */
export function nameOfKey(kind: string, key: Bytes): string | undefined {
  const start = kindPrefix(kind);
  if (!key.startsWith(start)) return undefined;
  const end = key.indexOf("/", start.length);
  return nameOfSegment(key.slice(start.length, end < 0 ? undefined : end) as Bytes);
}

/** Formats a revision with 20 decimal digits, as `append` does in keys. */
export function rev20(revision: number): Bytes {
  return ascii(revision.toString().padStart(REVISION_DIGITS, "0"));
}

/** Returns the revision in a key made by `append`: the 20 digits from `at` on. */
export function revisionAt(key: Bytes, at: number): number {
  return Number(key.slice(at, at + REVISION_DIGITS));
}
