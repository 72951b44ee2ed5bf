/** One page of the keys under a prefix, as a list or as folders separated by slashes. The contents of folders are not read. */
import { type Bytes, prefixEnd } from "../../../core/bytes/bytes.ts";
import { v3Read, send } from "../../api.ts";
import { type KeyValueMessage, type RangeMessage, base64Of, bytesOf, rangeUnder } from "../../key-value.ts";

/** Rows per page. The keys in folders are counted in one transaction, which may have up to 128 operations. */
export const ROWS = 100;

export interface Folder {
  readonly folder: Bytes;
}

export type Row = Folder | { readonly kv: KeyValueMessage };

export interface Page {
  readonly rows: readonly Row[];
  /** First key of the next page. null: this is the last page. */
  readonly next: Bytes | null;
  readonly count: string;
  /** Revision of the first read. */
  readonly asOf: number;
}

export const isFolder = (row: Row): row is Folder => "folder" in row;

/** @param from first key of the page. null: start of the prefix @param revision of an earlier state. 0: the current one */
export async function pageOf(prefix: Bytes, from: Bytes | null, isTree: boolean, signal: AbortSignal, revision = 0): Promise<Page> {
  const whole = rangeUnder(prefix);
  const isInFolder = prefix === "" || prefix.endsWith("/"); // otherwise the prefix ends within a name
  const rows: Row[] = [];
  let key = from === null ? whole.key : base64Of(from);
  let [count, asOf] = ["", 0];
  for (;;) {
    const reply = await send<RangeMessage>(v3Read("kv/range", { ...whole, key, limit: ROWS, keys_only: true, revision }), signal);
    if (count === "") [count, asOf] = [reply.count ?? "0", Number(reply.header.revision)];
    let behind: Bytes | null = null; // end of the current folder
    for (const kv of reply.kvs ?? []) {
      const name = bytesOf(kv.key);
      if (behind !== null && name < behind) continue;
      const slash = isTree ? name.indexOf("/", prefix.length + (isInFolder && name.charAt(prefix.length) === "/" ? 1 : 0)) : -1;
      behind = slash < 0 ? null : prefixEnd(name.slice(0, slash + 1) as Bytes);
      rows.push(slash < 0 ? { kv } : { folder: name.slice(0, slash + 1) as Bytes });
      if (rows.length === ROWS) return { rows, next: behind ?? ((name + "\0") as Bytes), count, asOf };
    }
    const last = reply.kvs?.at(-1);
    if (reply.more !== true || last === undefined) return { rows, next: null, count, asOf };
    key = base64Of(behind ?? ((bytesOf(last.key) + "\0") as Bytes)); // skips the rest of the folder
  }
}

interface CountsMessage {
  readonly responses?: readonly { readonly response_range?: { readonly count?: string } }[];
}

/** Number of keys in each folder of a page. */
export async function countsOf(rows: readonly Row[], signal: AbortSignal, revision = 0): Promise<ReadonlyMap<Bytes, number>> {
  const folders = rows.filter(isFolder).map(({ folder }) => folder);
  if (folders.length === 0) return new Map();
  const success = folders.map((folder) => ({ request_range: { ...rangeUnder(folder), count_only: true, revision } }));
  const { responses = [] } = await send<CountsMessage>(v3Read("kv/txn", { success }), signal);
  return new Map(folders.map((folder, at) => [folder, Number(responses[at]?.response_range?.count ?? 0)]));
}
