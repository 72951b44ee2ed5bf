/**
 * Keeps the runs that a schedule lists true when an operator sends or retries a message. Root writes them, because the caller may not be
 * allowed to write the schedule, and must not become its author.
 */
import { SCHEDULES, couldMisuse } from "../../../../access/schedule-author.ts";
import { isQuorateError } from "../../../../errors.ts";
import { isDeadLetter } from "../../../../leader/schedule-state.ts";
import type { RecipeContext } from "../../../../recipes/client-port.ts";
import type { StoredRun } from "../../../../recipes/queues/schedule-runs.ts";
import { type ScheduleState, readSchedule, reopenRuns, stateIn } from "../../../../recipes/queues/schedule.ts";
import { scanKeys } from "../../../../replica/read-keys.ts";
import { rootContextFor } from "../../framework/guard-checks.ts";
import type { Call } from "../../framework/operation.ts";
import type { V1Services } from "../../framework/services.ts";

const PAGE_KEYS = 200;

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
    // The message is in the queue, and an error would make the caller send another.
    if (!isQuorateError(error)) throw error;
  }
}

/**
 * Runs a retry of dead letters, and then takes back the failure of their runs. Only this request can tell a retried message that has
 * finished from a deleted one.
 */
export async function reopeningRuns<T>(call: Call, queue: string, retry: () => Promise<T>): Promise<T> {
  const { services, member } = call;
  const isDead = (run: StoredRun): boolean => isDeadLetter(services.member.store, queue, run);
  await member.readBarrier();
  const failed = new Map<string, readonly StoredRun[]>();
  for await (const { kvs } of scanKeys(services, SCHEDULES, { limit: PAGE_KEYS })) {
    for (const schedule of kvs.map(stateIn)) if (schedule.queue === queue) failed.set(schedule.name, schedule.runs?.filter(isDead) ?? []);
  }
  const result = await retry();
  for (const [name, runs] of failed) {
    const ids = runs.flatMap((run) => (isDead(run) ? [] : [run.id!]));
    if (ids.length > 0) await changeRuns(call, name, (root, schedule) => reopenRuns(root, schedule, ids));
  }
  return result;
}
