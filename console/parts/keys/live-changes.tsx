/** Live list of changes to keys under a prefix, newest first. */
import { useEffect, useState } from "preact/hooks";
import type { WatchBatch } from "../../../core/recipes/client-port.ts";
import { partOf, keyAt, keySegment, shown } from "../../key-value.ts";
import { Link } from "../../router.tsx";
import { token } from "../../state.ts";
import { followReadable } from "./changes.ts";
import { Failure, Nothing } from "../failure.tsx";
import { KeyPath } from "./key-path.tsx";
import { OnlyReadable } from "./readable-keys.tsx";
import { Name } from "../name.tsx";
import { Table } from "../table.tsx";

/** Maximum number of changes shown. */
const CHANGES_MAX = 200;
/** Bytes of a value shown in the list. */
const SHOWN_MAX = 160;

interface Seen {
  /** Increases with each change. */
  readonly id: number;
  readonly at: string;
  /** A change, or a text that says why some are missing. */
  readonly event: WatchBatch["events"][number] | string;
}

/** @param props.rest the prefix, as it is in the path */
export function LiveChanges({ rest }: { readonly rest: string }) {
  const prefix = keyAt(rest);
  const [seen, setSeen] = useState<readonly Seen[]>([]);
  const [isPaused, setPaused] = useState(false);
  const [error, setError] = useState<unknown>(undefined);
  const bearer = token.value;
  const add = (events: readonly Seen["event"][]): void => {
    const at = new Date().toLocaleTimeString("en-GB");
    setSeen((before) => {
      const last = before[0]?.id ?? 0;
      return [...events.map((event, n) => ({ id: last + n + 1, at, event })).toReversed(), ...before].slice(0, CHANGES_MAX);
    });
  };
  useEffect(() => {
    if (isPaused) return;
    return followReadable(
      { prefix },
      ({ events }) => add(events),
      () => add(["The connection was lost. Some changes may be missing here."]),
      undefined,
      setError,
    );
  }, [prefix, isPaused, bearer]);
  const togglePause = (): void => {
    if (isPaused) add(["Changes during the pause are missing here."]);
    setPaused(!isPaused);
  };
  return (
    <>
      <KeyPath name={prefix} form="live" />
      <div class="bar">
        <button onClick={togglePause}>{isPaused ? "Resume" : "Pause"}</button>
        <button disabled={seen.length === 0} onClick={() => setSeen([])}>
          Clear
        </button>
      </div>
      {error !== undefined && !isPaused && <Failure error={error} />}
      <OnlyReadable prefix={prefix} />
      {(seen[0]?.id ?? 0) > CHANGES_MAX && (
        <Nothing>
          Only the latest {CHANGES_MAX} changes are listed. See the <Link to={`past/changes/${keySegment(prefix)}`}>time machine</Link> for
          earlier ones.
        </Nothing>
      )}
      {seen.length === 0 ? (
        (error === undefined || isPaused) && <Nothing>{isPaused ? "Paused." : "Waiting for the next change …"}</Nothing>
      ) : (
        <Table label="Changes" columns={["Time", "Event", "Key", { number: "Revision" }, "Value"]}>
          {seen.map(({ id, at, event }) => (
            <tr key={id} data-change={typeof event === "string" ? "gap" : shown(event.kv.key)}>
              <td>{at}</td>
              {typeof event === "string" ? (
                <td colSpan={4} class="nothing">
                  {event}
                </td>
              ) : (
                <>
                  <td>
                    <span class={`tag ${event.type === "delete" ? "bad" : "good"}`}>{event.type}</span>
                  </td>
                  <td class="mono long">
                    <Link to={`keys/key/${keySegment(event.kv.key)}`}>
                      <Name text={shown(event.kv.key)} />
                    </Link>
                  </td>
                  <td class="number">{event.kv.modRevision}</td>
                  <td class="mono long">{event.type === "put" && <Excerpt kv={event.kv} />}</td>
                </>
              )}
            </tr>
          ))}
        </Table>
      )}
    </>
  );
}

function Excerpt({ kv: { key, value, modRevision } }: Pick<WatchBatch["events"][number], "kv">) {
  // Cut before decoding, because a value may have a megabyte.
  const start = <Name text={shown(partOf(value, 0, SHOWN_MAX))} />;
  return value.length > SHOWN_MAX ? <Link to={`past/key/${keySegment(key)}?at=${modRevision}`}>{start} …</Link> : start;
}
