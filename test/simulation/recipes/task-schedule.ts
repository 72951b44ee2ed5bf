/** One seeded run of a task under the faults of schedule.ts, with checks of its directives and reports at every revision. */
import { ascii } from "../../../core/bytes/bytes.ts";
import { Session } from "../../../core/recipes/session/session.ts";
import { type Progress, directTask, reportProgress, taskState } from "../../../core/recipes/queues/task.ts";
import type { Revision } from "../../../testing/memory-member.ts";
import { expected, runActors } from "./actors.ts";

const PREFIX = "/quorate/tasks/t/";
const TTL_MS = 5_000;
const STEP = 20;

/** @returns the violations, and the number of directives, finished workers and lost workers */
export async function runTask(
  seed: number,
): Promise<{ readonly faults: readonly string[]; directed: number; ended: number; lost: number }> {
  const ended: string[] = [];
  const directed: number[] = [];
  const seen: { readonly revision: number; readonly workers: string }[] = [];
  let [workers, specs, lost] = [0, 0, 0];
  const { lab, faults } = await runActors(seed, "task", async ({ context }, { rng, isFaulty }) => {
    const work = async (): Promise<void> => {
      const worker = `worker${++workers}`;
      const session = await Session.open(context, { ttl: `${TTL_MS}ms` });
      try {
        for (let percent = 0; percent < 100; percent += STEP) {
          await reportProgress(context, "t", worker, { state: "running", percent }, session.id);
          await context.host.sleep(rng.exponential(700));
        }
        await reportProgress(context, "t", worker, { state: "done" }, session.id);
        ended.push(worker);
      } finally {
        await session.end();
      }
    };
    const look = async (): Promise<void> => {
      const state = await taskState(context, "t");
      seen.push({ revision: state.revision, workers: state.workers.map(({ worker, state: is }) => `${worker} ${is}`).join() });
    };
    const direct = async (): Promise<void> => {
      const { modRevision } = await taskState(context, "t");
      directed.push((await directTask(context, "t", ascii(`${++specs}`), modRevision)).revision);
    };
    while (isFaulty()) {
      await context.host.sleep(rng.exponential(700));
      try {
        await rng.pick([work, look, direct])();
      } catch (error) {
        expected(error, "conflict", "leaseNotFound");
      }
    }
  });
  await lab.advance(2 * TTL_MS);
  const last = await lab.run(taskState(lab.client().context, "t"));
  for (const { worker, state } of last.workers) {
    if (state === "running") faults.push(`${worker} is reported as running, but has no lease`);
    if (state === "lost") lost++;
  }
  for (const worker of ended)
    if (last.workers.find((one) => one.worker === worker)?.state !== "done")
      faults.push(`${worker} has finished, but is not reported as done`);
  if (new Set(directed).size < directed.length) faults.push("two directives were accepted for the same condition");
  faults.push(...checkReports(lab.history, seen));
  await lab.close();
  return { faults, directed: directed.length, ended: ended.length, lost };
}

/** Checks that progress never decreases, that a worker that is done remains so, and that clients saw the state as it was. */
function checkReports(history: readonly Revision[], seen: readonly { readonly revision: number; readonly workers: string }[]): string[] {
  const faults: string[] = [];
  const states = new Map<string, Progress["state"] | "lost">();
  const percents = new Map<string, number>();
  const at = new Map<number, string>();
  for (const { revision, events } of history) {
    for (const { type, kv } of events) {
      if (!kv.key.startsWith(`${PREFIX}p/`)) continue;
      const worker = kv.key.slice(PREFIX.length + 2);
      const report: { state: Progress["state"] | "lost"; percent?: number | undefined } =
        type === "put" ? (JSON.parse(kv.value) as Progress) : { state: "lost" };
      if (states.get(worker) === "done" && report.state !== "done")
        faults.push(`revision ${revision}: ${worker} was done, and is now ${report.state}`);
      const percent = report.percent ?? 100;
      if (type === "put" && percent < (percents.get(worker) ?? 0))
        faults.push(`revision ${revision}: the progress of ${worker} decreased to ${percent}`);
      percents.set(worker, percent);
      states.set(worker, report.state);
    }
    at.set(
      revision,
      [...states]
        .map(([worker, state]) => `${worker} ${state}`)
        .toSorted()
        .join(),
    );
  }
  for (const { revision, workers } of seen) {
    const should = at.get(revision);
    if (should !== undefined && workers.split(",").toSorted().join() !== should)
      faults.push(`revision ${revision}: a client saw ${workers}, expected ${should}`);
  }
  return faults;
}
