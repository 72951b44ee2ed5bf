/** Selects the figures of the README and the chart. */
import { RATE_AFTER_IDLE } from "./cold-and-warm.ts";
import { advantage, cellOf, figureTable, figuresOf } from "./comparison.ts";
import type { Bar } from "./ratio-chart.ts";
import { type Row, type Run, figure } from "./row.ts";
import { runWith } from "./stored-runs.ts";

interface Headline {
  readonly title: string;
  readonly workload: string;
  readonly measure: string;
  /** A second measure of the workload, which follows in parentheses. */
  readonly detail?: string;
  readonly peers: readonly ("etcd" | "Redis" | "BullMQ" | "Consul")[];
}

const BOTH = ["etcd", "Redis"] as const;
const LATENCY = "median ms";

const ofApp = (title: string, operation: string, peers: Headline["peers"] = BOTH): Headline => ({
  title,
  workload: `app, ${operation}`,
  measure: "requests/s",
  detail: LATENCY,
  peers,
});

/** The first table of the README, and the chart. */
export const HEADLINES: readonly Headline[] = [
  ofApp("App reads a key", "get"),
  ofApp("App writes a key", "put"),
  ofApp("App takes from a rate limit", "rate limit", ["Redis"]),
  ofApp("App makes a locked update", "locked update"),
  { title: "App makes a locked update", workload: "app, locked update", measure: RATE_AFTER_IDLE, peers: BOTH },
  { title: "16 separate clients write", workload: "put, 16 callers", measure: "operations/s", detail: LATENCY, peers: BOTH },
  { title: "Locked update, members 50 ms apart", workload: "distant members, locked update", measure: "ms at the leader", peers: ["etcd"] },
];

/** The second table of the README. */
export const MORE_HEADLINES: readonly Headline[] = [
  { title: "Locked update, 20 callers 30 ms away", workload: "locked update, 20 callers", measure: "updates/s", peers: BOTH },
  { title: "Jobs, ten at a time (BullMQ: one)", workload: "steady load", measure: "jobs/s", peers: ["BullMQ"] },
  { title: "Leader's process crashes", workload: "three members, leader killed", measure: "ms without writes", peers: ["etcd"] },
  { title: "100,000 keys", workload: "100,000 keys of 256 B", measure: "memory MB", peers: ["etcd"] },
];

/** The README's figure for service discovery, which has other peers. */
export const FLEET_HEADLINES: readonly Headline[] = [
  {
    title: "Gateway checks 2,000 unchanged instances",
    workload: "check 2,000 instances, unchanged",
    measure: "store CPU ms",
    detail: "kB",
    peers: ["etcd", "Consul"],
  },
];

/** The table and its caption. @param last the peer in the last column @throws Error unless one run has all figures */
export function headlineTable(headlines: readonly Headline[], runs: readonly Run[], last: "Redis" | "Consul" = "Redis"): string {
  const run = runOf(headlines, runs);
  const lines = headlines.map((headline) => {
    const { title, measure, detail, peers } = headline;
    const cell = (system: string): string => {
      const second = detail === undefined ? undefined : figuresOf(rowOf(run, { ...headline, measure: detail }))[system];
      return cellOf(rowOf(run, headline), system) + (second === undefined ? "" : ` (${figure(second)})`);
    };
    const lastCell = peers.includes("BullMQ") ? `${cell("BullMQ")} with BullMQ` : cell(last);
    return [title, detail === undefined ? measure : `${measure} (${detail})`, cell("Quorate"), cell("etcd"), lastCell];
  });
  const { etcd, Node } = run.versions;
  const caption = `${run === runs[0] ? "One" : "An earlier"} run with rounds of ${run.seconds} s on ${run.machine}, with Node ${Node}.`;
  return `${figureTable(["Quorate", `etcd ${etcd}`, `${last} ${run.versions[last]}`], lines)}\n\n_${caption}_`;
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
