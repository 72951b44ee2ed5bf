/** Runs a long computation in time slices, each of which is scheduled as a read. */
import type { Scheduler } from "../flow/scheduler.ts";
import type { Steps } from "../flow/steps.ts";
import type { MemoryLimits } from "./memory-limits.ts";
import { scheduleRead } from "./scheduled-reads.ts";

const SLICE_MS = 1;
/** Ends a time slice where the clock stands still during work. */
const SLICE_STEPS_MAX = 16_384;
/** Work on this many entries costs no more than any request, so its first slice is light. */
const FEW_ENTRIES = 32;

/** Like `scheduleSteps`, for a recipe, whose lists grow with what its clients have stored. @throws QuorateError timeout if the heap fills up */
export function scheduleList<T>(
  scheduler: Scheduler,
  memoryLimits: MemoryLimits | undefined,
  entries: number,
  steps: Steps<T>,
): Promise<T> {
  if (memoryLimits === undefined || entries <= FEW_ENTRIES) return scheduleSteps(scheduler, entries, steps);
  function* checked(check: () => void): Steps<T> {
    for (let step = steps.next(); ; step = steps.next()) {
      if (step.done === true) return step.value;
      yield;
      check();
    }
  }
  return memoryLimits.sheddable((check) => scheduleSteps(scheduler, entries, checked(check)));
}

/** @param entries how many the computation handles */
export async function scheduleSteps<T>(scheduler: Scheduler, entries: number, steps: Steps<T>, isOfWrite = false): Promise<T> {
  let isLight = entries <= FEW_ENTRIES;
  const runSlice = (): IteratorResult<unknown, T> => {
    const endMs = scheduler.monotonicMs() + SLICE_MS;
    for (let count = 1; ; count++) {
      const step = steps.next();
      if (step.done === true) return step;
      const isAtStepLimit = count === SLICE_STEPS_MAX;
      if (isAtStepLimit) scheduler.charge("read", SLICE_MS);
      if (isAtStepLimit || scheduler.monotonicMs() >= endMs) {
        isLight = false;
        return step;
      }
    }
  };
  for (;;) {
    const step = await scheduleRead({ scheduler }, { read: runSlice, isLight: () => isLight, isOfWrite });
    if (step.done === true) return step.value;
  }
}
