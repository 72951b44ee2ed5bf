/** Selects the figures of the README and the chart. */
import { advantage, cellOf, figureTable, figuresOf } from "./comparison.ts";
import type { Bar } from "./ratio-chart.ts";
import { type Row, type Run, figure } from "./row.ts";
import { runWith } from "./stored-runs.ts";

interface Headline {
  readonly title: string;
  readonly workload: string;
  readonly measure: string;
  /** Whether the median latency follows in parentheses. */
  readonly hasLatency?: true;
  readonly peers: readonly ("etcd" | "Redis" | "BullMQ")[];
}

const BOTH = ["etcd", "Redis"] as const;
const LATENCY = "median ms";

const ofApp = (title: string, operation: string, peers: Headline["peers"] = BOTH): Headline => ({
  title,
  workload: `app, ${operation}`,
  measure: "requests/s",
  hasLatency: true,
  peers,
});

/** The first table of the README, and the chart. */
export const HEADLINES: readonly Headline[] = [
  ofApp("App reads a key", "get"),
  ofApp("App writes a key", "put"),
  ofApp("App takes from a rate limit", "rate limit", ["Redis"]),
  ofApp("App makes a locked update", "locked update"),
  { title: "16 separate clients write", workload: "put, 16 callers", measure: "operations/s", hasLatency: true, peers: BOTH },
];

/** The second table of the README. */
export const MORE_HEADLINES: readonly Headline[] = [
  { title: "Locked update, 20 callers 30 ms away", workload: "locked update, 20 callers", measure: "updates/s", peers: BOTH },
  { title: "Background jobs", workload: "steady load", measure: "jobs/s", peers: ["BullMQ"] },
  { title: "Leader's process crashes", workload: "three members, leader killed", measure: "ms without writes", peers: ["etcd"] },
  { title: "100,000 keys", workload: "100,000 keys of 256 B", measure: "memory MB", peers: ["etcd"] },
];

/** The table and its caption. @throws Error unless one run has all figures */
export function headlineTable(headlines: readonly Headline[], runs: readonly Run[]): string {
  const run = runOf(headlines, runs);
  const lines = headlines.map((headline) => {
    const { title, measure, hasLatency, peers } = headline;
    const cell = (system: string): string => {
      const latency = hasLatency && figuresOf(rowOf(run, { ...headline, measure: LATENCY }))[system];
      return cellOf(rowOf(run, headline), system) + (latency === undefined ? "" : ` (${figure(latency)})`);
    };
    const redis = peers.includes("BullMQ") ? `${cell("BullMQ")} with BullMQ` : cell("Redis");
    return [title, hasLatency ? `${measure} (${LATENCY})` : measure, cell("Quorate"), cell("etcd"), redis];
  });
  const { etcd, Redis, Node } = run.versions;
  const caption = `${run === runs[0] ? "One" : "An earlier"} run with rounds of ${run.seconds} s on ${run.machine}, with Node ${Node}.`;
  return `${figureTable(["Quorate", `etcd ${etcd}`, `Redis ${Redis}`], lines)}\n\n_${caption}_`;
}

/** A bar for each headline and peer. @throws Error unless one run has all figures */
export function headlineBars(headlines: readonly Headline[], runs: readonly Run[]): Bar[] {
  const run = runOf(headlines, runs);
  return headlines.flatMap((headline) => {
    const row = rowOf(run, headline);
    return headline.peers.map((peer) => ({
      label: `${headline.title} (${row.measure}): ${peer}`,
      factor: advantage(row.measure, row.ours, figuresOf(row)[peer]!),
    }));
  });
}

function runOf(headlines: readonly Headline[], runs: readonly Run[]): Run {
  return runWith(
    runs,
    "workload",
    headlines.map(({ workload }) => workload),
  );
}

/** The row of a headline, with only the peers that it shows. */
function rowOf({ rows }: Run, { title, workload, measure, peers }: Headline): Row {
  const row = rows.find((one) => one.workload === workload && one.measure === measure);
  if (row === undefined) throw new Error(`the run has no ${measure} for "${title}"`);
  const shown = peers.map((peer) => {
    const value = figuresOf(row)[peer];
    if (value === undefined) throw new Error(`the run has no figure of ${peer} for "${title}"`);
    return [peer, value] as const;
  });
  return { ...row, etcd: undefined, others: Object.fromEntries(shown) };
}
