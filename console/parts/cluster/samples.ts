/** Parser for metrics in the text format of Prometheus. */

export interface Sample {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** @param page see https://prometheus.io/docs/instrumenting/exposition_formats/ */
export function samplesIn(page: string): Sample[] {
  return page.split("\n").flatMap((line) => {
    const [, name, labels = "", value] = /^([a-zA-Z_:][\w:]*)(?:\{(.*)\})? (\S+)$/.exec(line) ?? [];
    if (name === undefined) return [];
    const pairs = [...labels.matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g)].map(([, label, text]) => [label!, text!] as const);
    return [{ name, labels: Object.fromEntries(pairs), value: Number(value) }];
  });
}

/** Sum of all samples with a name. */
export function sumOf(samples: readonly Sample[], name: string): number {
  return samples.reduce((sum, one) => (one.name === name ? sum + one.value : sum), 0);
}

/**
 * Quantile of the values that a histogram has counted between two readings. As in `histogram_quantile` of Prometheus, values are assumed to
 * be evenly distributed within a bucket.
 * @param share between 0 and 1
 * @returns undefined if nothing was counted, Infinity if the quantile is above the last bound
 */
export function quantileBetween(before: readonly Sample[], after: readonly Sample[], name: string, share: number): number | undefined {
  const counts = new Map<number, number>();
  const add = (samples: readonly Sample[], sign: number): void => {
    for (const { name: one, labels, value } of samples) {
      if (one !== `${name}_bucket`) continue;
      const bound = labels["le"] === "+Inf" ? Infinity : Number(labels["le"]);
      counts.set(bound, (counts.get(bound) ?? 0) + sign * value);
    }
  };
  add(after, 1);
  add(before, -1);
  const total = counts.get(Infinity) ?? 0;
  if (total <= 0) return undefined;
  let [lower, below] = [0, 0];
  for (const [bound, count] of [...counts].toSorted(([a], [b]) => a - b)) {
    if (count >= share * total) return bound === Infinity ? bound : lower + ((bound - lower) * (share * total - below)) / (count - below);
    [lower, below] = [bound, count];
  }
  return undefined;
}
