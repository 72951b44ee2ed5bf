/** Keys at an earlier revision: folders, and the page of one key with the authors of its changes. */
import { useState } from "preact/hooks";
import type { ReplyOf } from "../../../core/api/v1/reply-types.ts";
import { isQuorateError } from "../../../client/tiny.ts";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { bytesOf, keyAt, keySegment, shown } from "../../key-value.ts";
import { Link, goTo, goToPartBefore, currentRoute } from "../../router.tsx";
import { RestoreKeys } from "../keys/restore-keys.tsx";
import { By } from "../by.tsx";
import { CutCode } from "../editor/cut-code.tsx";
import { Failure, Nothing, insteadOf } from "../failure.tsx";
import { Icon } from "../icon.tsx";
import { countsOf, isFolder, pageOf } from "../keys/key-page.ts";
import { KeyPath } from "../keys/key-path.tsx";
import { Name, inText } from "../name.tsx";
import { areAllUnder } from "../keys/ranges.ts";
import { OnlyReadable, ReadableKeys } from "../keys/readable-keys.tsx";
import { readKey } from "../keys/key-version.ts";
import { Paged } from "../paged.tsx";
import { KeyDifference } from "./key-difference.tsx";
import { type Span, pastPath, queryOf } from "./past.ts";
import { usePages } from "./use-pages.ts";
import { usePoll } from "../poll.ts";
import { Table } from "../table.tsx";
import { counted } from "../units.ts";
import { When } from "../when.tsx";

/** Changes per request. */
const HISTORY_LIMIT = 1_000;

const folderPath = (folder: Bytes): string => pastPath(`keys/${keySegment(folder)}`);
const keyPath = (key: Bytes): string => pastPath(`key/${keySegment(key)}`);

export function PastKeys({ span, prefix }: { readonly span: Span; readonly prefix: Bytes }) {
  const from = currentRoute().query.get("from");
  const load = async (signal: AbortSignal) => {
    const page = await pageOf(prefix, from === null ? null : keyAt(from), true, signal, span.from);
    return { ...page, counts: await countsOf(page.rows, signal, span.from) };
  };
  const polled = usePoll(load, Infinity, `${span.from} ${from ?? ""}`);
  const { value: page, error } = polled;
  return (
    <>
      <KeyPath name={prefix} pathFor={folderPath} />
      {page === undefined && insteadOf(polled, "keys")}
      {isQuorateError(error) && error.reason === "permissionDenied" && (
        <ReadableKeys pathFor={(key, isPrefix) => (isPrefix ? folderPath(key) : keyPath(key))} />
      )}
      <OnlyReadable prefix={prefix} />
      {page?.rows.length === 0 && areAllUnder(page.ranges, prefix) && (
        <Nothing>There were no keys {prefix === "" ? "then" : "with this prefix"}.</Nothing>
      )}
      {page !== undefined && page.rows.length > 0 && (
        <Table label="Keys" columns={["Key", { number: "Changed at revision" }]}>
          {page.rows.map((row) => {
            const key = isFolder(row) ? row.folder : bytesOf(row.kv.key);
            return (
              <tr key={key} data-past={shown(key)}>
                <th scope="row" class="mono long">
                  <Icon name={isFolder(row) ? "folder" : "key"} />
                  <Link to={isFolder(row) ? folderPath(key) : keyPath(key)}>
                    <Name text={shown(key.slice(prefix.length) as Bytes) || "(empty)"} />
                  </Link>
                </th>
                <td class="number">{isFolder(row) ? counted(page.counts.get(key) ?? 0, "key") : row.kv.mod_revision}</td>
              </tr>
            );
          })}
        </Table>
      )}
      {page !== undefined && (from !== null || page.next !== null) && (
        <div class="bar">
          <button disabled={from === null} onClick={() => goToPartBefore(folderPath(prefix))}>
            Previous
          </button>
          <button
            disabled={page.next === null}
            onClick={() => page.next !== null && goTo(`${folderPath(prefix)}&from=${keySegment(page.next)}`, { isNextPart: true })}
          >
            Next
          </button>
        </div>
      )}
    </>
  );
}

export function PastKey({ span, name }: { readonly span: Span; readonly name: Bytes }) {
  const [reloads, setReloads] = useState(0);
  const polled = usePoll((signal) => readKey(name, signal, span.from), Infinity, span.from);
  const { value: seen } = polled;
  if (seen === undefined) {
    return (
      <>
        <KeyPath name={name} pathFor={folderPath} />
        {insteadOf(polled, "the key")}
      </>
    );
  }
  return (
    <>
      <div class="bar">
        <KeyPath name={name} pathFor={folderPath} />
        <span class="apart">
          <Link to={`keys/key/${keySegment(name)}`}>Now</Link>
          <RestoreKeys wanted={{ key: name }} since={span.from} what={inText(shown(name))} onDone={() => setReloads(reloads + 1)} />
        </span>
      </div>
      {seen.kv === null ? <Nothing>The key did not exist.</Nothing> : <CutCode text={shown(seen.kv.value)} />}
      <h2>{span.to === undefined ? "What is different now" : `What was different at revision ${span.to}`}</h2>
      <KeyDifference key={reloads} name={name} span={span} />
      <h2>Who has changed it</h2>
      <Authors name={name} reloads={reloads} />
    </>
  );
}

function Authors({ name, reloads }: { readonly name: Bytes; readonly reloads: number }) {
  const pages = usePages<ReplyOf<"GET /v1/history">>(() => [`/v1/history?${queryOf({ key: name })}&limit=${HISTORY_LIMIT}`], reloads);
  const changes = pages.value?.flatMap((page) => page.changes);
  if (changes === undefined) return insteadOf(pages, "the changes") ?? null;
  if (changes.length === 0) return <Nothing>Nobody, as far as the history goes back.</Nothing>;
  return (
    <>
      {pages.error !== undefined && <Failure error={pages.error} />}
      <Paged items={changes} what="change" onMore={pages.onMore}>
        {(page) => (
          <Table label="Changes of this key" columns={["Revision", "When", "Change", "By"]}>
            {page.map(({ revision, time, type, by }) => (
              <tr key={revision} data-revision={revision}>
                <td>
                  <Link to={pastPath(`key/${keySegment(name)}`, { at: String(revision), asked: undefined, oldest: undefined })}>
                    {revision}
                  </Link>
                </td>
                <td>{time === 0 ? "in an etcd" : <When ms={time} />}</td>
                <td>
                  <span class={`tag ${type === "delete" ? "bad" : "good"}`}>{type}</span>
                </td>
                <td>
                  <By of={by} />
                </td>
              </tr>
            ))}
          </Table>
        )}
      </Paged>
    </>
  );
}
