/**
 * Keeps the runs that a schedule lists true when an operator sends, retries or deletes a message. Root writes them, because the caller may not be
 * allowed to write the schedule, and must not become its author.
 */
import { SCHEDULES, couldMisuse } from "../../../../access/schedule-author.ts";
import { isQuorateError } from "../../../../errors.ts";
import { isDeadLetter, readOutcome } from "../../../../leader/schedule-state.ts";
import type { RecipeContext } from "../../../../recipes/client-port.ts";
import type { StoredRun } from "../../../../recipes/queues/schedule-runs.ts";
import { type ScheduleState, readSchedule, setOutcomes, stateIn } from "../../../../recipes/queues/schedule.ts";
import { scanKeys } from "../../../../replica/read-keys.ts";
import { rootContextFor } from "../../framework/guard-checks.ts";
import type { Call } from "../../framework/operation.ts";
import type { V1Services } from "../../framework/services.ts";

const PAGE_KEYS = 200;
/** What a run has become if its message is deleted in this state. Otherwise it would look finished. */
const IF_DELETED: Readonly<Record<string, StoredRun["outcome"]>> = { queued: "skipped", retrying: "failed", running: "unknown" };

/** Whether root may write a schedule on behalf of a caller. It would become the author of one that has none. */
export function mayWriteAsRoot({ member }: V1Services, { name, queue, by }: ScheduleState): boolean {
  return typeof by === "string" || !couldMisuse(member.store.auth, name, queue);
}

/** @param write returns false if the schedule was changed since it was read */
export async function changeRuns(
  call: Call,
  name: string,
  write: (root: RecipeContext, schedule: ScheduleState) => Promise<boolean>,
): Promise<void> {
  const root = rootContextFor(call);
  try {
    for (;;) {
      const found = await readSchedule(root, name);
      if (found === undefined || !mayWriteAsRoot(call.services, found) || (await write(root, found))) return;
    }
  } catch (error) {
    // The queue has been changed, and an error would make the caller do that again.
    if (!isQuorateError(error)) throw error;
  }
}

/**
 * Runs a retry of dead letters, and then takes back the failure of their runs. Only this request can tell a retried message that has
 * finished from a deleted one.
 */
export async function reopeningRuns<T>(call: Call, queue: string, retry: () => Promise<T>): Promise<T> {
  const isDead = (run: StoredRun): boolean => isDeadLetter(call.services.member.store, queue, run);
  const failed = await findRuns(call, queue, (run) => isDead(run) || undefined);
  const result = await retry();
  const retried = failed.filter(({ run }) => !isDead(run));
  await storeOutcomes(call, retried, () => undefined);
  return result;
}

/** Runs a deletion of all messages of a queue, and then stores the outcome of the runs that had not finished. */
export async function endingRuns(call: Call, queue: string, remove: () => Promise<void>): Promise<void> {
  const unfinished = await findRuns(call, queue, (run) => IF_DELETED[readOutcome(call.services, queue, run)]);
  await remove();
  await storeOutcomes(call, unfinished, (outcome) => outcome);
}

/** Stores the failure of a run whose retry was cancelled. */
export async function failRun(call: Call, queue: string, id: string): Promise<void> {
  await storeOutcomes(call, await findRuns(call, queue, (run) => run.id === id || undefined), () => "failed");
}

interface FoundRun<T> {
  /** Of its schedule. */
  readonly name: string;
  readonly run: StoredRun;
  readonly found: T;
}

/** @param judge returns undefined for the runs to leave out */
async function findRuns<T>({ services, member }: Call, queue: string, judge: (run: StoredRun) => T | undefined): Promise<FoundRun<T>[]> {
  await member.readBarrier();
  const all: FoundRun<T>[] = [];
  for await (const { kvs } of scanKeys(services, SCHEDULES, { limit: PAGE_KEYS })) {
    for (const { name, runs = [] } of kvs.map(stateIn).filter((schedule) => schedule.queue === queue)) {
      for (const run of runs) {
        const found = judge(run);
        if (found !== undefined) all.push({ name, run, found });
      }
    }
  }
  return all;
}

async function storeOutcomes<T>(call: Call, runs: readonly FoundRun<T>[], outcomeOf: (found: T) => StoredRun["outcome"]): Promise<void> {
  const bySchedule = new Map<string, Map<string, StoredRun["outcome"]>>();
  for (const { name, run, found } of runs) bySchedule.set(name, (bySchedule.get(name) ?? new Map()).set(run.id!, outcomeOf(found)));
  for (const [name, outcomes] of bySchedule) await changeRuns(call, name, (root, schedule) => setOutcomes(root, schedule, outcomes));
}
