/** Full-text search in all keys and, optionally, their values. Reads every key, page by page, until it has found enough. */
import { useEffect, useState } from "preact/hooks";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { utf8Encode } from "../../../core/bytes/utf8.ts";
import { v3Read, send } from "../../api.ts";
import {
  type KeyValueMessage,
  type RangeMessage,
  base64Of,
  bytesOf,
  partOf,
  nameSegment,
  keySegment,
  rangeUnder,
  shown,
} from "../../key-value.ts";
import { Link, goTo, currentRoute } from "../../router.tsx";
import { Failure, Nothing } from "../failure.tsx";
import { Name } from "../name.tsx";
import { Table } from "../table.tsx";
import { counted } from "../units.ts";

const PAGE = 1_000;
const FOUND_MAX = 200;

/** Bytes of a value shown before and after a match. */
const AROUND = 60;

interface Found {
  readonly kv: KeyValueMessage;
  /** Position of the match in the value. -1: only the key matches. */
  readonly at: number;
}

interface Search {
  readonly found: readonly Found[];
  readonly scanned: number;
  readonly isOver: boolean;
  readonly error?: unknown;
}

const INITIAL: Search = { found: [], scanned: 0, isOver: false };

export function KeySearch({ text }: { readonly text: string }) {
  const isInValues = currentRoute().query.has("values");
  const [typed, setTyped] = useState(text);
  const [search, setSearch] = useState<Search>(INITIAL);
  const go = (inValues: boolean): void => goTo(`keys/search/${nameSegment(typed)}${inValues ? "?values" : ""}`);
  useEffect(() => setTyped(text), [text]); // restores the text after going back
  useEffect(() => {
    if (text === "") return;
    const over = new AbortController();
    setSearch(INITIAL);
    void scan(text, isInValues, over.signal, setSearch);
    return () => over.abort();
  }, [text, isInValues]);
  return (
    <>
      <form
        class="bar"
        role="search"
        onSubmit={(event) => {
          event.preventDefault();
          go(isInValues);
        }}
      >
        <input
          type="search"
          aria-label="Search text"
          placeholder="Search text"
          value={typed}
          onInput={(event) => setTyped(event.currentTarget.value)}
        />
        <label>
          <input type="checkbox" checked={isInValues} onChange={(event) => go(event.currentTarget.checked)} /> Search values too
        </label>
        <button class="primary">Search</button>
      </form>
      {search.error !== undefined && <Failure error={search.error} />}
      {text !== "" && (
        <p class="nothing" role="status">
          {counted(search.found.length, "match", "matches")} in {counted(search.scanned, "key")}
          {search.isOver ? "" : " so far"}
          {search.found.length === FOUND_MAX ? "; there may be more" : ""}
        </p>
      )}
      {text === "" && <Nothing>Finds keys that contain the text. Upper-case letters make the search case-sensitive.</Nothing>}
      {search.found.length > 0 && (
        <Table label="Search results" columns={["Key", "In the value", { number: "Changed at revision" }]}>
          {search.found.map(({ kv, at }) => (
            <tr key={kv.key} data-key={shown(bytesOf(kv.key))}>
              <th scope="row" class="mono long">
                <Link to={`keys/key/${keySegment(bytesOf(kv.key))}`}>
                  <Name text={shown(bytesOf(kv.key))} />
                </Link>
              </th>
              <td class="mono long">
                {at >= 0 && <Excerpt value={bytesOf(kv.value ?? "")} from={at} to={at + utf8Encode(text).length} />}
              </td>
              <td class="number">{kv.mod_revision}</td>
            </tr>
          ))}
        </Table>
      )}
    </>
  );
}

function Excerpt({ value, from, to }: { readonly value: Bytes; readonly from: number; readonly to: number }) {
  return (
    <>
      {from > AROUND && "… "}
      {shown(partOf(value, from - AROUND, from))}
      <mark>{shown(partOf(value, from, to))}</mark>
      {shown(partOf(value, to, to + AROUND))}
      {to + AROUND < value.length && " …"}
    </>
  );
}

/** Returns a search function that ignores case unless the text has an upper-case letter. Only A to Z are matched regardless of case. */
function finderOf(text: string): (bytes: Bytes) => number {
  const wanted = utf8Encode(text);
  if (/[A-Z]/.test(text)) return (bytes) => bytes.indexOf(wanted);
  return (bytes) => bytes.replace(/[A-Z]+/g, (capitals) => capitals.toLowerCase()).indexOf(wanted);
}

async function scan(text: string, inValues: boolean, signal: AbortSignal, onProgress: (search: Search) => void): Promise<void> {
  const find = finderOf(text);
  const whole = rangeUnder("" as Bytes);
  let { found, scanned } = INITIAL;
  try {
    // All pages are read at the same revision, so that no key is missed or found twice.
    for (let [key, revision, more] = [whole.key, "0", true]; more && found.length < FOUND_MAX;) {
      const reply: RangeMessage = await send<RangeMessage>(
        v3Read("kv/range", { ...whole, key, limit: PAGE, keys_only: !inValues, revision }),
        signal,
      );
      if (revision === "0") ({ revision } = reply.header);
      const kvs = reply.kvs ?? [];
      const here = kvs
        .map((kv): Found => ({ kv, at: inValues ? find(bytesOf(kv.value ?? "")) : -1 }))
        .filter(({ kv, at }) => at >= 0 || find(bytesOf(kv.key)) >= 0);
      found = [...found, ...here].slice(0, FOUND_MAX);
      scanned += kvs.length;
      more = reply.more === true;
      const last = kvs.at(-1);
      if (last !== undefined) key = base64Of((bytesOf(last.key) + "\0") as Bytes);
      onProgress({ found, scanned, isOver: false });
    }
    onProgress({ found, scanned, isOver: true });
  } catch (error) {
    if (!signal.aborted) onProgress({ found, scanned, isOver: true, error });
  }
}
