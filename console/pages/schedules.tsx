/** Schedules with their next and last runs. */
import { useState } from "preact/hooks";
import { type ApiCall, send } from "../api.ts";
import { nameSegment } from "../key-value.ts";
import { AsCurl, Confirm } from "../parts/action.tsx";
import { Empty, Failure, insteadOf } from "../parts/failure.tsx";
import { Name, inText } from "../parts/name.tsx";
import { Paged } from "../parts/paged.tsx";
import { usePoll } from "../parts/poll.ts";
import { Table } from "../parts/table.tsx";
import { duration } from "../parts/units.ts";
import { When } from "../parts/when.tsx";
import { Link } from "../router.tsx";

const EVERY_MS = 2_000;
const SCHEDULES: ApiCall = { method: "GET", path: "/v1/schedules" };

interface Schedule {
  readonly name: string;
  readonly cron?: string;
  /** In milliseconds. */
  readonly every?: number;
  readonly tz?: string;
  readonly queue: string;
  /** In milliseconds since 1970. */
  readonly next: number | null;
  readonly last: number | null;
  readonly problem: string | null;
  /** Earlier releases omit this and `runs`. */
  readonly paused?: boolean;
  /** Newest first. */
  readonly runs?: readonly { readonly at: number; readonly outcome: string }[];
}

const TONES: Readonly<Record<string, string>> = { finished: "good", failed: "bad", retrying: "warn", skipped: "warn", missed: "warn" };

export function Schedules() {
  const [reloads, setReloads] = useState(0);
  const polled = usePoll((signal) => send<readonly Schedule[]>(SCHEDULES, signal), EVERY_MS, "", reloads);
  const { value, error } = polled;
  if (value === undefined) return insteadOf(polled, "schedules");
  // Schedules with a problem come first: they are the reason to open this page.
  const all = value.toSorted((a, b) => Number(a.problem === null) - Number(b.problem === null) || (a.next ?? 0) - (b.next ?? 0));
  return (
    <>
      {error !== undefined && <Failure error={error} />}
      {value.length === 0 ? (
        <Empty example={`curl -X PUT ${location.origin}/v1/schedules/nightly -d '{"cron": "30 4 * * *", "queue": "reports"}'`}>
          There are no schedules yet.
        </Empty>
      ) : (
        <Paged items={all} what="schedule">
          {(shown) => (
            <Table label="Schedules" columns={["Schedule", "Runs", "Queue", "State", "Next run", "Last run", { hidden: "Actions" }]}>
              {shown.map((one) => (
                <Row key={one.name} schedule={one} onDone={() => setReloads(reloads + 1)} />
              ))}
            </Table>
          )}
        </Paged>
      )}
      <div class="bar">
        <AsCurl call={SCHEDULES} />
      </div>
    </>
  );
}

function Row({ schedule, onDone }: { readonly schedule: Schedule; readonly onDone: () => void }) {
  const { name, cron, every = 0, tz = "UTC", queue, next, problem, paused = false } = schedule;
  const path = `/v1/schedules/${encodeURIComponent(name)}`;
  return (
    <tr data-schedule={name}>
      <th scope="row">
        <Name text={name} />
      </th>
      <td>
        {cron === undefined ? `every ${duration(Math.round(every / 1_000))}` : <code>{cron}</code>}
        {cron !== undefined && <small>{tz}</small>}
      </td>
      <td>
        {queue !== "" && (
          <Link to={`queues/${nameSegment(queue)}`}>
            <Name text={queue} />
          </Link>
        )}
      </td>
      <td class="long">
        {paused && <span class="tag warn">paused</span>}{" "}
        {problem !== null && <span class="tag bad">{next === null && !paused ? "stopped" : "failing"}</span>}
        {!paused && problem === null && <span class="tag good">active</span>}
        {problem !== null && (
          <small>
            <Name text={problem} />
          </small>
        )}
      </td>
      <td>
        {next === null ? (
          "–"
        ) : (
          <>
            <When ms={next} />
            <small>in {duration(Math.max(0, Math.round((next - Date.now()) / 1_000)))}</small>
          </>
        )}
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
            call={{ method: "POST", path: `${path}/resume` }}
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
            call={{ method: "POST", path: `${path}/pause` }}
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
          call={{ method: "POST", path: `${path}/run` }}
          done={`Sent the message of ${name}.`}
          onDone={onDone}
        >
          This adds its message to the queue {inText(queue)}, in addition to the set times.
        </Confirm>
      </td>
    </tr>
  );
}

function LastRun({ schedule: { last, runs = [] } }: { readonly schedule: Schedule }) {
  const [run] = runs;
  if (run === undefined) return last === null ? <>none recorded</> : <When ms={last} />;
  return (
    <>
      <When ms={run.at} />
      <small>
        <span class={`tag ${TONES[run.outcome] ?? ""}`}>{run.outcome}</span>
      </small>
    </>
  );
}
