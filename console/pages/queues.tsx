/** Queues with their message counts, and the page of a single queue: next messages, dead messages, condition and push target. */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { TargetAttempt, TargetState } from "../../client/client.ts";
import { kindPrefix } from "../../core/recipes/names.ts";
import { STATE, queueKey } from "../../core/recipes/queues/queue-keys.ts";
import { type ApiCall, v3Write, send } from "../api.ts";
import { nameAt, nameSegment, rangeUnder } from "../key-value.ts";
import { Action, AsCurl, Confirm } from "../parts/action.tsx";
import { useLive } from "../parts/keys/changes.ts";
import { Empty, Failure, Nothing, insteadOf } from "../parts/failure.tsx";
import { Name, inText } from "../parts/name.tsx";
import { NAMES_MAX } from "../parts/recipes/names-of.ts";
import { PushAttempts } from "../parts/recipes/push-attempts.tsx";
import { PushTarget } from "../parts/recipes/push-target.tsx";
import { type QueueState, getQueue as get, queueStates, unlessUnknown } from "../parts/recipes/queue-states.ts";
import { Table } from "../parts/table.tsx";
import { counted, duration } from "../parts/units.ts";
import { Link } from "../router.tsx";

/** Polling is needed because delays and visibility timeouts expire without a key change. */
const EVERY_MS = 5_000;
const PEEKED = 20;
/** Length of the excerpt of a message body. */
const SHOWN_MAX = 200;

interface Message {
  readonly id: string;
  readonly body: string | { readonly base64: string };
  readonly deliveries: number;
  readonly priority: number;
  readonly reason?: string;
  /** Set for a message in flight. */
  readonly consumer?: string;
  /** Redelivery time, in milliseconds since 1970. */
  readonly until?: number;
}

/** Paths: `queues` and `queues/NAME`. */
export function Queues({ rest }: { readonly rest: string }) {
  return rest === "" ? <AllQueues /> : <OneQueue key={rest} name={nameAt(rest)} />;
}

