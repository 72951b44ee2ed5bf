/** Metrics with one series for each service, token, job or queue that has a problem, so that each gets an alert of its own. */
import type { Labels } from "./page.ts";

/** Series of one such metric. The metrics that count problems have no limit. */
export const NAMED_SERIES_MAX = 500;

/** The series of one thing. */
export type Sample = readonly [labels: Labels, value: number];

/** The default store gets a namespace too, because that label hides a series from strangers. */
export const namespaceLabel = (namespace: string | undefined): string => namespace ?? "default";

/**
 * Limits the series. They are chosen round robin, so that a store with many problems does not hide those of others.
 * @param stores the series of each store, the most important first
 */
export function limitSeries(stores: readonly (readonly Sample[])[]): Sample[] {
  const ranked = stores.flatMap((samples) => samples.slice(0, NAMED_SERIES_MAX).map((sample, rank) => ({ sample, rank })));
  return ranked
    .toSorted((a, b) => a.rank - b.rank)
    .slice(0, NAMED_SERIES_MAX)
    .map(({ sample }) => sample);
}

/** Collects the series of all stores, within the limit. */
export async function seriesOfStores<Store>(
  stores: AsyncIterable<Store>,
  samplesOf: (store: Store) => readonly Sample[],
): Promise<Sample[]> {
  const all: (readonly Sample[])[] = [];
  for await (const store of stores) all.push(samplesOf(store));
  return limitSeries(all);
}
