/** Keys under a prefix, one page at a time, as a list or as folders. Updated as keys change. */
import { isQuorateError } from "../../../core/errors.ts";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { shellWord } from "../../../core/shell-word.ts";
import { plainTextOf } from "../../../core/values/text.ts";
import { asCurl, v3Read } from "../../api.ts";
import { type KeyValueMessage, bytesOf, keyAt, keySegment, shown } from "../../key-value.ts";
import { Link, goTo, goToPartBefore, currentRoute } from "../../router.tsx";
import { CopyCurl } from "../action.tsx";
import { useLive } from "./changes.ts";
import { Empty, Failure, insteadOf } from "../failure.tsx";
import { Icon } from "../icon.tsx";
import { ROWS, type Row, countsOf, isFolder, pageOf } from "./key-page.ts";
import { KeyPath } from "./key-path.tsx";
import { LeaseLink } from "./lease-countdown.tsx";
import { areAllUnder, rangeMessage, under } from "./ranges.ts";
import { OnlyReadable, ReadableKeys } from "./readable-keys.tsx";
import { Name } from "../name.tsx";
import { type Column, Table } from "../table.tsx";
import { counted } from "../units.ts";

export function KeyList({ prefix, isTree }: { readonly prefix: Bytes; readonly isTree: boolean }) {
  const from = currentRoute().query.get("from");
  const load = async (signal: AbortSignal) => {
    const page = await pageOf(prefix, from === null ? null : keyAt(from), isTree, signal);
    return { ...page, counts: await countsOf(page.rows, signal) };
  };
  const polled = useLive({ prefix }, load, { key: from ?? "" });
  const { value: page, error } = polled;
  const start = `keys/${isTree ? "tree" : "list"}/${keySegment(prefix)}`;
  const ranges = page?.ranges ?? [under(prefix)];
  const commands = ranges.map((range) => asCurl(v3Read("kv/range", { ...rangeMessage(range), keys_only: true, limit: ROWS })));
  return (
    <>
      <div class="bar">
        <KeyPath name={prefix} form={isTree ? "tree" : "list"} />
        <span class="apart">
          {page !== undefined && (
            <span class="nothing">
              {counted(page.count, "key")} {from === null ? "" : "from here"}
            </span>
          )}
          <CopyCurl command={commands.join("\n")} />
        </span>
      </div>
      {page === undefined ? insteadOf(polled, "keys") : error !== undefined && <Failure error={error} />}
      {isQuorateError(error) && error.reason === "permissionDenied" && <ReadableKeys />}
      <OnlyReadable prefix={prefix} />
      {page?.rows.length === 0 && areAllUnder(ranges, prefix) && from === null && (
        <Empty example={putExample(prefix)}>There are no keys {prefix === "" ? "yet" : "with this prefix"}.</Empty>
      )}
      {page !== undefined && page.rows.length > 0 && <Rows {...page} prefix={prefix} isTree={isTree} />}
      {page !== undefined && (from !== null || page.next !== null) && (
        <div class="bar">
          <button disabled={from === null} onClick={() => goToPartBefore(start)}>
            Previous
          </button>
          <button
            disabled={page.next === null}
            onClick={() => page.next !== null && goTo(`${start}?from=${keySegment(page.next)}`, { isNextPart: true })}
          >
            Next
          </button>
        </div>
      )}
    </>
  );
}

/** A command that creates a key with a prefix, or without it if a command line cannot hold the prefix. */
function putExample(prefix: Bytes): string {
  const text = plainTextOf(prefix) ?? "";
  const key = `${/\p{Cc}/u.test(text) ? "" : text}greeting`;
  return `quorate put ${key.startsWith("-") ? "-- " : ""}${shellWord(key)} hello`;
}

const KEY_COLUMNS: readonly Column[] = ["Key", { number: "Version" }, { number: "Changed at revision" }, "Lease"];

interface RowsProps {
  readonly rows: readonly Row[];
  readonly counts: ReadonlyMap<Bytes, number>;
  readonly prefix: Bytes;
  readonly isTree: boolean;
}

function Rows({ rows, counts, prefix, isTree }: RowsProps) {
  return (
    <Table label="Keys" columns={KEY_COLUMNS}>
      {rows.map((row) =>
        isFolder(row) ? (
          <tr key={row.folder} data-folder={shown(row.folder)}>
            <th scope="row" class="mono long">
              <Icon name="folder" />
              <Link to={`keys/tree/${keySegment(row.folder)}`}>
                <Name text={shown(row.folder.slice(prefix.length) as Bytes)} />
              </Link>
            </th>
            <td colSpan={3} class="nothing">
              {counted(counts.get(row.folder) ?? 0, "key")}
            </td>
          </tr>
        ) : (
          <KeyRow key={row.kv.key} kv={row.kv} cut={isTree ? prefix.length : 0} />
        ),
      )}
    </Table>
  );
}

function KeyRow({ kv, cut = 0 }: { readonly kv: KeyValueMessage; readonly cut?: number }) {
  const name = bytesOf(kv.key);
  return (
    <tr data-key={shown(name)}>
      <th scope="row" class="mono long">
        <Icon name="key" />
        <Link to={`keys/key/${keySegment(name)}`}>
          <Name text={shown(name.slice(cut) as Bytes) || "(empty)"} />
        </Link>
      </th>
      <td class="number">{kv.version}</td>
      <td class="number">{kv.mod_revision}</td>
      <td class="mono">{kv.lease !== undefined && <LeaseLink id={kv.lease} />}</td>
    </tr>
  );
}
