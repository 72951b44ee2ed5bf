/** The metrics page: metrics read their value when it is rendered. */
import { setImmediate as nextIteration } from "node:timers/promises";
import { Counter, Gauge, type Metric, type Registry } from "prom-client";
import type { Histogram } from "../../core/api/histogram.ts";

export type Labels = Readonly<Record<string, string | number>>;

type Samples = Iterable<readonly [labels: Record<string, string | number>, value: number]>;

/** Rendering takes tens of milliseconds on a small machine, because it runs too rarely to be optimized. */
const SLICE_MS = 2;

export class Page {
  readonly #registry: Registry;

  constructor(registry: Registry) {
    this.#registry = registry;
  }

  /** Renders all metrics, yielding after each time slice. @param nowMs another clock for tests */
  async render(nowMs = (): number => performance.now()): Promise<string> {
    const texts: string[] = [];
    let sinceMs = nowMs();
    for (const { name } of this.#registry.getMetricsAsArray()) {
      texts.push(await this.#registry.getSingleMetricAsString(name));
      if (nowMs() - sinceMs < SLICE_MS) continue;
      await nextIteration();
      sinceMs = nowMs();
    }
    return `${texts.join("\n\n")}\n`;
  }

  gauge(name: string, help: string, read: () => number | Promise<number>): void {
    this.labelled("gauge", name, help, [], async () => [[{}, await read()]]);
  }

  counter(name: string, help: string, read: () => number): void {
    this.labelled("counter", name, help, [], () => [[{}, read()]]);
  }

  /** A gauge with the value 1 and a label, for versions and IDs. */
  info(name: string, help: string, label: string, read: () => string): void {
    this.labelled("gauge", name, help, [label], () => [[{ [label]: read() }, 1]]);
  }

  labelled(kind: "counter" | "gauge", name: string, help: string, labelNames: string[], read: () => Samples | Promise<Samples>): void {
    // prom-client calls this before each scrape.
    const collect = async (): Promise<void> => {
      const samples = await read();
      metric.reset();
      for (const [labels, value] of samples) {
        if (metric instanceof Gauge) metric.set(labels, value);
        else metric.inc(labels, value);
      }
    };
    const options = { name, help, labelNames, collect, registers: [this.#registry] };
    const metric = kind === "counter" ? new Counter(options) : new Gauge(options);
  }

  /** Adapts our own histograms. prom-client needs only the name and the values of a metric. */
  histogram(name: string, help: string, source: Histogram): void {
    this.labelledHistogram(name, help, () => [[{}, source]]);
  }

  labelledHistogram(name: string, help: string, read: () => Iterable<readonly [labels: Labels, source: Histogram]>): void {
    const valuesNow = () => [...read()].flatMap(([labels, source]) => valuesOf(name, labels, source));
    const get = () => Promise.resolve({ name, help, type: "histogram", aggregator: "sum", values: valuesNow() });
    this.#registry.registerMetric({ name, get, reset: () => {} } as unknown as Metric);
  }
}

function valuesOf(name: string, labels: Labels, { bounds, counts, sum, count }: Histogram) {
  const values: { value: number; labels: Labels; metricName: string }[] = [];
  let below = 0;
  bounds.forEach((bound, at) => {
    below += counts[at]!;
    values.push({ value: below, labels: { ...labels, le: bound }, metricName: `${name}_bucket` });
  });
  values.push({ value: count, labels: { ...labels, le: "+Inf" }, metricName: `${name}_bucket` });
  values.push({ value: sum, labels, metricName: `${name}_sum` }, { value: count, labels, metricName: `${name}_count` });
  return values;
}
