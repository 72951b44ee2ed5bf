/**
 * Estimates how much of the quota the current keys of a range take, at a cost that does not depend on their number. Stores count keys
 * quickly, but keep no sizes for ranges. So the range is divided where its keys differ, and a sample stands for each part.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import type { KeyRange } from "../command.ts";
import type { VersionStore } from "../version-store-port.ts";
import { versionBytes } from "./version.ts";

/** The existing keys of a range. */
export interface SizeEstimate {
  /** Exact. */
  readonly keys: number;
  /** Without history. Exact for a few small keys, and for keys of equal size. */
  readonly bytes: number;
}

interface Part extends KeyRange, SizeEstimate {
  /** The first key; undefined if the sample includes all keys. */
  readonly first: Bytes | undefined;
}

type Versions = Pick<VersionStore, "scan" | "count">;

const PARTS_MAX = 32;
const SAMPLE_KEYS = 16;
/** A Durable Object has to read the values of a sample. */
const SAMPLE_BYTES = 64 * 1024;

/** Reads a few hundred keys at most. */
export function estimateSize(versions: Versions, range: KeyRange): SizeEstimate {
  const parts = [sample(versions, range)];
  while (parts.length < PARTS_MAX) {
    const [largest] = parts.filter(({ first }) => first !== undefined).toSorted((a, b) => b.bytes - a.bytes);
    if (largest === undefined) break;
    const [last] = versions.scan(largest, { reverse: true, keysOnly: true });
    const middle = keyBetween(largest.first!, last!.key);
    const halves = [sample(versions, { key: largest.key, end: middle }), sample(versions, { key: middle, end: largest.end })];
    parts.splice(parts.indexOf(largest), 1, ...halves);
  }
  const sum = (field: keyof SizeEstimate): number => parts.reduce((total, part) => total + part[field], 0);
  return { keys: sum("keys"), bytes: Math.round(sum("bytes")) };
}

function sample(versions: Versions, range: KeyRange): Part {
  const { key, end } = range;
  let first: Bytes | undefined;
  let [sampled, bytes] = [0, 0];
  for (const kv of versions.scan(range, { keysOnly: "sized" })) {
    const isComplete = sampled === SAMPLE_KEYS || bytes >= SAMPLE_BYTES;
    if (isComplete) {
      const keys = versions.count(range);
      return { key, end, first, keys, bytes: (bytes * keys) / sampled };
    }
    first ??= kv.key;
    sampled++;
    bytes += versionBytes(kv);
  }
  return { key, end, first: undefined, keys: sampled, bytes };
}

/** A key after `first` and not after `last`, which divides them at the first byte in which they differ. */
function keyBetween(first: Bytes, last: Bytes): Bytes {
  let at = 0;
  while (first[at] === last[at]) at++;
  const low = at < first.length ? first.charCodeAt(at) : -1;
  return (last.slice(0, at) + String.fromCharCode(Math.ceil((low + last.charCodeAt(at)) / 2))) as Bytes;
}
