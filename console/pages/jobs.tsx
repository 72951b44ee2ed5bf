/** The jobs of an app, one row each, and the page of a single job. */
import { useState } from "preact/hooks";
import type { Subscription, TargetAttempt } from "../../client/tiny.ts";
import { nameAt, nameSegment } from "../key-value.ts";
import { Empty, Failure, insteadOf } from "../parts/failure.tsx";
import { Name } from "../parts/name.tsx";
import { Paged } from "../parts/paged.tsx";
import { usePoll } from "../parts/poll.ts";
import { queueOfJob, readRemovedJobs } from "../parts/recipes/job-queues.ts";
import { type JobSummary, jobName, readJobs, readTriggers } from "../parts/recipes/jobs.ts";
import { type Message, bodyText } from "../parts/recipes/messages.ts";
import { QueueDetails } from "../parts/recipes/queue-details.tsx";
import { QUEUE_POLL_MS } from "../parts/recipes/queue-states.ts";
import { Problem, isStorePause } from "../parts/recipes/problem.tsx";
import { LastRun, NextRun, PastRun, Recurrence, ScheduleTable } from "../parts/recipes/schedule-table.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { counted } from "../parts/units.ts";
import { Link } from "../router.tsx";

const COLUMNS: readonly Column[] = [
  "Job",
  "Trigger",
  "Last run",
  "Next run",
  { number: "Waiting" },
  { number: "Retrying" },
  { number: "Dead letters" },
];

/** The outcomes of attempts, in the terms of a schedule's runs. */
const OUTCOMES = { delivered: "finished", retry: "retrying", deferred: "retrying", dead: "failed" } as const;

/** A handler can fail after it has acknowledged its message. */
const outcomeOf = ({ outcome, error }: TargetAttempt) => (outcome === "delivered" && error !== undefined ? "failed" : OUTCOMES[outcome]);

/** The dead letters of removed jobs change rarely, and finding them takes a request for each queue. */
const REMOVED_POLL_MS = 60_000;

/** Paths: `jobs`, and `jobs/QUEUE` or `jobs/JOB`. */
export function Jobs({ rest }: { readonly rest: string }) {
  return rest === "" ? <AllJobs /> : <OneJob key={rest} name={nameAt(rest)} />;
}

function OneJob({ name }: { readonly name: string }) {
  const polled = usePoll((signal) => queueOfJob(name, signal), Infinity);
  const { value: queue } = polled;
  if (queue === undefined) return insteadOf(polled, "the job");
  return (
    <QueueDetails name={queue} list="jobs">
      <TriggerDetails queue={queue} />
    </QueueDetails>
  );
}

function RemovedJobs() {
  const { value = [] } = usePoll(readRemovedJobs, REMOVED_POLL_MS);
  return (
    <>
      {value.map(({ queue, dead }) => (
        <p key={queue} class="notice" data-removed-job={queue}>
          <Link to={`jobs/${nameSegment(queue)}`}>
            <Name text={jobName(queue)} />
          </Link>{" "}
          is not declared, but has {counted(dead, "dead letter")}.
        </p>
      ))}
    </>
  );
}

const problemOf = ({ target, schedule, subscription }: JobSummary): string | null =>
  target.problem ?? schedule?.problem ?? subscription?.problem ?? null;

const hasFailed = (job: JobSummary): boolean => job.counts.dead > 0 || job.counts.retrying > 0 || problemOf(job) !== null;

function AllJobs() {
  const polled = usePoll(readJobs, QUEUE_POLL_MS);
  const { value, error } = polled;
  if (value === undefined) return insteadOf(polled, "jobs");
  return (
    <>
      {error !== undefined && <Failure error={error} />}
      <RemovedJobs />
      {value.length === 0 ? (
        <Empty example="await jobs.sync({ url })">There are no jobs here. An app declares them in its namespace.</Empty>
      ) : (
        <Paged items={value.toSorted((a, b) => Number(hasFailed(b)) - Number(hasFailed(a)))} what="job">
          {(shown) => (
            <Table label="Jobs" columns={COLUMNS}>
              {shown.map((job) => (
                <Row key={job.target.queue} job={job} />
              ))}
            </Table>
          )}
        </Paged>
      )}
    </>
  );
}

function Row({ job }: { readonly job: JobSummary }) {
  const { target, schedule, subscription, counts, nextMs } = job;
  const problem = problemOf(job);
  const isStopped = target.paused || (target.problem !== null && target.failingSince === undefined);
  return (
    <tr data-job={target.queue}>
      <th scope="row" class="long">
        <Link to={`jobs/${nameSegment(target.queue)}`}>
          <Name text={jobName(target.queue)} />
        </Link>{" "}
        {(target.paused || schedule?.paused === true || isStorePause(problem)) && <span class="tag warn">paused</span>}{" "}
        {counts.inFlight > 0 && <span class="tag">{counts.inFlight} running</span>}
        <Problem text={problem} />
      </th>
      <td>{schedule ? <Recurrence schedule={schedule} /> : subscription ? <Source of={subscription} /> : "enqueue"}</td>
      <td>
        <LastRunOfJob job={job} />
      </td>
      <td>
        {isStopped ? (
          "–"
        ) : counts.held ? (
          <>
            waits for <Name text={counts.held.waitsFor} />
          </>
        ) : counts.visible > 0 ? (
          "due"
        ) : (
          <NextRun ms={nextMs} />
        )}
      </td>
      <Count value={counts.visible + Math.max(0, counts.delayed - counts.retrying)} />
      <Count value={counts.retrying} tone="warn" />
      <Count value={counts.dead} tone="bad" />
    </tr>
  );
}

/** The same as on the page of its schedule, unless another message has been pushed since. */
function LastRunOfJob({ job: { schedule, lastAttempt } }: { readonly job: JobSummary }) {
  const [run] = schedule?.runs ?? [];
  const isOfSchedule =
    lastAttempt === undefined || schedule?.runs.some(({ id }) => id === lastAttempt.id) || (run && lastAttempt.at <= run.at);
  if (schedule && isOfSchedule) return <LastRun schedule={schedule} />;
  return lastAttempt ? <PastRun at={lastAttempt.at} outcome={outcomeOf(lastAttempt)} /> : <>none recorded</>;
}

function Count({ value, tone }: { readonly value: number; readonly tone?: "warn" | "bad" }) {
  const text = value.toLocaleString("en");
  return <td class="number">{tone && value ? <span class={`tag ${tone}`}>{text}</span> : text}</td>;
}

function Source({ of: { source } }: { readonly of: Subscription }) {
  const [kind, name] = Object.entries<Message["body"]>(source)[0]!;
  return (
    <>
      on {kind}{" "}
      <code>
        <Name text={bodyText(name)} />
      </code>
    </>
  );
}

function TriggerDetails({ queue }: { readonly queue: string }) {
  const [reloads, setReloads] = useState(0);
  const { value, error } = usePoll(async (signal) => (await readTriggers(signal))(queue), QUEUE_POLL_MS, queue, reloads);
  const { schedule, subscription } = value ?? {};
  if (!schedule && !subscription && error === undefined) return null;
  return (
    <section aria-label="Trigger">
      <h2>Trigger</h2>
      {error !== undefined && <Failure error={error} />}
      {schedule && <ScheduleTable schedules={[schedule]} onDone={() => setReloads(reloads + 1)} />}
      {subscription && (
        <p>
          Runs <Source of={subscription} />
        </p>
      )}
      {subscription?.problem && <Failure error={subscription.problem} />}
    </section>
  );
}
