/** Measures systems in turn, each after an idle minute and again under sustained load. V8 discards optimized code in an idle process. */
import { type Sample, describeSample, medianRows } from "./rounds.ts";
import type { Row } from "./row.ts";
import type { ThroughputOptions } from "./workloads/throughput.ts";

/** The measure of the sustained rate. */
export const RATE = "requests/s";
/** The measure of the rate in the first seconds after an idle minute. */
export const RATE_AFTER_IDLE = "requests/s after idling";

const IDLE_MS = 60_000;
/** Between the two measurements. The first of them adds to the warm-up. */
const WARM_UP_SECONDS = 9;

/** A system with one workload. It must share no process with another, or it would not be idle between its rounds. */
export interface LoadedSystem {
  readonly workload: string;
  readonly name: string;
  /** Runs the workload. @returns a sample that includes `RATE` */
  load(seconds: number): Promise<Sample>;
}

/**
 * The order is the same in every round, so that all systems are idle equally long.
 * @param systems Quorate first in each workload
 * @returns the medians under sustained load, and that of the rate after idling
 */
export async function compareColdAndWarm(
  systems: readonly LoadedSystem[],
  { rounds, seconds, progress }: ThroughputOptions,
): Promise<Row[]> {
  const results = systems.map((system) => ({ system, samples: [] as Sample[], dueMs: 0 }));
  // Round 0 is not counted, because a new process is slower than one that has been idle.
  for (let round = 0; round <= rounds; round++) {
    for (const result of results) {
      const { system, samples, dueMs } = result;
      await new Promise((resolve) => setTimeout(resolve, Math.max(0, dueMs - performance.now())));
      const cold = await system.load(seconds);
      await system.load(WARM_UP_SECONDS);
      if (round > 0) {
        const warm = await system.load(seconds);
        const sample = { [RATE]: warm[RATE]!, [RATE_AFTER_IDLE]: cold[RATE]!, ...warm };
        samples.push(sample);
        progress(`${system.workload} round ${round} ${system.name}: ${describeSample(sample)}`);
      }
      result.dueMs = performance.now() + IDLE_MS;
    }
  }
  const workloads = new Set(systems.map(({ workload }) => workload));
  return [...workloads].flatMap((workload) =>
    medianRows(
      workload,
      results.filter(({ system }) => system.workload === workload),
    ),
  );
}
