/** Earlier versions of a key, newest first, back to the last compaction, also from before it was deleted. Each can be restored. */
import { useEffect, useMemo, useState } from "preact/hooks";
import type { ReplyOf } from "../../../core/api/v1/reply-types.ts";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { isQuorateError } from "../../../core/errors.ts";
import { v3Read, send } from "../../api.ts";
import { type KeyValueMessage, type RangeMessage, base64Of, bytesOf, percentOf, decodeIfUtf8 } from "../../key-value.ts";
import { readOnly } from "../../state.ts";
import { Difference } from "../editor/difference.tsx";
import { failureMessage } from "../failure.tsx";
import { Table } from "../table.tsx";

const AT_A_TIME = 10;
/** Length of the excerpt of a value. */
const SHOWN_MAX = 120;
const NONE = "There are no earlier versions.";

interface Known {
  /** Newest first, starting with the newest version when the history was opened. */
  readonly versions: readonly KeyValueMessage[];
  /** Why there are no earlier versions. Empty: there may be more. */
  readonly end: string;
}

interface HistoryProps {
  readonly name: Bytes;
  /** The current version. null: the key does not exist. */
  readonly newest: KeyValueMessage | null;
  /** Revision as of which this was read. */
  readonly asOf: number;
  readonly onRestore: (value: Bytes) => void;
}

export function KeyHistory({ name, newest, asOf, onRestore }: HistoryProps) {
  const [known, setKnown] = useState<Known>({ versions: [], end: "" });
  // A deleted key has only its history to show.
  const [wanted, setWanted] = useState(newest === null ? 1 : 0);
  useEffect(() => {
    if (wanted === 0) return;
    const over = new AbortController();
    const versions = known.versions.length > 0 || newest === null ? known.versions : [newest];
    const before = versions.length === 0 ? asOf + 1 : Number(versions.at(-1)!.mod_revision);
    void loadEarlier(name, before, versions.at(-1), over.signal).then((more) => {
      if (!over.signal.aborted) setKnown({ versions: [...versions, ...more.versions], end: more.end });
    });
    return () => over.abort();
  }, [wanted]);
  if (newest === null && known.versions.length === 0 && known.end === "")
    return <p class="nothing loading">Looking for earlier versions …</p>;
  if (newest === null && known.versions.length === 0 && known.end === NONE) return null; // it never existed
  // Versions written since then are not loaded. Only the newest one is shown, followed by the versions that are known.
  const all = newest === null || known.versions[0]?.mod_revision === newest.mod_revision ? known.versions : [newest, ...known.versions];
  return (
    <section aria-label="History">
      <h2>History</h2>
      {known.versions.length > 0 && (
        <Table label="Versions" columns={["Revision", "Version", "Value", { hidden: "Restore" }]}>
          {all.map((kv, at) => (
            <tr key={kv.mod_revision} data-version={kv.version}>
              <td>{kv.mod_revision}</td>
              <td>{kv.version}</td>
              <td class="long">
                <Version kv={kv} before={all[at + 1]} />
              </td>
              <td class="does">
                {kv.mod_revision === newest?.mod_revision ? (
                  <span class="tag">current</span>
                ) : (
                  readOnly.value !== "yes" && <button onClick={() => onRestore(bytesOf(kv.value ?? ""))}>Restore</button>
                )}
              </td>
            </tr>
          ))}
        </Table>
      )}
      {known.end === "" ? (
        <button onClick={() => setWanted(wanted + 1)}>{known.versions.length === 0 ? "Show earlier versions" : "Show more"}</button>
      ) : (
        <p class="nothing">{known.end}</p>
      )}
    </section>
  );
}

const inWords = ({ value = "" }: KeyValueMessage): string => decodeIfUtf8(bytesOf(value)) ?? value;

/** @param before previous version, for the difference. undefined: not loaded */
function Version({ kv, before }: { readonly kv: KeyValueMessage; readonly before: KeyValueMessage | undefined }) {
  const [isOpen, setOpen] = useState(false);
  const text = useMemo(() => inWords(kv), [kv]); // the page renders on each keystroke
  const excerpt = text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)} …` : text;
  if (before === undefined) return <span class="mono">{excerpt}</span>;
  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary class="mono">{excerpt}</summary>
      {isOpen && <Difference title={`Changes since revision ${before.mod_revision}`} before={inWords(before)} after={text} />}
    </details>
  );
}

/**
 * Loads earlier versions one by one, each by reading the key at the revision before the next version.
 * @param before revision before which the versions were written @param last the version of that revision, if the key existed
 */
async function loadEarlier(name: Bytes, before: number, last: KeyValueMessage | undefined, signal: AbortSignal): Promise<Known> {
  const versions: KeyValueMessage[] = [];
  let [at, created] = [before - 1, last];
  let deletions: readonly number[] | undefined;
  try {
    while (versions.length < AT_A_TIME) {
      // Before version 1, or for a missing key, any earlier history ends with a deletion.
      if (created === undefined || created.version === "1") {
        deletions ??= await deletionsOf(name, signal);
        const deleted = deletions.find((revision) => revision <= at);
        if (deleted === undefined) {
          return { versions, end: created === undefined ? NONE : `The key was created at revision ${created.create_revision}.` };
        }
        at = deleted - 1;
      }
      const { kvs } = await send<RangeMessage>(v3Read("kv/range", { key: base64Of(name), revision: String(at) }), signal);
      if (kvs?.[0] === undefined) return { versions, end: NONE };
      versions.push((created = kvs[0]));
      at = Number(created.mod_revision) - 1;
    }
    return { versions, end: "" };
  } catch (error) {
    const isGone = isQuorateError(error) && error.reason === "compacted";
    return { versions, end: isGone ? "Earlier versions were removed by compaction." : failureMessage(error) };
  }
}

/** Revisions at which the key was deleted, newest first. */
async function deletionsOf(name: Bytes, signal: AbortSignal): Promise<readonly number[]> {
  const { deletions } = await send<ReplyOf<"GET /v1/deletions">>({ method: "GET", path: `/v1/deletions?key=${percentOf(name)}` }, signal);
  return deletions.map(({ revision }) => revision);
}
