/** One page of the readable keys under a prefix, as a list or as folders separated by slashes. The contents of folders are not read. */
import { type Bytes, prefixEnd, successor } from "../../../core/bytes/bytes.ts";
import { v3Read, send } from "../../api.ts";
import { type KeyValueMessage, type RangeMessage, bytesOf } from "../../key-value.ts";
import { type Range, rangeMessage, rangesFrom } from "./ranges.ts";
import { readableUnder } from "./readable-ranges.ts";

/** Rows per page. */
export const ROWS = 100;
/** Operations per transaction. The store allows 128. */
const OPERATIONS_MAX = 100;

export interface Folder {
  readonly folder: Bytes;
}

export type Row = Folder | { readonly kv: KeyValueMessage };

export interface Page {
  readonly rows: readonly Row[];
  /** First key of the next page. null: this is the last page. */
  readonly next: Bytes | null;
  /** Number of keys on this and the later pages. */
  readonly count: number;
  /** The parts of the prefix that the user may read. */
  readonly ranges: readonly Range[];
  /** Revision of the first read. */
  readonly asOf: number;
}

export const isFolder = (row: Row): row is Folder => "folder" in row;

/** @param from first key of the page. null: start of the prefix @param revision of an earlier state. 0: the current one */
export async function pageOf(prefix: Bytes, from: Bytes | null, isTree: boolean, signal: AbortSignal, revision = 0): Promise<Page> {
  const ranges = await readableUnder(prefix);
  const wanted = from === null ? ranges : rangesFrom(ranges, from);
  const { counts, asOf } = await countKeys(wanted, signal, revision);
  const page = { ranges, asOf, count: sumOf(counts) };
  const isInFolder = prefix === "" || prefix.endsWith("/"); // otherwise the prefix ends within a name
  const rows: Row[] = [];
  let behind = "" as Bytes; // end of the last row
  let rest = wanted.filter((_, at) => counts[at] !== 0);
  while (rest[0] !== undefined) {
    const request = { ...rangeMessage(rest[0]), limit: ROWS + 1, keys_only: true, revision };
    const { kvs = [], more = false } = await send<RangeMessage>(v3Read("kv/range", request), signal);
    for (const kv of kvs) {
      const name = bytesOf(kv.key);
      if (name < behind) continue;
      if (rows.length === ROWS) return { ...page, rows, next: behind };
      const slash = isTree ? name.indexOf("/", prefix.length + (isInFolder && name.charAt(prefix.length) === "/" ? 1 : 0)) : -1;
      const folder = name.slice(0, slash + 1) as Bytes;
      behind = slash < 0 ? successor(name) : prefixEnd(folder);
      rows.push(slash < 0 ? { kv } : { folder });
    }
    rest = rangesFrom(rest.slice(more ? 0 : 1), behind); // skips the rest of a folder
  }
  return { ...page, rows, next: null };
}

/** Number of readable keys in each folder of a page. */
export async function countsOf(rows: readonly Row[], signal: AbortSignal, revision = 0): Promise<ReadonlyMap<Bytes, number>> {
  const folders = rows.filter(isFolder).map(({ folder }) => folder);
  if (folders.length === 0) return new Map();
  const ranges = await Promise.all(folders.map(readableUnder));
  const { counts } = await countKeys(ranges.flat(), signal, revision);
  return new Map(folders.map((folder, at) => [folder, sumOf(counts.splice(0, ranges[at]!.length))]));
}

interface CountsMessage extends Pick<RangeMessage, "header"> {
  readonly responses?: readonly { readonly response_range?: { readonly count?: string } }[];
}

/** @returns the number of keys in each range, and the revision of the first read */
async function countKeys(ranges: readonly Range[], signal: AbortSignal, revision: number): Promise<{ counts: number[]; asOf: number }> {
  const success = ranges
    .slice(0, OPERATIONS_MAX)
    .map((range) => ({ request_range: { ...rangeMessage(range), count_only: true, revision } }));
  const { header, responses = [] } = await send<CountsMessage>(v3Read("kv/txn", { success }), signal);
  const counts = responses.map(({ response_range }) => Number(response_range?.count ?? 0));
  if (ranges.length > OPERATIONS_MAX) counts.push(...(await countKeys(ranges.slice(OPERATIONS_MAX), signal, revision)).counts);
  return { counts, asOf: Number(header.revision) };
}

const sumOf = (counts: readonly number[]): number => counts.reduce((sum, count) => sum + count, 0);
