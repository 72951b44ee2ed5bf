/** Finds deleted keys by a part of their names, and restores them. */
import { useState } from "preact/hooks";
import type { ItemOf, ReplyOf } from "../../../core/api/v1/reply-types.ts";
import { bytesOf } from "../../../client/wire/v1-messages.ts";
import { type Bytes, EMPTY, ZERO, prefixEnd, successor } from "../../../core/bytes/bytes.ts";
import { type ApiCall, send } from "../../api.ts";
import { nameSegment, keySegment, shown } from "../../key-value.ts";
import { Link, goTo } from "../../router.tsx";
import { AsCurl } from "../action.tsx";
import { RestoreKeys } from "./restore-keys.tsx";
import { By } from "../by.tsx";
import { Nothing, insteadOf } from "../failure.tsx";
import { Name, inText } from "../name.tsx";
import { Paged } from "../paged.tsx";
import { ReadableChanges } from "../history/past-changes.tsx";
import { readableUnder } from "./readable-ranges.ts";
import { type Wanted, pastPath, queryOf } from "../history/past.ts";
import { usePoll } from "../poll.ts";
import { Table } from "../table.tsx";
import { When } from "../when.tsx";

type Found = ReplyOf<"GET /v1/deletions">;
type Deletion = ItemOf<Found["deletions"]>;

export function DeletedKeys({ text }: { readonly text: string }) {
  const [typed, setTyped] = useState(text);
  const [reloads, setReloads] = useState(0);
  const load = async (signal: AbortSignal) => {
    const found = await Promise.all((await readable()).map((wanted) => send<Found>(callFor(wanted, text), signal)));
    return latestOf(found.flatMap(({ deletions }) => deletions));
  };
  const polled = usePoll(load, Infinity, text, reloads);
  const { value: deletions } = polled;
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
        <AsCurl call={callFor(ALL, text)} />
      </form>
      {deletions === undefined && insteadOf(polled, "deleted keys")}
      <ReadableChanges error={polled.error} />
      {deletions?.length === 0 && (
        <Nothing>{text === "" ? "No keys were deleted" : "No deleted key has this in its name"}, as far as the history goes back.</Nothing>
      )}
      {deletions !== undefined && deletions.length > 0 && (
        <Paged items={deletions} what="deleted key">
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

const ALL: Wanted = { prefix: EMPTY };

const callFor = (wanted: Wanted, text: string): ApiCall => ({
  method: "GET",
  path: `/v1/deletions?${queryOf(wanted)}&plain&gone${text === "" ? "" : `&contains=${encodeURIComponent(text)}`}`,
});

/** The keys and prefixes that a restricted user may search. The API accepts no other ranges. */
async function readable(): Promise<readonly Wanted[]> {
  const found = (await readableUnder(EMPTY)).flatMap(({ key, end }): readonly Wanted[] => {
    if (key === ZERO && end === ZERO) return [ALL];
    if (end === successor(key)) return [{ key }];
    return end === prefixEnd(key) ? [{ prefix: key }] : [];
  });
  return found.length === 0 ? [ALL] : found;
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