function AllQueues() {
  const polled = useLive({ prefix: kindPrefix("queues") }, queueStates, { everyMs: EVERY_MS });
  const { error } = polled;
  const value = polled.value?.queues;
  if (value === undefined) return insteadOf(polled, "queues");
  const counts = ["Visible", "Delayed", "In flight", "Dead", "Oldest"].map((number) => ({ number }));
  return (
    <>
      {error !== undefined && <Failure error={error} />}
      {value.length === NAMES_MAX && <Nothing>{`Showing the first ${NAMES_MAX} queues. The others are at /console/queues/NAME.`}</Nothing>}
      {value.length === 0 ? (
        <Empty example={`quorate queue put mails '{"to": "ann"}'`}>There are no queues yet.</Empty>
      ) : (
        <Table label="Queues" columns={["Queue", ...counts]}>
          {value.map(({ name, state }) => (
            <tr key={name} data-queue={name}>
              <th scope="row" class="mono">
                <Link to={`queues/${nameSegment(name)}`}>
                  <Name text={name} />
                </Link>
              </th>
              {state === undefined ? <td colSpan={5}>unknown</td> : <Counts state={state} />}
            </tr>
          ))}
        </Table>
      )}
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

const ageText = (ms: number | null): string => (ms === null ? "–" : duration(Math.round(ms / 1_000)));

function OneQueue({ name }: { readonly name: string }) {
  const path = encodeURIComponent(name);
  const [reloads, setReloads] = useState(0);
  const load = async (signal: AbortSignal) => {
    const state = await send<QueueState>(get(path), signal);
    const [messages, flying, dead, condition, target] = await Promise.all([
      send<readonly Message[]>(get(`${path}/messages?limit=${PEEKED}`), signal),
      send<readonly Message[]>(get(`${path}/flight?limit=${PEEKED}`), signal),
      send<readonly Message[]>(get(`${path}/dead?limit=${PEEKED}`), signal),
      // Most queues have no condition, and no target.
      send<{ readonly kind: string; readonly open: boolean }>(get(`${path}/condition`), signal).catch(unlessUnknown),
      send<TargetState>(get(`${path}/target`), signal).catch(unlessUnknown),
    ]);
    const attempts = target && (await send<readonly TargetAttempt[]>(get(`${path}/target/attempts`), signal).catch(unlessUnknown));
    return { state, messages, flying, dead, condition, target, attempts, asOf: state.revision };
  };
  const polled = useLive({ prefix: queueKey(name, "") }, load, { everyMs: EVERY_MS, changes: reloads });
  const { value, error } = polled;
  if (value === undefined) return insteadOf(polled, "the queue");
  const { state, messages, flying, dead, condition, target, attempts = [] } = value;
  const reload = (): void => setReloads(reloads + 1);
  return (
    <>
      <p class="path mono">
        <Link to="queues">all queues</Link>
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
      <dl class="tiles">
        {Object.entries({ Visible: state.visible, Delayed: state.delayed, "In flight": state.inFlight }).map(([label, count]) => (
          <div key={label} data-tile={label}>
            <dt>{label}</dt>
            <dd>{count.toLocaleString("en")}</dd>
          </div>
        ))}
        <div data-tile="Dead">
          <dt>Dead</dt>
          <dd class={state.dead > 0 ? "bad" : ""}>{state.dead.toLocaleString("en")}</dd>
        </div>
        <div data-tile="Oldest">
          <dt>Oldest</dt>
          <dd>{ageText(state.oldestAgeMs)}</dd>
        </div>
      </dl>
      {target !== undefined && <PushTarget queue={name} target={target} onDone={reload} />}
      {attempts.length > 0 && <PushAttempts attempts={attempts} />}
      <h2>Next messages</h2>
      {messages.length === 0 ? <Nothing>There are no visible messages.</Nothing> : <Messages of="Next" messages={messages} />}
      <div class="bar">
        <AsCurl call={get(`${path}/messages?limit=${PEEKED}`)} />
      </div>
      <h2>Messages in flight</h2>
      {flying.length === 0 ? <Nothing>No consumer has a message now.</Nothing> : <Messages of="In flight" messages={flying} />}
      <h2>Dead messages</h2>
      {dead.length === 0 ? (
        <Nothing>There are no dead messages.</Nothing>
      ) : (
        <Messages of="Dead" messages={dead} again={(id) => <Redeliver path={path} id={id} onDone={reload} />} />
      )}
      {/* The count can be older than the list, and then a purge would be refused. */}
      {dead.length > 0 && state.dead > 0 && (
        <div class="bar">
          <Action
            label="Deliver all again"
            call={{ method: "POST", path: `/v1/queues/${path}/dead/redrive` }}
            done="Returned the dead messages to the queue."
            onDone={reload}
          />
          <Confirm
            trigger="Purge …"
            title={`Purge the dead messages of ${inText(name)}?`}
            label="Purge"
            call={purge(name, state)}
            done="Purged the dead messages."
            onDone={reload}
          >
            This deletes {counted(state.dead, "message")} and cannot be undone.
          </Confirm>
        </div>
      )}
    </>
  );
}

/** Deletes the dead messages, unless they have changed since they were counted. */
function purge(name: string, { revision }: QueueState): ApiCall {
  const dead = rangeUnder(queueKey(name, STATE.dead));
  const compare = [{ ...dead, target: "MOD", result: "LESS", mod_revision: String(revision + 1) }];
  return { ...v3Write("kv/txn", { compare, success: [{ request_delete_range: dead }] }), conditional: true };
}

function Redeliver({ path, id, onDone }: { readonly path: string; readonly id: string; readonly onDone: () => void }) {
  return (
    <Confirm
      trigger="Deliver again …"
      title={`Deliver message ${idText(id)} again?`}
      label="Deliver again"
      danger={false}
      call={{ method: "POST", path: `/v1/queues/${path}/dead/${id}/redrive` }}
      done="Returned the message to the queue."
      onDone={onDone}
    >
      It returns to its place in the queue, as if it had never been delivered.
    </Confirm>
  );
}

const idText = (id: string): string => id.replace(/^0+/, "");

interface MessagesProps {
  readonly of: "Next" | "In flight" | "Dead";
  readonly messages: readonly Message[];
  readonly again?: (id: string) => ComponentChildren;
}

function Messages({ of, messages, again }: MessagesProps) {
  const more = { Next: [], "In flight": ["Consumer", "Returns in"], Dead: ["Reason", { hidden: "Actions" }] }[of];
  return (
    <Table label={`${of} messages`} columns={["ID", { number: "Priority" }, { number: "Deliveries" }, "Body", ...more]}>
      {messages.map(({ id, body, deliveries, priority, reason = "", consumer = "", until = 0 }) => (
        <tr key={id} data-message={of}>
          <th scope="row" class="mono">
            {idText(id)}
          </th>
          <td class="number">{priority}</td>
          <td class="number">{deliveries}</td>
          <td class="mono long">
            <Name text={bodyText(body)} />
          </td>
          {of === "In flight" && (
            <>
              <td>
                <Name text={consumer} />
              </td>
              <td>{duration(Math.max(0, Math.round((until - Date.now()) / 1_000)))}</td>
            </>
          )}
          {of === "Dead" && (
            <>
              <td class="reason">
                <Name text={reason} />
              </td>
              <td class="does">{again?.(id)}</td>
            </>
          )}
        </tr>
      ))}
    </Table>
  );
}

function bodyText(body: Message["body"]): string {
  const text = typeof body === "string" ? body : `${body.base64} (base64)`;
  return text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)} …` : text;
}
