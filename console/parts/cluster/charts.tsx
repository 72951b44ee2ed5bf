/** Charts of one member: at first the one that served the page. */
import { useState } from "preact/hooks";
import { STORE } from "../../base.ts";
import { Chart } from "./chart.tsx";
import type { MemberState } from "./cluster.ts";
import { Failure, insteadOf } from "../failure.tsx";
import { Choice } from "../form.tsx";
import { type Point, scrapeMetrics } from "./member-metrics.ts";
import { usePoll } from "../poll.ts";

/** Metrics are the largest response that the console polls. */
const EVERY_MS = 4_000;

const perSecond = (count: number): string => `${count.toFixed(count < 10 ? 1 : 0)}/s`;
const milliseconds = (seconds: number): string =>
  Number.isFinite(seconds) ? `${(seconds * 1_000).toFixed(seconds < 0.01 ? 1 : 0)} ms` : "over 16 s";

export function Charts({ members }: { readonly members: readonly MemberState[] }) {
  const [at, setAt] = useState(STORE);
  const names = Object.fromEntries(
    members.flatMap(({ name, endpoints: [url] }) => (url === undefined ? [] : [[url.replace(/\/$/, ""), name]])),
  );
  return (
    <section aria-label="Load">
      <div class="bar">
        <h2>Load</h2>
        <Choice label="Member" value={at} options={{ [STORE]: location.host, ...names }} onInput={setAt} />
      </div>
      <ChartsOf key={at} at={at} />
    </section>
  );
}

function ChartsOf({ at }: { readonly at: string }) {
  const polled = usePoll((signal) => scrapeMetrics(at, signal), EVERY_MS);
  const { value, error } = polled;
  if (value === undefined) return insteadOf(polled, "metrics");
  const times = value.map(({ atMs }) => atMs);
  const of = (name: string, key: keyof Point) => ({ name, values: value.map((point) => point[key]) });
  return (
    <>
      {error !== undefined && <Failure error={error} />}
      <div class="charts">
        <Chart title="Requests" times={times} series={[of("", "requests")]} formatValue={perSecond} />
        <Chart title="Response time" times={times} series={[of("p50", "requestP50"), of("p99", "requestP99")]} formatValue={milliseconds} />
        <Chart title="Log entries applied" times={times} series={[of("", "writes")]} formatValue={perSecond} />
        <Chart title="Disk sync duration" times={times} series={[of("p50", "syncP50"), of("p99", "syncP99")]} formatValue={milliseconds} />
      </div>
    </>
  );
}
