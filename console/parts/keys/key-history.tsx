/** Earlier versions of a key, newest first, back to the last compaction, also from before it was deleted. Each can be restored. */
import { useMemo, useRef, useState } from "preact/hooks";
import type { ReplyOf } from "../../../core/api/v1/reply-types.ts";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { isQuorateError } from "../../../core/errors.ts";
import { send } from "../../api.ts";
import { percentOf } from "../../key-value.ts";
import { readOnly } from "../../state.ts";
import { AskFirst } from "../ask-first.tsx";
import { CutCode } from "../editor/cut-code.tsx";
import { Difference } from "../editor/difference.tsx";
import { Failure } from "../failure.tsx";
import { usePoll } from "../poll.ts";
import { Table } from "../table.tsx";
import { editableOf } from "./editable-value.ts";
import { type KeyVersion, readKey } from "./key-version.ts";

const AT_A_TIME = 10;
/** Length of the excerpt of a value. */
const SHOWN_MAX = 120;
const NONE = "There are no earlier versions.";

interface Known {
  /** Newest first, without gaps. */
  readonly versions: readonly KeyVersion[];
  /** Why there are no earlier versions. Empty: there may be more. */
  readonly end: string;
}

interface HistoryProps {
  readonly name: Bytes;
  /** The current version. null: the key does not exist. */
  readonly newest: KeyVersion | null;
  /** Revision as of which this was read. */
  readonly asOf: number;
  /** Whether the editor has unsaved changes. */
  readonly isEdited: boolean;
  readonly onRestore: (version: KeyVersion) => void;
}

export function KeyHistory({ name, newest, asOf, isEdited, onRestore }: HistoryProps) {
  // A deleted key has only its history to show.
  const [count, setCount] = useState(newest === null ? AT_A_TIME : 0);
  const wanted = useRef<Wanted>({ name, newest, asOf, count, known: [] });
  // Both terms only grow, so the sum changes with either.
  const { value: known, error } = usePoll((signal) => loadVersions(wanted.current, signal), Infinity, name, asOf + count);
  const { versions = [], end = "" } = known ?? {};
  wanted.current = { name, newest, asOf, count, known: versions };
  if (newest === null && known === undefined && error === undefined) return <p class="nothing loading">Looking for earlier versions …</p>;
  if (newest === null && versions.length === 0 && end === NONE) return null; // it never existed
  return (
    <section aria-label="History">
      <h2>History</h2>
      {versions.length > 0 && (
        <Table label="Versions" columns={["Revision", "Version", "Value", { hidden: "Restore" }]}>
          {versions.map((kv, at) => (
            <tr key={kv.modRevision} data-version={kv.version}>
              <td>{kv.modRevision}</td>
              <td>{kv.version}</td>
              <td class="long">
                <Version kv={kv} before={versions[at + 1]} />
              </td>
              <td class="does">
                {kv.modRevision === newest?.modRevision ? (
                  <span class="tag">current</span>
                ) : (
                  readOnly.value !== "yes" && (
                    <AskFirst
                      label="Restore"
                      question={isEdited ? "Replace your unsaved changes?" : undefined}
                      onClick={() => onRestore(kv)}
                    >
                      The editor gets the value of revision {kv.modRevision} instead of what it has now.
                    </AskFirst>
                  )
                )}
              </td>
            </tr>
          ))}
        </Table>
      )}
      {error !== undefined && <Failure error={error} />}
      {end === "" ? (
        <button onClick={() => setCount(count + AT_A_TIME)}>{versions.length === 0 ? "Show earlier versions" : "Show more"}</button>
      ) : (
        <p class="nothing">{end}</p>
      )}
    </section>
  );
}

const inWords = (kv: KeyVersion): string => String(editableOf(kv).text);

/** @param before previous version, for the difference. undefined: not loaded */
function Version({ kv, before }: { readonly kv: KeyVersion; readonly before: KeyVersion | undefined }) {
  const [isOpen, setOpen] = useState(false);
  const text = useMemo(() => inWords(kv), [kv]); // the page renders on each keystroke
  const isCut = text.length > SHOWN_MAX;
  if (before === undefined && !isCut) return <span class="mono">{text}</span>;
  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary class="mono">{isCut ? `${text.slice(0, SHOWN_MAX)} …` : text}</summary>
      {isOpen && before !== undefined && (
        <Difference title={`Changes since revision ${before.modRevision}`} before={inWords(before)} after={text} />
      )}
      {isOpen && isCut && <CutCode text={text} />}
    </details>
  );
}

interface Wanted extends Omit<HistoryProps, "isEdited" | "onRestore"> {
  /** Number of versions before the newest one. */
  readonly count: number;
  /** The result of the last load, which need not be read again. */
  readonly known: Known["versions"];
}

/** Loads the versions one by one, each by reading the key at the revision before the next version. @throws QuorateError */
async function loadVersions({ name, newest, asOf, count, known }: Wanted, signal: AbortSignal): Promise<Known> {
  if (count === 0) return { versions: [], end: "" };
  const versions = newest === null ? [] : [newest];
  const previous = new Map(known.map(({ modRevision }, at) => [modRevision, known[at + 1]]));
  let deletions: readonly number[] | undefined;
  try {
    for (let loaded = 0; loaded < count; loaded++) {
      const next = versions.at(-1);
      let at = next === undefined ? asOf : next.modRevision - 1;
      // Before version 1, or for a missing key, any earlier history ends with a deletion.
      if (next === undefined || next.version === 1) {
        deletions ??= await deletionsOf(name, signal);
        const deleted = deletions.find((revision) => revision <= at);
        if (deleted === undefined)
          return { versions, end: next === undefined ? NONE : `The key was created at revision ${next.createRevision}.` };
        at = deleted - 1;
      }
      const kv = (next && previous.get(next.modRevision)) ?? (await readKey(name, signal, at)).kv;
      if (kv === null) return { versions, end: NONE };
      versions.push(kv);
    }
    return { versions, end: "" };
  } catch (error) {
    if (!isQuorateError(error) || error.reason !== "compacted") throw error;
    return { versions, end: "Earlier versions were removed by compaction." };
  }
}

/** Revisions at which the key was deleted, newest first. */
async function deletionsOf(name: Bytes, signal: AbortSignal): Promise<readonly number[]> {
  const { deletions } = await send<ReplyOf<"GET /v1/deletions">>({ method: "GET", path: `/v1/deletions?key=${percentOf(name)}` }, signal);
  return deletions.map(({ revision }) => revision);
}
