/** The jobs of an app, one row each, and the page of a single job. */
import { useState } from "preact/hooks";
import type { Subscription, TargetAttempt } from "../../client/tiny.ts";
import { nameAt, nameSegment } from "../key-value.ts";
import { Excerpt } from "../parts/excerpt.tsx";
import { Empty, Failure, insteadOf } from "../parts/failure.tsx";
import { Name } from "../parts/name.tsx";
import { Paged } from "../parts/paged.tsx";
import { usePoll } from "../parts/poll.ts";
import { type JobSummary, jobName, readJobs, readTriggers } from "../parts/recipes/jobs.ts";
import { type Message, bodyText } from "../parts/recipes/messages.ts";
import { QUEUE_POLL_MS, QueueDetails } from "../parts/recipes/queue-details.tsx";
import { NextRun, PastRun, Recurrence, ScheduleTable } from "../parts/recipes/schedule-table.tsx";
import { type Column, Table } from "../parts/table.tsx";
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

/** Paths: `jobs` and `jobs/QUEUE`. */
export function Jobs({ rest }: { readonly rest: string }) {
  if (rest === "") return <AllJobs />;
  return (
    <QueueDetails key={rest} name={nameAt(rest)} list="jobs">
      <TriggerDetails queue={nameAt(rest)} />
    </QueueDetails>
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
  const { target, schedule, subscription, counts, lastAttempt, nextMs } = job;
  const problem = problemOf(job);
  const isStopped = target.paused || (target.problem !== null && target.failingSince === undefined);
  return (
    <tr data-job={target.queue}>
      <th scope="row" class="long">
        <Link to={`jobs/${nameSegment(target.queue)}`}>
          <Name text={jobName(target.queue)} />
        </Link>{" "}
        {(target.paused || schedule?.paused === true) && <span class="tag warn">paused</span>}{" "}
        {counts.inFlight > 0 && <span class="tag">{counts.inFlight} running</span>}
        {problem !== null && (
          <small>
            <Excerpt text={problem} />
          </small>
        )}
      </th>
      <td>{schedule ? <Recurrence schedule={schedule} /> : subscription ? <Source of={subscription} /> : "enqueue"}</td>
      <td>{lastAttempt ? <PastRun at={lastAttempt.at} outcome={outcomeOf(lastAttempt)} /> : "none recorded"}</td>
      <td>{isStopped ? "–" : counts.visible > 0 ? "due" : <NextRun ms={nextMs} />}</td>
      <Count value={counts.visible + Math.max(0, counts.delayed - counts.retrying)} />
      <Count value={counts.retrying} tone="warn" />
      <Count value={counts.dead} tone="bad" />
    </tr>
  );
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
