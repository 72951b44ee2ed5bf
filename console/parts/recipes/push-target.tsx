/** The push target of a queue: where its messages go, whether that works, and the buttons to pause and resume. It never reads the secret. */
import type { TargetState } from "../../../client/tiny.ts";
import { send } from "../../api.ts";
import { Action, Confirm, unlessChanged } from "../action.tsx";
import { Name, inText } from "../name.tsx";
import { counted, duration } from "../units.ts";
import { When } from "../when.tsx";
import { nameSegment } from "../../key-value.ts";
import { Link } from "../../router.tsx";

type LastError = NonNullable<TargetState["lastError"]>;

interface PushTargetProps {
  readonly queue: string;
  readonly target: TargetState;
  readonly onDone: () => void;
}

export function PushTarget({ queue, target, onDone }: PushTargetProps) {
  const { paused, problem, lastError, failingSince } = target;
  const path = `/v1/queues/${encodeURIComponent(queue)}/target`;
  const unless = unlessChanged(target, () => send<TargetState>({ method: "GET", path }), stateText);
  return (
    <section aria-label="Push target">
      <h2>Push target</h2>
      <dl class="facts target">
        <dt>Destination</dt>
        <dd data-fact="destination">
          <Destination target={target} />
        </dd>
        <dt>State</dt>
        <dd data-fact="state">
          {paused && <span class="tag warn">paused</span>}{" "}
          {problem !== null && <span class="tag bad">{failingSince === undefined ? "stopped" : "failing"}</span>}
          {!paused && problem === null && <span class="tag good">active</span>} {problem !== null && <Name text={problem} />}
        </dd>
        <dt>Limits</dt>
        <dd data-fact="limits">{limitsText(target)}</dd>
        <dt>Last error</dt>
        <dd data-fact="error">{lastError === null ? "none" : <Failed lastError={lastError} />}</dd>
      </dl>
      <div class="bar">
        {paused ? (
          <Action label="Resume" call={{ method: "POST", path: `${path}/resume`, unless }} done="Resumed the deliveries." onDone={onDone} />
        ) : (
          <Confirm
            trigger="Pause …"
            title={`Pause the deliveries of ${inText(queue)}?`}
            label="Pause"
            danger={false}
            call={{ method: "POST", path: `${path}/pause`, unless }}
            done="Paused the deliveries."
            onDone={onDone}
          >
            Messages stay in the queue until you resume. Requests that have begun are completed.
          </Confirm>
        )}
      </div>
    </section>
  );
}

function stateText({ paused, url, service, binding, path = "" }: TargetState): string {
  return `${paused ? "paused" : "active"} with the destination ${inText(url ?? `${service ?? binding} ${path}`.trim())}`;
}

/** A URL is not a link: it expects signed POST requests, and its author chose it. */
function Destination({ target: { url, service, binding, path } }: { readonly target: TargetState }) {
  return (
    <>
      {service !== undefined && (
        <>
          service{" "}
          <Link to={`services/${nameSegment(service)}`}>
            <Name text={service} />
          </Link>{" "}
        </>
      )}
      {binding !== undefined && (
        <>
          binding <Name text={binding} />{" "}
        </>
      )}
      <span class="mono">
        <Name text={url ?? path ?? ""} />
      </span>
    </>
  );
}

/** The text of an error includes the HTTP status, if there was a response. */
function Failed({ lastError: { at, error, id } }: { readonly lastError: LastError }) {
  return (
    <>
      <When ms={at} />, message {id}: <Name text={error} />
    </>
  );
}

function limitsText({ concurrency, rate, timeoutMs, backoff }: TargetState): string {
  return [
    `${counted(concurrency, "request")} at a time`,
    ...(rate ? [`${rate.limit.toLocaleString("en")} per ${timeSpan(rate.perMs)}`] : []),
    `timeout ${timeSpan(timeoutMs)}`,
    `retries after ${timeSpan(backoff.minMs)} to ${timeSpan(backoff.maxMs)}`,
  ].join(", ");
}

const timeSpan = (ms: number): string => (ms % 1_000 === 0 ? duration(ms / 1_000) : `${ms.toLocaleString("en")} ms`);
