/** Queues with their message counts. */
import { kindPrefix } from "../../core/recipes/names.ts";
import { nameAt, nameSegment } from "../key-value.ts";
import { useLive } from "../parts/keys/changes.ts";
import { Empty, Failure, insteadOf } from "../parts/failure.tsx";
import { Name } from "../parts/name.tsx";
import { NextPart, partAfter } from "../parts/next-part.tsx";
import { QueueDetails, ageText } from "../parts/recipes/queue-details.tsx";
import { QUEUE_POLL_MS, type QueueState, queueStates } from "../parts/recipes/queue-states.ts";
import { Table } from "../parts/table.tsx";
import { Link } from "../router.tsx";

/** Paths: `queues` and `queues/NAME`. */
export function Queues({ rest }: { readonly rest: string }) {
  return rest === "" ? <AllQueues /> : <QueueDetails key={rest} list="queues" name={nameAt(rest)} />;
}

function AllQueues() {
  const after = partAfter();
  const polled = useLive({ prefix: kindPrefix("queues") }, (signal) => queueStates(signal, after), { key: after, everyMs: QUEUE_POLL_MS });
  const { error } = polled;
  const value = polled.value?.queues;
  if (value === undefined) return insteadOf(polled, "queues");
  const counts = ["Visible", "Delayed", "In flight", "Dead letters", "Oldest"].map((number) => ({ number }));
  return (
    <>
      {error !== undefined && <Failure error={error} />}
      {value.length === 0 && after === "" ? (
        <Empty example={`quorate queue put mails '{"to": "ann"}'`}>There are no queues yet.</Empty>
      ) : (
        <Table label="Queues" columns={["Queue", ...counts]}>
          {value.map(({ name, state }) => (
            <tr key={name} data-queue={name}>
              <th scope="row" class="mono">
                <Link to={`queues/${nameSegment(name)}`}>
                  <Name text={name} />
                </Link>
                {state?.held !== undefined && (
                  <small>
                    {" "}
                    waits for <Name text={state.held.waitsFor} />
                  </small>
                )}
              </th>
              {state === undefined ? <td colSpan={5}>unknown</td> : <Counts state={state} />}
            </tr>
          ))}
        </Table>
      )}
      <NextPart page="queues" last={polled.value?.last} />
    </>
  );
}

function Counts({ state: { visible, delayed, inFlight, dead, oldestAgeMs } }: { readonly state: QueueState }) {
  return (
    <>
      <td class="number">{visible.toLocaleString("en")}</td>
      <td class="number">{delayed.toLocaleString("en")}</td>
      <td class="number">{inFlight.toLocaleString("en")}</td>
      <td class="number">{dead === 0 ? 0 : <span class="tag bad">{dead.toLocaleString("en")}</span>}</td>
      <td class="number">{ageText(oldestAgeMs)}</td>
    </>
  );
}
