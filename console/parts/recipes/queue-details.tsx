/** The page of a queue or a job: its failures first, then its push target and its other messages. */
import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { TargetAttempt, TargetState } from "../../../client/tiny.ts";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { STATE, queueKey } from "../../../core/recipes/queues/queue-keys.ts";
import { send } from "../../api.ts";
import { keySegment } from "../../key-value.ts";
import { Link } from "../../router.tsx";
import { AsCurl } from "../action.tsx";
import { Excerpt } from "../excerpt.tsx";
import { Failure, Nothing, insteadOf } from "../failure.tsx";
import { useLive } from "../keys/changes.ts";
import { Name } from "../name.tsx";
import { Table } from "../table.tsx";
import { counted, duration } from "../units.ts";
import { FailedMessages } from "./failed-messages.tsx";
import { type FailureCursor, readFailures } from "./failures.ts";
import { type Message, bodyText } from "./messages.ts";
import { PushAttempts } from "./push-attempts.tsx";
import { PushTarget } from "./push-target.tsx";
import { type QueueState, countRetries, getQueue as get, unlessUnknown } from "./queue-states.ts";

/** Polling is needed because delays and visibility timeouts expire without a key change. */
export const QUEUE_POLL_MS = 5_000;
const PEEKED = 20;

/** The age of the oldest message. */
export const ageText = (ms: number | null): string => (ms === null ? "–" : duration(Math.round(ms / 1_000)));

async function readQueue(name: string, cursors: readonly FailureCursor[], signal: AbortSignal) {
  const path = encodeURIComponent(name);
  const state = await send<QueueState>(get(path), signal);
  const [messages, flying, retrying, condition, target] = await Promise.all([
    send<readonly Message[]>(get(`${path}/messages?limit=${PEEKED}`), signal),
    send<readonly Message[]>(get(`${path}/flight?limit=${PEEKED}`), signal),
    countRetries(name, state, signal),
    // Most queues have no condition, and no target.
    send<{ readonly kind: string; readonly open: boolean }>(get(`${path}/condition`), signal).catch(unlessUnknown),
    send<TargetState>(get(`${path}/target`), signal).catch(unlessUnknown),
  ]);
  const attempts = target && (await send<readonly TargetAttempt[]>(get(`${path}/target/attempts`), signal).catch(unlessUnknown));
  const batch = await readFailures(name, { dead: state.dead, retries: retrying ?? 0 }, cursors.at(-1) ?? {}, signal);
  return { state, messages, flying, retrying, batch, cursors, condition, target, attempts, asOf: state.revision };
}

interface QueueDetailsProps {
  readonly name: string;
  /** The list that the page links back to. */
  readonly list: "queues" | "jobs";
  /** Shown above the push target. */
  readonly children?: ComponentChildren;
}

/** Reloads after each change of the queue. */
export function QueueDetails({ name, list, children }: QueueDetailsProps) {
  const [reloads, setReloads] = useState(0);
  const [cursors, setCursors] = useState<readonly FailureCursor[]>([]);
  const options = { key: JSON.stringify(cursors), everyMs: QUEUE_POLL_MS, changes: reloads };
  const polled = useLive({ prefix: queueKey(name, "") }, (signal) => readQueue(name, cursors, signal), options);
  // The page stays while another batch of failures loads.
  const { last, error } = polled;
  const isPastEnd = cursors.length > 0 && polled.value?.batch.groups.length === 0;
  useEffect(() => void (isPastEnd && setCursors([])), [isPastEnd]);
  if (last === undefined) return insteadOf(polled, "the queue");
  const { state, messages, flying, retrying, batch, condition, target, attempts = [] } = last;
  const reload = (): void => setReloads(reloads + 1);
  return (
    <>
      <p class="path mono">
        <Link to={list}>all {list}</Link>
        <strong>
          <Name text={name} />
        </strong>
      </p>
      {error !== undefined && <Failure error={error} />}
      {condition !== undefined && !condition.open && (
        <p class="notice" role="status">
          Delivery is paused because the queue's condition ({condition.kind}) is not met.
        </p>
      )}
      {target === undefined && condition === undefined && state.visible + state.delayed + state.inFlight + state.dead === 0 && (
        <p class="notice">No queue of this name has a message or a push target. If you expect one, check the name.</p>
      )}
      <FailedMessages
        queue={name}
        state={state}
        retrying={retrying}
        batch={batch}
        cursors={last.cursors}
        onMove={setCursors}
        onDone={reload}
      />
      <Tiles state={state} />
      {children}
      {target !== undefined && <PushTarget queue={name} target={target} onDone={reload} />}
      {attempts.length > 0 && <PushAttempts attempts={attempts} />}
      <h2>Next messages</h2>
      {messages.length === 0 ? <Nothing>There are no visible messages.</Nothing> : <Messages of="Next" messages={messages} />}
      <Others shown={messages.length} count={state.visible} prefix={queueKey(name, STATE.visible)} />
      <div class="bar">
        <AsCurl call={get(`${encodeURIComponent(name)}/messages?limit=${PEEKED}`)} />
      </div>
      <h2>Messages in flight</h2>
      {flying.length === 0 ? <Nothing>No consumer has a message now.</Nothing> : <Messages of="In flight" messages={flying} />}
      <Others shown={flying.length} count={state.inFlight} prefix={queueKey(name, STATE.inFlight)} />
    </>
  );
}

/** Only dead letters and retries can be read page by page. The others are all in the keys of the queue. */
function Others({ shown, count, prefix }: { readonly shown: number; readonly count: number; readonly prefix: Bytes }) {
  if (shown === 0 || count <= shown) return null;
  return (
    <Nothing>
      These are the first {shown} of {counted(count, "message")}. <Link to={`keys/tree/${keySegment(prefix)}`}>Show all as keys</Link>
    </Nothing>
  );
}

function Tiles({ state }: { readonly state: QueueState }) {
  return (
    <dl class="tiles">
      {Object.entries({ Visible: state.visible, Delayed: state.delayed, "In flight": state.inFlight }).map(([label, count]) => (
        <div key={label} data-tile={label}>
          <dt>{label}</dt>
          <dd>{count.toLocaleString("en")}</dd>
        </div>
      ))}
      <div data-tile="Dead">
        <dt>Dead letters</dt>
        <dd class={state.dead > 0 ? "bad" : ""}>{state.dead.toLocaleString("en")}</dd>
      </div>
      <div data-tile="Oldest">
        <dt>Oldest</dt>
        <dd>{ageText(state.oldestAgeMs)}</dd>
      </div>
    </dl>
  );
}

function Messages({ of, messages }: { readonly of: "Next" | "In flight"; readonly messages: readonly Message[] }) {
  const more = of === "Next" ? [] : ["Consumer", "Returns in"];
  return (
    <Table label={`${of} messages`} columns={["ID", { number: "Priority" }, { number: "Deliveries" }, "Body", ...more]}>
      {messages.map(({ id, body, deliveries, priority, consumer = "", until = 0 }) => (
        <tr key={id} data-message={of}>
          <th scope="row" class="mono">
            {id}
          </th>
          <td class="number">{priority}</td>
          <td class="number">{deliveries}</td>
          <td class="mono long">
            <Excerpt text={bodyText(body)} />
          </td>
          {of === "In flight" && (
            <>
              <td>
                <Name text={consumer} />
              </td>
              <td>{duration(Math.max(0, Math.round((until - Date.now()) / 1_000)))}</td>
            </>
          )}
        </tr>
      ))}
    </Table>
  );
}
