/** Full-text search in all readable keys and, optionally, their values. Reads page by page until it has found enough. */
import { useEffect, useRef, useState } from "preact/hooks";
import { type Bytes, EMPTY } from "../../../core/bytes/bytes.ts";
import { utf8Encode } from "../../../core/bytes/utf8.ts";
import { v3Read, send } from "../../api.ts";
import { type KeyValueMessage, type RangeMessage, bytesOf, partOf, nameAt, nameSegment, keySegment, shown } from "../../key-value.ts";
import { Link, goTo, currentRoute } from "../../router.tsx";
import { Failure, Nothing } from "../failure.tsx";
import { Name } from "../name.tsx";
import { Paged } from "../paged.tsx";
import { Table } from "../table.tsx";
import { counted } from "../units.ts";
import { type Range, rangeMessage, rangesAfter } from "./ranges.ts";
import { OnlyReadable } from "./readable-keys.tsx";
import { readableUnder } from "./readable-ranges.ts";
import { token } from "../../state.ts";

const PAGE = 1_000;
/** The search pauses when it has found this many further keys. */
const FOUND_ENOUGH = 200;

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
  /** The keys that are still to be read. undefined: all. */
  readonly rest?: readonly Range[];
  /** All pages are read at the same revision, so that no key is missed or found twice. 0: none has been read. */
  readonly revision: string;
  readonly isRunning: boolean;
  readonly error?: unknown;
}

const INITIAL: Search = { found: [], scanned: 0, revision: "0", isRunning: true };

/** @param props.rest the search text, as it is in the path */
export function KeySearch({ rest }: { readonly rest: string }) {
  const text = nameAt(rest);
  const isInValues = currentRoute().query.has("values");
  const [typed, setTyped] = useState(text);
  const [search, setSearch] = useState<Search>(INITIAL);
  const over = useRef(new AbortController());
  const go = (inValues: boolean): void => goTo(`keys/search/${nameSegment(typed)}${inValues ? "?values" : ""}`);
  useEffect(() => setTyped(text), [text]); // restores the text after going back
  const run = (from: Search): void => {
    setSearch({ ...from, isRunning: true });
    void scan(from, finderOf(text), isInValues, over.current.signal, setSearch);
  };
  useEffect(() => {
    over.current = new AbortController();
    if (text === "") setSearch(INITIAL);
    else run(INITIAL);
    return () => over.current.abort();
  }, [text, isInValues, token.value]);
  const isComplete = search.rest?.length === 0;
  const isPaused = !isComplete && !search.isRunning && search.error === undefined;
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
          {isComplete ? "" : " so far"}
        </p>
      )}
      {text === "" && <Nothing>Finds keys that contain the text. Upper-case letters make the search case-sensitive.</Nothing>}
      <OnlyReadable />
      {search.found.length > 0 && (
        <Paged items={search.found} what="match" many="matches" onMore={isPaused ? () => run(search) : undefined}>
          {(page) => (
            <Table label="Search results" columns={["Key", "In the value", { number: "Changed at revision" }]}>
              {page.map(({ kv, at }) => (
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
        </Paged>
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

/** Returns a search function that ignores case unless the text has an upper-case letter. */
function finderOf(text: string): (bytes: Bytes) => number {
  const wanted = utf8Encode(text);
  if (text !== text.toLowerCase()) return (bytes) => bytes.indexOf(wanted);
  // The pattern matches bytes, so that values need not be decoded.
  const escaped = (char: string): string => utf8Encode(char).replace(/\W/g, "\\$&");
  const pattern = new RegExp(Array.from(text, (char) => `(?:${escaped(char)}|${escaped(char.toUpperCase())})`).join(""));
  return (bytes) => bytes.search(pattern);
}

/** Continues a search until it is complete, or has found enough further keys. */
async function scan(
  from: Search,
  find: (bytes: Bytes) => number,
  inValues: boolean,
  signal: AbortSignal,
  onProgress: (search: Search) => void,
): Promise<void> {
  let { found, scanned, revision } = from;
  try {
    let rest = from.rest ?? (await readableUnder(EMPTY));
    for (let isRunning = true; isRunning;) {
      const request = { ...rangeMessage(rest[0]!), limit: PAGE, keys_only: !inValues, revision };
      const { header, kvs = [], more = false } = await send<RangeMessage>(v3Read("kv/range", request), signal);
      if (revision === "0") ({ revision } = header);
      const here = kvs
        .map((kv): Found => ({ kv, at: inValues ? find(bytesOf(kv.value ?? "")) : -1 }))
        .filter(({ kv, at }) => at >= 0 || find(bytesOf(kv.key)) >= 0);
      found = [...found, ...here];
      scanned += kvs.length;
      rest = more ? rangesAfter(rest, bytesOf(kvs.at(-1)!.key)) : rest.slice(1);
      isRunning = rest.length > 0 && found.length < from.found.length + FOUND_ENOUGH;
      onProgress({ found, scanned, rest, revision, isRunning });
    }
  } catch (error) {
    if (!signal.aborted) onProgress({ found, scanned, revision, isRunning: false, error });
  }
}
