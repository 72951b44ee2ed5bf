/** Event-loop delay since the last scrape. It slows down all requests at once. */
import { type IntervalHistogram, monitorEventLoopDelay } from "node:perf_hooks";
import type { Registry } from "prom-client";
import type { Page } from "./page.ts";

/**
 * Sampling interval from the first scrape on. Each sample wakes the process: at 10 ms, that cost more than the heartbeats of a thousand
 * services.
 */
const RESOLUTION_MS = 50;
/** Effectively disables prom-client's own, duplicate sampling. */
export const PROM_CLIENT_RESOLUTION_MS = 2 ** 31 - 1;
/** prom-client's default interval. Its values include it, and Node dashboards and alerts expect that. */
const USUAL_MS = 10;

/** The delay statistics that prom-client exports. */
const USUAL: Readonly<Record<string, (delay: IntervalHistogram) => number>> = {
  min: ({ min }) => min,
  max: ({ max }) => max,
  mean: ({ mean }) => mean,
  p50: (delay) => delay.percentile(50),
  p90: (delay) => delay.percentile(90),
  p99: (delay) => delay.percentile(99),
};

/** @param registry has the default metrics of prom-client, of which some are replaced @param measure another one for tests */
export function addEventLoop(registry: Registry, page: Page, measure = monitorEventLoopDelay): IntervalHistogram | undefined {
  let delay: IntervalHistogram;
  try {
    delay = measure({ resolution: RESOLUTION_MS });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ERR_NOT_IMPLEMENTED") return undefined; // not supported by every runtime
    throw error;
  }
  delay.enable();
  // The histogram records the time between two measurements, so the delay is what exceeds the interval.
  const lateness = (nanos: number): number => (delay.count === 0 ? 0 : Math.max(0, nanos / 1e9 - RESOLUTION_MS / 1000));
  const replace = (name: string, help: string, read: () => number): void => {
    const full = `nodejs_eventloop_lag_${name}_seconds`;
    registry.removeSingleMetric(full);
    page.gauge(full, help, read);
  };
  for (const [name, read] of Object.entries(USUAL))
    replace(name, `Event loop delay with the interval of its measurement: ${name}.`, () => lateness(read(delay)) + USUAL_MS / 1000);
  replace("stddev", "Standard deviation of the event loop delay.", () => (delay.count === 0 ? 0 : delay.stddev / 1e9));
  let firstLate = 0;
  // Registered last, because collecting it starts the next period.
  page.labelled("gauge", "quorate_event_loop_delay_seconds", "Event loop delay since the metrics were last read.", ["quantile"], () => {
    const at = (quantile: number): number => Math.max(lateness(delay.percentile(quantile * 100)), quantile === 1 ? firstLate : 0);
    const values = [0.5, 0.9, 0.99, 1].map((quantile) => [{ quantile }, at(quantile)] as const);
    delay.reset();
    // The histogram leaves out the first interval of a period.
    const dueMs = performance.now() + RESOLUTION_MS;
    firstLate = 0;
    setTimeout(() => (firstLate = Math.max(firstLate, (performance.now() - dueMs) / 1000)), RESOLUTION_MS).unref();
    return values;
  });
  return delay;
}
