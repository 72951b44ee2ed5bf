/** Schedules with their next and last runs, and the buttons to pause, resume and run them. */
import type { ItemOf, ReplyOf } from "../../../core/api/v1/reply-types.ts";
import { timeOfRun } from "../../../core/recipes/queues/time-of-run.ts";
import { send } from "../../api.ts";
import { nameSegment } from "../../key-value.ts";
import { Link } from "../../router.tsx";
import { Confirm, unlessChanged } from "../action.tsx";
import { Name, inText } from "../name.tsx";
import { Table } from "../table.tsx";
import { duration } from "../units.ts";
import { When } from "../when.tsx";
import { Problem, isStorePause } from "./problem.tsx";

export type Schedule = ItemOf<ReplyOf<"GET /v1/schedules">>;

const TONES: Readonly<Record<string, string>> = { finished: "good", failed: "bad", retrying: "warn", skipped: "warn", missed: "warn" };

/** @param props.onDone called after an action */
export function ScheduleTable({ schedules, onDone }: { readonly schedules: readonly Schedule[]; readonly onDone: () => void }) {
  return (
    <Table label="Schedules" columns={["Schedule", "Runs", "Queue", "State", "Next run", "Last run", { hidden: "Actions" }]}>
      {schedules.map((one) => (
        <Row key={one.name} schedule={one} onDone={onDone} />
      ))}
    </Table>
  );
}

/** The interval of a schedule, or its cron expression and time zone. */
export function Recurrence({ schedule: { cron, every = 0, tz = "UTC" } }: { readonly schedule: Schedule }) {
  if (cron === undefined) return <>every {duration(Math.round(every / 1_000))}</>;
  return (
    <>
      <code>{cron}</code>
      <small>{tz}</small>
    </>
  );
}

/** A future time, and how long it is until then. */
export function NextRun({ ms }: { readonly ms: number | null }) {
  if (ms === null) return <>–</>;
  return (
    <>
      <When ms={ms} hasZone />
      <small>in {duration(Math.max(0, Math.round((ms - Date.now()) / 1_000)))}</small>
    </>
  );
}

/** The time and the outcome of a run. */
export function PastRun({ at, outcome }: { readonly at: number; readonly outcome: string }) {
  return (
    <>
      <When ms={at} hasZone />
      <small>
        <span class={`tag ${TONES[outcome] ?? ""}`}>{outcome}</span>
      </small>
    </>
  );
}

const stateText = ({ paused, queue }: Schedule): string => `${paused ? "paused" : "active"} with the queue ${inText(queue)}`;

function Row({ schedule, onDone }: { readonly schedule: Schedule; readonly onDone: () => void }) {
  const { name, queue, next, problem, paused } = schedule;
  const path = `/v1/schedules/${encodeURIComponent(name)}`;
  const unless = unlessChanged(schedule, () => send<Schedule>({ method: "GET", path }), stateText);
  return (
    <tr data-schedule={name}>
      <th scope="row">
        <Name text={name} />
      </th>
      <td>
        <Recurrence schedule={schedule} />
      </td>
      <td>
        {queue !== "" && (
          <Link to={`queues/${nameSegment(queue)}`}>
            <Name text={queue} />
          </Link>
        )}
      </td>
      <td class="long">
        {(paused || isStorePause(problem)) && <span class="tag warn">paused</span>}{" "}
        {problem !== null && !isStorePause(problem) && <span class="tag bad">{next === null ? "stopped" : "failing"}</span>}
        {!paused && problem === null && <span class="tag good">active</span>}
        <Problem text={problem} />
      </td>
      <td>
        <NextRun ms={next} />
      </td>
      <td>
        <LastRun schedule={schedule} />
      </td>
      <td class="does">
        {paused ? (
          <Confirm
            trigger="Resume …"
            triggerName={`Resume … ${name}`}
            title={`Resume ${inText(name)}?`}
            label="Resume"
            danger={false}
            call={{ method: "POST", path: `${path}/resume`, unless }}
            done={`Resumed ${name}.`}
            onDone={onDone}
          >
            It runs again at its next time.
          </Confirm>
        ) : (
          <Confirm
            trigger="Pause …"
            triggerName={`Pause … ${name}`}
            title={`Pause ${inText(name)}?`}
            label="Pause"
            danger={false}
            call={{ method: "POST", path: `${path}/pause`, unless }}
            done={`Paused ${name}.`}
            onDone={onDone}
          >
            It adds no messages until you resume it. Those that are in the queue are still delivered.
          </Confirm>
        )}
        <Confirm
          trigger="Run now …"
          triggerName={`Run now … ${name}`}
          title={`Run ${inText(name)} now?`}
          label="Run now"
          danger={false}
          call={{ method: "POST", path: `${path}/run`, unless }}
          done={`Sent the message of ${name}.`}
          onDone={onDone}
        >
          This adds its message to the queue {inText(queue)}, in addition to the set times.
        </Confirm>
      </td>
    </tr>
  );
}

export function LastRun({ schedule: { last, runs } }: { readonly schedule: Schedule }) {
  const [run] = runs;
  if (run === undefined) return last === null ? <>none recorded</> : <When ms={last} hasZone />;
  return <PastRun at={timeOfRun(run)} outcome={run.outcome} />;
}
