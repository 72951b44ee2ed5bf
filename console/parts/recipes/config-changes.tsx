/** The recent changes of a configuration, from which the user chooses the state to roll back to. */
import { useState } from "preact/hooks";
import type { ItemOf, ReplyOf } from "../../../core/api/v1/reply-types.ts";
import { utf8Encode } from "../../../core/bytes/utf8.ts";
import { send } from "../../api.ts";
import { Link } from "../../router.tsx";
import { By } from "../by.tsx";
import { Excerpt } from "../excerpt.tsx";
import { Failure, Nothing, insteadOf } from "../failure.tsx";
import { queryOf } from "../history/past.ts";
import { usePoll } from "../poll.ts";
import { Table } from "../table.tsx";
import { When } from "../when.tsx";
import { nameIn } from "./config-values.ts";

/** The most changes of keys that the API returns. */
const HISTORY_MAX = 1_000;
const ROWS_STEP = 10;

type History = ReplyOf<"GET /v1/history">;
type Origin = Pick<ItemOf<History["changes"]>, "revision" | "time" | "by">;

/** The changes of one revision. Without keys, it stands for the state before the oldest known change. */
interface Version extends Origin {
  readonly keys: string[];
}

interface ConfigChangesProps {
  readonly prefix: string;
  /** The list is reloaded when this changes. */
  readonly asOf: number;
  readonly chosen: number | undefined;
  readonly onChoose: (revision: number) => void;
}

export function ConfigChanges({ prefix, asOf, chosen, onChoose }: ConfigChangesProps) {
  const [rows, setRows] = useState(ROWS_STEP);
  const polled = usePoll((signal) => readVersions(prefix, signal), Infinity, prefix, asOf);
  const { value, error } = polled;
  if (value === undefined) return insteadOf(polled, "the recent changes");
  const { versions, hasMore } = value;
  return (
    <>
      {error !== undefined && <Failure error={error} />}
      {versions.length === 0 && <Nothing>The history has no changes of this configuration.</Nothing>}
      {versions.length > 0 && (
        <Table label="Recent changes" columns={["To revision", "Changed", "When", "By"]}>
          {versions.slice(0, rows).map(({ revision, keys, time, by }, at) => (
            <tr key={revision} data-version={revision}>
              <th scope="row">
                <label>
                  <input type="radio" name="revision" checked={revision === chosen} onChange={() => onChoose(revision)} /> {revision}{" "}
                  {at === 0 && <span class="tag">current</span>}
                </label>
              </th>
              <td class="long">
                {keys.length === 0 ? (
                  <span class="nothing">the state before these changes</span>
                ) : (
                  <Excerpt text={keys.toSorted().join(", ")} />
                )}
              </td>
              <td>{time > 0 && <When ms={time} />}</td>
              <td>{keys.length > 0 && <By of={by} />}</td>
            </tr>
          ))}
        </Table>
      )}
      {versions.length > rows && (
        <button type="button" onClick={() => setRows(rows + ROWS_STEP)}>
          Older changes
        </button>
      )}
      {versions.length <= rows && hasMore && (
        <Nothing>
          Only the last {HISTORY_MAX.toLocaleString("en")} changes of values are listed. The <Link to="past/config">time machine</Link>{" "}
          brings back earlier states.
        </Nothing>
      )}
    </>
  );
}

/** Newest first. */
async function readVersions(
  prefix: string,
  signal: AbortSignal,
): Promise<{ readonly versions: readonly Version[]; readonly hasMore: boolean }> {
  const path = `/v1/history?${queryOf({ prefix: utf8Encode(prefix) })}&limit=${HISTORY_MAX}`;
  const { changes } = await send<History>({ method: "GET", path }, signal);
  const versions: Version[] = [];
  for (const { type, key, ...origin } of changes) {
    const name = typeof key === "string" ? nameIn(prefix, key) : "a binary name";
    if (name === undefined) continue;
    if (versions.at(-1)?.revision !== origin.revision) versions.push({ ...origin, keys: [] });
    versions.at(-1)!.keys.push(type === "delete" ? `${name} (deleted)` : name);
  }
  // The change that led to this state may have been compacted, but the state can still be restored.
  const oldest = versions.at(-1);
  if (oldest !== undefined) versions.push({ revision: oldest.revision - 1, time: 0, keys: [] });
  return { versions, hasMore: changes.length === HISTORY_MAX };
}
