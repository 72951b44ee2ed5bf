/** Selects the figures of the README and the chart. */
import { RATE_AFTER_IDLE } from "./cold-and-warm.ts";
import { advantage, cellOf, figureTable, figuresOf } from "./comparison.ts";
import type { Bar } from "./ratio-chart.ts";
import { type Row, type Run, figure } from "./row.ts";

interface Headline {
  readonly title: string;
  readonly workload: string;
  readonly measure: string;
  /** A second measure of the workload, which follows in parentheses. */
  readonly detail?: string;
  readonly peers: readonly ("etcd" | "Redis")[];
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

const ofSeparateClients = (title: string, operation: string, peers: Headline["peers"] = BOTH): Headline => ({
  title,
  workload: `${operation}, 16 callers`,
  measure: "operations/s",
  detail: LATENCY,
  peers,
});

/** The bars of the chart. */
export const HEADLINES: readonly Headline[] = [
  ofApp("App reads a key", "get"),
  ofApp("App writes a key", "put"),
  ofApp("App takes from a rate limit", "rate limit", ["Redis"]),
  ofApp("App makes a locked update", "locked update"),
  { title: "App makes a locked update", workload: "app, locked update", measure: RATE_AFTER_IDLE, peers: BOTH },
  ofSeparateClients("16 separate clients write", "put"),
  { title: "Locked update, members 50 ms apart", workload: "distant members, locked update", measure: "ms at the leader", peers: ["etcd"] },
];

/** The table of the README: what edge functions do, which cannot batch their calls. */
export const README_HEADLINES: readonly Headline[] = [
  ofSeparateClients("Read a key", "get"),
  ofSeparateClients("Write a key", "put"),
  ofSeparateClients("Take from a rate limit", "rate limit", ["Redis"]),
  ofSeparateClients("Update a key under a lock", "locked update"),
];

/** The table and its caption. @throws Error if the run lacks a figure */
export function headlineTable(headlines: readonly Headline[], run: Run): string {
  const lines = headlines.map((headline) => {
    const { title, measure, detail } = headline;
    const cell = (system: string): string => {
      const second = detail === undefined ? undefined : figuresOf(rowOf(run, { ...headline, measure: detail }))[system];
      return cellOf(rowOf(run, headline), system) + (second === undefined ? "" : ` (${figure(second)})`);
    };
    return [title, detail === undefined ? measure : `${measure} (${detail})`, cell("Quorate"), cell("etcd"), cell("Redis")];
  });
  const first = run.rows.find(({ workload }) => workload === headlines[0]!.workload)!;
  const { versions, seconds, machine } = run.others?.find(({ command }) => command.split(" ").includes(first.name)) ?? run;
  const { etcd, Redis, Node } = versions;
  const caption = `One run with rounds of ${seconds} s on ${machine}, with Node ${Node}.`;
  return `${figureTable(["Quorate", `etcd ${etcd}`, `Redis ${Redis}`], lines)}\n\n_${caption}_`;
}

/** A bar for each headline and peer. @throws Error if the run lacks a figure */
export function headlineBars(headlines: readonly Headline[], run: Run): Bar[] {
  return headlines.flatMap((headline) => {
    const row = rowOf(run, headline);
    return headline.peers.map((peer) => ({
      label: `${headline.title} (${row.measure}): ${peer}`,
      factor: advantage(row.measure, row.ours, figuresOf(row)[peer]!),
    }));
  });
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
