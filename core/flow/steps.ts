/** Interruptible computations. A member runs them in time slices through its scheduler; a client runs them to completion. */

/** Yields wherever it may be interrupted. A yielded number is the change in the bytes of memory that it needs from then on. */
export type Steps<Result = void> = Generator<number | void, Result, void>;

/** Runs all steps without yielding. */
export function unsliced<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** The part of a recipe's `Host` that schedules computations. */
interface StepsHost {
  inTurns?<T>(entries: number, steps: Steps<T>): Promise<T>;
}

/** Runs the steps in time slices if the host has a scheduler. @param entries how many they handle */
export const inSlices = async <T>(host: StepsHost, entries: number, steps: Steps<T>): Promise<T> =>
  host.inTurns?.(entries, steps) ?? unsliced(steps);

/** Maps one item per step, and omits undefined results. */
export function* converted<T, U>(items: Iterable<T>, convert: (item: T) => U | undefined): Steps<U[]> {
  const results: U[] = [];
  for (const item of items) {
    const result = convert(item);
    if (result !== undefined) results.push(result);
    yield;
  }
  return results;
}
