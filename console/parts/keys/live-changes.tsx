/** Live list of changes to keys under a prefix, newest first. */
import { useEffect, useState } from "preact/hooks";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import type { WatchBatch } from "../../../core/recipes/client-port.ts";
import { partOf, keySegment, shown } from "../../key-value.ts";
import { Link } from "../../router.tsx";
import { token } from "../../state.ts";
import { follow } from "./changes.ts";
import { Failure, Nothing } from "../failure.tsx";
import { KeyPath } from "./key-path.tsx";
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
  /** null: the connection was lost, so changes may be missing. */
  readonly event: WatchBatch["events"][number] | null;
}

export function LiveChanges({ prefix }: { readonly prefix: Bytes }) {
  const [seen, setSeen] = useState<readonly Seen[]>([]);
  const [isPaused, setPaused] = useState(false);
  const [error, setError] = useState<unknown>(undefined);
  const bearer = token.value;
  useEffect(() => {
    if (isPaused) return;
    let last = 0;
    const add = (events: readonly Seen["event"][]): void => {
      const at = new Date().toLocaleTimeString("en-GB");
      setSeen((before) => {
        last = Math.max(last, before[0]?.id ?? 0);
        return [...events.map((event) => ({ id: ++last, at, event })).toReversed(), ...before].slice(0, CHANGES_MAX);
      });
    };
    return follow(
      { prefix },
      ({ events }) => add(events),
      () => add([null]),
      undefined,
      setError,
    );
  }, [prefix, isPaused, bearer]);
  return (
    <>
      <KeyPath name={prefix} form="live" />
      <div class="bar">
        <button onClick={() => setPaused(!isPaused)}>{isPaused ? "Resume" : "Pause"}</button>
        <button disabled={seen.length === 0} onClick={() => setSeen([])}>
          Clear
        </button>
      </div>
      {error !== undefined && !isPaused && <Failure error={error} />}
      {seen.length === 0 ? (
        (error === undefined || isPaused) && <Nothing>{isPaused ? "Paused." : "Waiting for the next change …"}</Nothing>
      ) : (
        <Table label="Changes" columns={["Time", "Event", "Key", { number: "Revision" }, "Value"]}>
          {seen.map(({ id, at, event }) => (
            <tr key={id} data-change={event === null ? "gap" : shown(event.kv.key)}>
              <td>{at}</td>
              {event === null ? (
                <td colSpan={4} class="nothing">
                  The connection was lost. Some changes may be missing here.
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
                  <td class="mono long">
                    <Name text={event.type === "delete" ? "" : excerptOf(event.kv.value)} />
                  </td>
                </>
              )}
            </tr>
          ))}
        </Table>
      )}
    </>
  );
}

function excerptOf(value: Bytes): string {
  // Cut before decoding, because a value may have a megabyte.
  return `${shown(partOf(value, 0, SHOWN_MAX))}${value.length > SHOWN_MAX ? " …" : ""}`;
}
