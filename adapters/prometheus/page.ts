/** The metrics page: metrics read their value when it is rendered. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { Counter, Gauge, type Metric, type Registry } from "prom-client";
import type { Histogram } from "../../core/api/histogram.ts";

export type Labels = Readonly<Record<string, string | number>>;

type Samples = Iterable<readonly [labels: Record<string, string | number>, value: number]>;

/** Rendering takes tens of milliseconds on a small machine, because it runs too rarely to be optimized. */
const SLICE_MS = 2;

export class Page {
  readonly #registers: Registry[];
  readonly #registry: Registry;

  constructor(registry: Registry) {
    this.#registry = registry;
    this.#registers = [registry];
  }

  /** Renders all metrics, yielding after each time slice. @param nowMs another clock for tests */
  async render(nowMs = (): number => performance.now()): Promise<string> {
    const texts: string[] = [];
    let sinceMs = nowMs();
    for (const { name } of this.#registry.getMetricsAsArray()) {
      texts.push(await this.#registry.getSingleMetricAsString(name));
      if (nowMs() - sinceMs < SLICE_MS) continue;
      await nextTurn();
      sinceMs = nowMs();
    }
    return `${texts.join("\n\n")}\n`;
  }

  gauge(name: string, help: string, read: () => number | Promise<number>): void {
    const registers = this.#registers;
    // prom-client calls `collect` with the metric as `this`, before each page.
    new Gauge({
      name,
      help,
      registers,
      async collect() {
        this.set(await read());
      },
    });
  }

  counter(name: string, help: string, read: () => number): void {
    const registers = this.#registers;
    new Counter({
      name,
      help,
      registers,
      collect() {
        this.reset();
        this.inc(read());
      },
    });
  }

  /** A gauge with the value 1 and a label, for versions and IDs. */
  info(name: string, help: string, label: string, read: () => string): void {
    const registers = this.#registers;
    new Gauge({
      name,
      help,
      registers,
      labelNames: [label],
      collect() {
        this.reset();
        this.set({ [label]: read() }, 1);
      },
    });
  }

  labelled(kind: "counter" | "gauge", name: string, help: string, labelNames: string[], read: () => Samples | Promise<Samples>): void {
    const registers = this.#registers;
    if (kind === "counter") {
      new Counter({
        name,
        help,
        registers,
        labelNames,
        async collect() {
          const samples = await read();
          this.reset();
          for (const [labels, value] of samples) this.inc(labels, value);
        },
      });
      return;
    }
    new Gauge({
      name,
      help,
      registers,
      labelNames,
      async collect() {
        const samples = await read();
        this.reset();
        for (const [labels, value] of samples) this.set(labels, value);
      },
    });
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
