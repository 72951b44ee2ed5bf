/** The page of a queue or a job: its failures first, then its push target and its other messages. */
import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { TargetAttempt, TargetState } from "../../../client/tiny.ts";
import { queueKey } from "../../../core/recipes/queues/queue-keys.ts";
import { send } from "../../api.ts";
import { Link } from "../../router.tsx";
import { Failure, insteadOf } from "../failure.tsx";
import { useLive } from "../keys/changes.ts";
import { Name } from "../name.tsx";
import { duration } from "../units.ts";
import { FailedMessages } from "./failed-messages.tsx";
import { type FailureCursor, readFailures } from "./failures.ts";
import { MessageLists } from "./message-lists.tsx";
import { PushAttempts } from "./push-attempts.tsx";
import { PushTarget } from "./push-target.tsx";
import { QUEUE_POLL_MS, type QueueState, countRetries, getQueue as get, unlessUnknown } from "./queue-states.ts";

/** The age of the oldest message. */
export const ageText = (ms: number | null): string => (ms === null ? "–" : duration(Math.round(ms / 1_000)));

async function readQueue(name: string, cursors: readonly FailureCursor[], signal: AbortSignal) {
  const path = encodeURIComponent(name);
  const state = await send<QueueState>(get(path), signal);
  const [retrying, target] = await Promise.all([
    countRetries(name, state, signal),
    // Most queues have no target.
    send<TargetState>(get(`${path}/target`), signal).catch(unlessUnknown),
  ]);
  const attempts = target && (await send<readonly TargetAttempt[]>(get(`${path}/target/attempts`), signal).catch(unlessUnknown));
  const batch = await readFailures(name, { dead: state.dead, retries: retrying ?? 0 }, cursors.at(-1) ?? {}, signal);
  return { state, retrying, batch, cursors, target, attempts, asOf: state.revision };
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
  const { state, retrying, batch, target, attempts = [] } = last;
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
      {state.held !== undefined && (
        <p class="notice" role="status">
          The queue's condition holds back all deliveries. It waits for <Name text={state.held.waitsFor} />.
        </p>
      )}
      {target === undefined && state.held === undefined && state.visible + state.delayed + state.inFlight + state.dead === 0 && (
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
      <MessageLists queue={name} revision={state.revision} />
    </>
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
