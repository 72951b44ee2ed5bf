/**
 * DNS names of services and instances. DNS does not distinguish upper and lower case, and name servers look up names in lower case, so
 * `Web-1` is found as `web-1`. If several spellings are registered, the one in lower case gets the name, or else the first in byte order.
 */
import { toUint8Array } from "../bytes/bytes.ts";
import { crc32 } from "../bytes/crc32.ts";
import { utf8Encode } from "../bytes/utf8.ts";
import type { Steps } from "../flow/steps.ts";

const LABEL = /^[A-Za-z0-9](?:[A-Za-z0-9_-]{0,61}[A-Za-z0-9])?$/;
/** Limits the work for one query. A name of 63 letters takes up to 128 probes, and each similar name adds some. */
const PROBES_MAX = 512;

/** Whether a name is a DNS label in lower case, as in a query. */
export const isQueryLabel = (name: string): boolean => LABEL.test(name) && name === name.toLowerCase();

/**
 * Assigns labels to the names that can have one.
 * @param names in byte order
 * @returns the name that owns each label
 */
export function* labelOwners(names: Iterable<string>): Steps<ReadonlyMap<string, string>> {
  const owners = new Map<string, string>();
  for (const name of names) {
    const label = name.toLowerCase();
    if (LABEL.test(name) && (name === label || !owners.has(label))) owners.set(label, name);
    yield;
  }
  return owners;
}

/** The label of an instance that cannot use its id as one. */
export function hashedLabel(id: string): string {
  const hash = crc32(toUint8Array(utf8Encode(id)));
  return `id-${hash.toString(16).padStart(8, "0")}`;
}

/**
 * Finds the name that owns a label, as `labelOwners` would, without reading all names: it extends a prefix one character at a time.
 * @param exists whether a registered name, followed by a slash, begins with the prefix
 */
export function ownerOf(label: string, exists: (prefix: string) => boolean): string | undefined {
  if (exists(`${label}/`)) return label;
  const wanted = `${label}/`;
  const prefixes = [""];
  for (let probes = 0; prefixes.length > 0 && probes < PROBES_MAX; probes++) {
    const prefix = prefixes.pop()!;
    if (!exists(prefix)) continue;
    const next = wanted[prefix.length];
    if (next === undefined) return prefix.slice(0, -1);
    // Upper case is pushed last and so tried first, which is byte order.
    for (const spelling of new Set([next, next.toUpperCase()])) prefixes.push(prefix + spelling);
  }
  return undefined;
}
