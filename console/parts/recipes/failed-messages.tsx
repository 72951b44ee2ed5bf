/** What has failed in a queue, grouped by error, with the buttons to retry and to purge. */
import type { ApiCall } from "../../api.ts";
import { Confirm } from "../action.tsx";
import { Excerpt } from "../excerpt.tsx";
import { Nothing } from "../failure.tsx";
import { Name, inText } from "../name.tsx";
import { Paged } from "../paged.tsx";
import { Table } from "../table.tsx";
import { counted } from "../units.ts";
import { When } from "../when.tsx";
import type { FailedMessage, FailureBatch, FailureCursor, FailureGroup } from "./failures.ts";
import { bodyText } from "./messages.ts";
import type { QueueState } from "./queue-states.ts";

/** Errors per page, and messages per page of an error. Few, so that one error does not push the others off the screen. */
const ROWS = 5;

interface QueueProps {
  readonly queue: string;
  readonly onDone: () => void;
}

interface TotalsProps extends QueueProps {
  readonly state: QueueState;
  /** undefined if unknown. */
  readonly retrying: number | undefined;
}

interface FailedMessagesProps extends TotalsProps {
  readonly batch: FailureBatch;
  /** The cursors that have led to this batch. Empty for the first one. */
  readonly cursors: readonly FailureCursor[];
  readonly onMove: (cursors: readonly FailureCursor[]) => void;
}

/** The requests for all dead letters affect those of the state that the dialog has shown. */
function callsFor(queue: string) {
  const path = `/v1/queues/${encodeURIComponent(queue)}`;
  const seen = ({ dead, revision }: QueueState): string => `count=${dead}&revision=${revision}`;
  // The access test finds the console's requests by these literals.
  return {
    retryOne: (id: string, isDead: boolean): ApiCall =>
      isDead ? { method: "POST", path: `${path}/dead/${id}/redrive` } : { method: "POST", path: `${path}/retries/${id}/run` },
    runRetries: (): ApiCall => ({ method: "POST", path: `${path}/retries/run` }),
    retryDead: (state: QueueState): ApiCall => ({ method: "POST", path: `${path}/dead/redrive?${seen(state)}` }),
    purgeDead: (state: QueueState): ApiCall => ({ method: "DELETE", path: `${path}/dead?${seen(state)}` }),
  };
}

interface Counted {
  readonly count: number;
}

/** The messages that a request has affected. @throws Error if there are none */
function countIn(reply: unknown): string {
  const { count } = reply as Counted;
  if (count === 0) throw new Error("Nothing was changed, because no such message is left.");
  return counted(count, "message");
}

/** Shows one batch of the failures. The buttons above it apply to all. */
export function FailedMessages({ batch: { groups, next }, cursors, onMove, ...totals }: FailedMessagesProps) {
  const { queue, state, retrying, onDone } = totals;
  const total = state.dead + (retrying ?? 0);
  if (total === 0) return <Nothing>There are no dead letters.{retrying === 0 && " No message waits for a retry."}</Nothing>;
  const shown = groups.reduce((sum, { messages }) => sum + messages.length, 0);
  return (
    <section aria-label="Failures">
      <h2>Failures</h2>
      <ActionsForAll {...totals} />
      {(next !== undefined || cursors.length > 0) && (
        <div class="bar">
          <span class="nothing" role="status">
            These groups cover {shown} of {counted(total, "message")}.
          </span>
          <button disabled={cursors.length === 0} onClick={() => onMove(cursors.slice(0, -1))}>
            Show earlier
          </button>
          <button disabled={next === undefined} onClick={() => next && onMove([...cursors, next])}>
            Show later
          </button>
        </div>
      )}
      <Paged key={cursors.length} items={groups} what="error" rows={ROWS}>
        {(page) => page.map((group) => <Group key={group.error} group={group} queue={queue} onDone={onDone} />)}
      </Paged>
    </section>
  );
}

function ActionsForAll({ queue, state, retrying = 0, onDone }: TotalsProps) {
  const calls = callsFor(queue);
  return (
    <div class="bar">
      {retrying > 0 && (
        <Confirm
          trigger="Run all retries now …"
          title={`Run the retries of ${inText(queue)} now?`}
          label="Retry now"
          danger={false}
          call={calls.runRetries()}
          done={(reply) => `Ended the wait of ${countIn(reply)}.`}
          onDone={onDone}
        >
          This ends the wait of all that are retrying, currently {counted(retrying, "message")}. Messages that were delayed on purpose stay
          delayed.
        </Confirm>
      )}
      {state.dead > 0 && (
        <>
          <Confirm
            trigger="Retry all dead letters …"
            title={`Retry the dead letters of ${inText(queue)}?`}
            label="Retry now"
            danger={false}
            call={calls.retryDead(state)}
            done={(reply) => `Returned ${countIn(reply)} to the queue.`}
            onDone={onDone}
          >
            This returns {counted(state.dead, "message")} to the queue, to start again from the first attempt. Later dead letters stay.
          </Confirm>
          <Confirm
            trigger="Purge dead letters …"
            title={`Purge the dead letters of ${inText(queue)}?`}
            label="Purge"
            call={calls.purgeDead(state)}
            done={(reply) => `Purged ${countIn(reply)}.`}
            onDone={onDone}
          >
            This deletes {counted(state.dead, "message")} and cannot be undone. Later dead letters stay.
          </Confirm>
        </>
      )}
    </div>
  );
}

function Group({ group: { error, messages }, ...rest }: QueueProps & { readonly group: FailureGroup }) {
  const dead = messages.filter(({ isDead }) => isDead).length;
  return (
    <div class="card" data-failure>
      <div class="bar">
        {dead > 0 && <span class="tag bad">{dead} dead</span>}
        {dead < messages.length && <span class="tag warn">{messages.length - dead} retrying</span>}
      </div>
      {error === "" ? (
        <Nothing>No error was recorded, or reading it needs the permission to manage the queue.</Nothing>
      ) : (
        <p class="mono error-text">
          <Name text={error} />
        </p>
      )}
      <Paged items={messages} what="message" rows={ROWS}>
        {(page) => (
          <Table
            label={`Messages that failed like ${messages[0]!.id}`}
            columns={["ID", { number: "Deliveries" }, "Body", "Next attempt", { hidden: "Actions" }]}
          >
            {page.map((message) => (
              <Row key={`${message.id} ${message.isDead}`} message={message} {...rest} />
            ))}
          </Table>
        )}
      </Paged>
    </div>
  );
}

function Row({
  message: { id, deliveries, body, dueAtMs, failedAtMs, isDead },
  queue,
  onDone,
}: QueueProps & { readonly message: FailedMessage }) {
  return (
    <tr data-message={isDead ? "Dead" : "Retrying"}>
      <th scope="row" class="mono">
        {id}
      </th>
      <td class="number">{deliveries}</td>
      <td class="mono long">
        <Excerpt text={bodyText(body)} />
      </td>
      <td>
        {dueAtMs === undefined ? "never (dead)" : <When ms={dueAtMs} />}
        {failedAtMs !== undefined && (
          <small>
            failed <When ms={failedAtMs} />
          </small>
        )}
      </td>
      <td class="does">
        <Confirm
          trigger="Retry now …"
          title={`Retry message ${id} now?`}
          label="Retry now"
          danger={false}
          call={callsFor(queue).retryOne(id, isDead)}
          done="Returned the message to the queue."
          onDone={onDone}
        >
          It returns to its place in the queue, {isDead ? "as if it had never been delivered" : "without waiting for its next attempt"}.
        </Confirm>
      </td>
    </tr>
  );
}
