/** Measures several systems in turn, so that a change in the machine's speed affects them all. */
import { median } from "./load/load-result.ts";
import { type Progress, type Row, figure } from "./row.ts";

/** The figures of one round, by measure. A measure that does not apply to the system is absent. */
export type Sample = Readonly<Record<string, number>>;

/**
 * @param systems Quorate first
 * @returns a row for each measure of Quorate, with the medians of the rounds
 */
export async function compareInRounds<System extends { readonly name: string }>(
  workload: string,
  systems: readonly System[],
  { rounds, progress }: { readonly rounds: number; readonly progress: Progress },
  sampleOf: (system: System) => Promise<Sample>,
): Promise<Row[]> {
  const results = systems.map((system) => ({ system, samples: [] as Sample[] }));
  for (let round = 1; round <= rounds; round++) {
    for (const { system, samples } of round % 2 === 1 ? results : results.toReversed()) {
      const sample = await sampleOf(system);
      samples.push(sample);
      progress(`${workload} round ${round} ${system.name}: ${describeSample(sample)}`);
    }
  }
  return medianRows(workload, results);
}

/** The figures of a round, for a progress message. */
export function describeSample(sample: Sample): string {
  return Object.entries(sample)
    .map(([measure, value]) => `${figure(value)} ${measure}`)
    .join(", ");
}

/**
 * @param results Quorate first
 * @returns a row for each measure of Quorate, with the medians of the rounds
 */
export function medianRows(
  workload: string,
  results: readonly { readonly system: { readonly name: string }; readonly samples: readonly Sample[] }[],
): Row[] {
  return Object.keys(results[0]!.samples[0]!).map((measure) => {
    const [ours, ...rest] = results
      .filter(({ samples }) => measure in samples[0]!)
      .map(({ system, samples }) => [system.name, median(samples.map((sample) => sample[measure]!))] as const);
    const { etcd, earlier, ...others } = Object.fromEntries(rest);
    return { workload, measure, ours: ours![1], etcd: etcd ?? earlier, others };
  });
}
