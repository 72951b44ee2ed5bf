/** Finds deleted keys by a part of their names, and restores them. */
import { useState } from "preact/hooks";
import type { ItemOf, ReplyOf } from "../../../core/api/v1/reply-types.ts";
import { bytesOf } from "../../../client/wire/v1-messages.ts";
import { type Bytes, EMPTY, ZERO } from "../../../core/bytes/bytes.ts";
import { asCurl } from "../../api.ts";
import { nameSegment, keySegment, percentOf, shown } from "../../key-value.ts";
import { Link, goTo } from "../../router.tsx";
import { CopyCurl } from "../action.tsx";
import { RestoreKeys } from "./restore-keys.tsx";
import { By } from "../by.tsx";
import { Failure, Nothing, insteadOf } from "../failure.tsx";
import { Name, inText } from "../name.tsx";
import { Paged } from "../paged.tsx";
import { type Range, under } from "./ranges.ts";
import { OnlyReadable } from "./readable-keys.tsx";
import { readableUnder } from "./readable-ranges.ts";
import { pastPath } from "../history/past.ts";
import { usePages } from "../history/use-pages.ts";
import { usePoll } from "../poll.ts";
import { Table } from "../table.tsx";
import { When } from "../when.tsx";

type Found = ReplyOf<"GET /v1/deletions">;
type Deletion = ItemOf<Found["deletions"]>;

export function DeletedKeys({ text }: { readonly text: string }) {
  const [typed, setTyped] = useState(text);
  const [reloads, setReloads] = useState(0);
  const { value: ranges = [under(EMPTY)] } = usePoll(() => readableUnder(EMPTY), Infinity);
  const pages = usePages<Found>(async () => (await readableUnder(EMPTY)).map((range) => pathFor(range, text)), reloads);
  const deletions = pages.value && latestOf(pages.value.flatMap((page) => page.deletions));
  const folders = deletedFolders(deletions ?? []);
  return (
    <>
      <form
        class="bar"
        role="search"
        onSubmit={(event) => {
          event.preventDefault();
          goTo(pastPath(`deleted/${nameSegment(typed)}`));
        }}
      >
        <input
          type="search"
          aria-label="Part of a name"
          placeholder="Part of a name"
          value={typed}
          onInput={(event) => setTyped(event.currentTarget.value)}
        />
        <button class="primary">Search</button>
        <CopyCurl command={ranges.map((range) => asCurl({ method: "GET", path: pathFor(range, text) })).join("\n")} />
      </form>
      {deletions === undefined ? insteadOf(pages, "deleted keys") : pages.error !== undefined && <Failure error={pages.error} />}
      <OnlyReadable />
      {deletions?.length === 0 && (
        <Nothing>{text === "" ? "No keys were deleted" : "No deleted key has this in its name"}, as far as the history goes back.</Nothing>
      )}
      {deletions !== undefined && deletions.length > 0 && (
        <Paged items={deletions} what="deleted key" onMore={pages.onMore}>
          {(page) => (
            <Table label="Deleted keys" columns={["Key", "Deleted", "By", { hidden: "Actions" }]}>
              {page.map(({ name, revision, time, by }) => (
                <tr key={name} data-deleted={shown(name)}>
                  <th scope="row" class="mono long">
                    <Link
                      to={pastPath(`key/${keySegment(name)}`, {
                        at: String(revision - 1),
                        to: undefined,
                        asked: undefined,
                        oldest: undefined,
                      })}
                    >
                      <Name text={shown(name)} />
                    </Link>
                  </th>
                  <td>
                    {time === 0 ? "in an etcd" : <When ms={time} />}
                    <small>revision {revision}</small>
                  </td>
                  <td>
                    <By of={by} />
                  </td>
                  <td class="does">
                    <RestoreKeys
                      wanted={{ key: name }}
                      since={revision - 1}
                      what={inText(shown(name))}
                      onDone={() => setReloads(reloads + 1)}
                    />
                    {folders.has(revision) && (
                      <RestoreKeys
                        wanted={{ prefix: folders.get(revision)! }}
                        since={revision - 1}
                        until={revision}
                        what={inText(shown(folders.get(revision)!))}
                        label="Bring its folder back …"
                        onDone={() => setReloads(reloads + 1)}
                      />
                    )}
                  </td>
                </tr>
              ))}
            </Table>
          )}
        </Paged>
      )}
    </>
  );
}

/** For each revision that has deleted several keys of one folder, the innermost folder that has them all. */
function deletedFolders(deletions: readonly { readonly name: Bytes; readonly revision: number }[]): ReadonlyMap<number, Bytes> {
  const firsts = new Map<number, Bytes>();
  const folders = new Map<number, Bytes>();
  for (const { name, revision } of deletions) {
    const first = firsts.get(revision);
    if (first === undefined) firsts.set(revision, name);
    else folders.set(revision, commonFolder(folders.get(revision) ?? first, name));
  }
  return new Map([...folders].filter(([, folder]) => folder !== EMPTY));
}

function commonFolder(one: Bytes, other: Bytes): Bytes {
  let length = 0;
  while (length < one.length && one[length] === other[length]) length++;
  return one.slice(0, one.slice(0, length).lastIndexOf("/") + 1) as Bytes;
}

function pathFor({ key, end }: Range, text: string): string {
  const keys = `from=${percentOf(key)}${end === ZERO ? "" : `&to=${percentOf(end)}`}`;
  return `/v1/deletions?${keys}&plain&gone${text === "" ? "" : `&contains=${encodeURIComponent(text)}`}`;
}

/** A key may have been deleted several times. Only its last value is offered. */
function latestOf(deletions: readonly Deletion[]): readonly (Omit<Deletion, "key"> & { readonly name: Bytes })[] {
  const found = new Map<Bytes, Deletion>();
  for (const deletion of deletions.toSorted((a, b) => b.revision - a.revision)) {
    const name = bytesOf(deletion.key);
    if (!found.has(name)) found.set(name, deletion);
  }
  return [...found].map(([name, { revision, time, by }]) => ({ name, revision, time, ...(by === undefined ? {} : { by }) }));
}
