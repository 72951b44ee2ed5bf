/** The diff between two states of the store, with authors and undo. */
import { useState } from "preact/hooks";
import { isQuorateError } from "../../../client/tiny.ts";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { keySegment, shown } from "../../key-value.ts";
import { Link } from "../../router.tsx";
import { AsCurl } from "../action.tsx";
import { RestoreKeys } from "../keys/restore-keys.tsx";
import { By } from "../by.tsx";
import { Failure, Nothing, insteadOf } from "../failure.tsx";
import { Filter } from "../filter.tsx";
import { KeyPath } from "../keys/key-path.tsx";
import { Name, inText } from "../name.tsx";
import { ReadableKeys } from "../keys/readable-keys.tsx";
import { Paged } from "../paged.tsx";
import { KeyDifference } from "./key-difference.tsx";
import { type Change, type Span, changesIn, diffCall, pastPath } from "./past.ts";
import { usePoll } from "../poll.ts";
import { Table } from "../table.tsx";
import { counted } from "../units.ts";
import { When } from "../when.tsx";

const TONES = { created: "good", changed: "warn", deleted: "bad" } as const;
/** Folders that are offered. */
const FOLDERS_MAX = 12;

interface PastChangesProps {
  readonly span: Span;
  readonly prefix: Bytes;
}

const changesPath = (folder: Bytes): string => pastPath(`changes/${keySegment(folder)}`);

export function PastChanges({ span, prefix }: PastChangesProps) {
  const [reloads, setReloads] = useState(0);
  const [isWhole, setWhole] = useState(false);
  const [wanted, setWanted] = useState("");
  const isOfRecipe = prefix.startsWith("/quorate/");
  const call = diffCall({ prefix }, span, "keysOnly", ...(isWhole || isOfRecipe ? [] : (["plain"] as const)));
  const polled = usePoll((signal) => changesIn(call, signal), Infinity, call.path, reloads);
  const { value: changes, error } = polled;
  const found = changes?.filter(({ key }) => shown(key).toLowerCase().includes(wanted.toLowerCase()));
  const only = wanted === "" && span.to === undefined ? undefined : found?.map(({ key }) => key);
  const whole =
    prefix === "" ? { what: "all keys", label: "Bring all back …" } : { what: inText(shown(prefix)), label: "Bring this folder back …" };
  const names = only === undefined ? whole : { what: "the listed keys", label: "Bring these back …" };
  return (
    <>
      <div class="bar">
        <KeyPath name={prefix} pathFor={changesPath} />
        <span class="apart">
          <AsCurl call={call} />
          {found !== undefined && found.length > 0 && (
            <RestoreKeys wanted={{ prefix, only }} since={span.from} {...names} onDone={() => setReloads(reloads + 1)} />
          )}
        </span>
      </div>
      {changes === undefined ? insteadOf(polled, "the changes") : error !== undefined && <Failure error={error} />}
      <ReadableChanges error={error} />
      {changes !== undefined && (
        <Filter label="Part of a name" value={wanted} onInput={setWanted}>
          {!isOfRecipe && (
            <label>
              <input type="checkbox" checked={isWhole} onChange={(event) => setWhole(event.currentTarget.checked)} /> Also locks, queues and
              services
            </label>
          )}
        </Filter>
      )}
      {changes !== undefined && <Folders changes={changes} prefix={prefix} />}
      {found?.length === 0 && <Nothing>{changes?.length === 0 ? "Nothing differs." : "No change has this in its name."}</Nothing>}
      {found !== undefined && found.length > 0 && (
        <Paged items={found} what="change">
          {(page) => (
            <Table label="Changes" columns={["Change", "Key", "When", "By", { hidden: "Actions" }]}>
              {page.map((change) => (
                <Changed key={change.key} change={change} span={span} onDone={() => setReloads(reloads + 1)} />
              ))}
            </Table>
          )}
        </Paged>
      )}
    </>
  );
}

/** After a permission error, links to the changes in the ranges that the user may read. */
export function ReadableChanges({ error }: { readonly error: unknown }) {
  if (!isQuorateError(error) || error.reason !== "permissionDenied") return null;
  return <ReadableKeys pathFor={(key, isFolder) => (isFolder ? changesPath(key) : pastPath(`key/${keySegment(key)}`))} />;
}

/** The folders with the most changes: a mistake often concerns one of them. */
function Folders({ changes, prefix }: { readonly changes: readonly Change[]; readonly prefix: Bytes }) {
  const counts = new Map<Bytes, number>();
  for (const { key } of changes) {
    const slash = key.indexOf("/", prefix.length + 1);
    const folder = key.slice(0, slash + 1) as Bytes;
    if (slash > 0) counts.set(folder, (counts.get(folder) ?? 0) + 1);
  }
  if (counts.size === 0) return null;
  const most = [...counts].toSorted(([, a], [, b]) => b - a).slice(0, FOLDERS_MAX);
  return (
    <ul class="parts" aria-label="Folders with changes">
      {most.map(([folder, count]) => (
        <li key={folder} class="mono">
          <Link to={changesPath(folder)}>
            <Name text={shown(folder.slice(prefix.length) as Bytes)} />
          </Link>
          <small>{count.toLocaleString("en")}</small>
        </li>
      ))}
      {counts.size > most.length && <li>and {counted(counts.size - most.length, "more", "more")}</li>}
    </ul>
  );
}

interface ChangedProps {
  readonly change: Change;
  readonly span: Span;
  readonly onDone: () => void;
}

function Changed({ change: { key, change, revision, time, by }, span, onDone }: ChangedProps) {
  const [isOpen, setOpen] = useState(false);
  return (
    <tr data-changed={shown(key)}>
      <td>
        <span class={`tag ${TONES[change]}`}>{change}</span>
      </td>
      <th scope="row" class="mono long">
        <details onToggle={(event) => setOpen(event.currentTarget.open)}>
          <summary>
            <Name text={shown(key)} />
          </summary>
          {isOpen && <KeyDifference name={key} span={span} />}
        </details>
      </th>
      <td>
        {time === 0 ? "in an etcd" : <When ms={time} />}
        <small>revision {revision}</small>
      </td>
      <td>
        <By of={by} />
      </td>
      <td class="does">
        <RestoreKeys wanted={{ key }} since={span.from} what={inText(shown(key))} onDone={onDone} />
      </td>
    </tr>
  );
}
