/** The last publications of a configuration, from which the user chooses the state to roll back to. */
import { useState } from "preact/hooks";
import type { ItemOf, ReplyOf } from "../../../core/api/v1/reply-types.ts";
import { send } from "../../api.ts";
import { Confirm } from "../action.tsx";
import { By } from "../by.tsx";
import { Excerpt } from "../excerpt.tsx";
import { Failure, Nothing, insteadOf } from "../failure.tsx";
import { usePoll } from "../poll.ts";
import { Table } from "../table.tsx";
import { When } from "../when.tsx";

const ROWS_STEP = 10;

type History = ReplyOf<"GET /v1/config/{name}/.history">;
type Publication = ItemOf<History["publications"]>;

interface ConfigChangesProps {
  /** The name of the configuration, percent-encoded. */
  readonly path: string;
  /** The list is reloaded when this changes. */
  readonly asOf: number;
  readonly chosen: number | undefined;
  readonly onChoose: (revision: number) => void;
}

export function ConfigChanges({ path, asOf, chosen, onChoose }: ConfigChangesProps) {
  const [rows, setRows] = useState(ROWS_STEP);
  const [erasures, setErasures] = useState(0);
  const load = (signal: AbortSignal) => send<History>({ method: "GET", path: `/v1/config/${path}/.history` }, signal);
  const polled = usePoll(load, Infinity, path, asOf + erasures);
  const { value, error } = polled;
  if (value === undefined) return insteadOf(polled, "the recent changes");
  const oldest = value.publications.at(-1);
  // The publication that led to this state is no longer known, but the state can still be restored.
  const before: Publication[] = oldest === undefined ? [] : [{ revision: oldest.revision - 1, time: 0, set: [], deleted: [], kept: true }];
  const versions = [...value.publications, ...before];
  return (
    <>
      {error !== undefined && <Failure error={error} />}
      {versions.length === 0 && <Nothing>The history has no changes of this configuration.</Nothing>}
      {versions.length > 0 && (
        <Table label="Recent changes" columns={["To revision", "Changed", "When", "By"]}>
          {versions.slice(0, rows).map(({ revision, set, deleted, time, by, kept }, at) => {
            const keys = [...set, ...deleted.map((key) => `${key} (deleted)`)];
            return (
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
                  {!kept && <small>not kept: it cannot be undone after a compaction</small>}
                </td>
                <td>{time > 0 && <When ms={time} />}</td>
                <td>{keys.length > 0 && <By of={by} />}</td>
              </tr>
            );
          })}
        </Table>
      )}
      <div class="bar">
        {versions.length > rows && (
          <button type="button" onClick={() => setRows(rows + ROWS_STEP)}>
            Older changes
          </button>
        )}
        {value.publications.some(({ kept }) => kept) && (
          <Confirm
            trigger="Erase the history …"
            title="Erase the history of this configuration?"
            label="Erase"
            danger
            call={{ method: "POST", path: `/v1/config/${path}/.history/erase` }}
            done="Erased. The earlier values are gone after the next compaction."
            onDone={() => setErasures(erasures + 1)}
          >
            The current values stay. Earlier ones remain in the history of the store until that is compacted. After that, they cannot be
            restored, and a process that starts while a value is invalid fails.
          </Confirm>
        )}
      </div>
    </>
  );
}
