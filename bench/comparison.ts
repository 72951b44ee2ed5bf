/** Pairs the figures of Quorate with those of a peer, and formats them as a Markdown table. */
import { type Row, type Run, figure } from "./row.ts";

export interface Comparison {
  readonly workload: string;
  readonly measure: string;
  readonly ours: number;
  /** Undefined if the peer has no such figure. */
  readonly theirs: number | undefined;
}

/** Peers other than etcd have rows of their own: the measure of such a row, and the measure of Quorate that it corresponds to. */
const PEERS: Readonly<Record<string, { readonly theirs: string; readonly ours: string }>> = {
  Redis: { theirs: "Redis CPU µs", ours: "CPU µs" },
  "Hand-written object": { theirs: "by a hand-written object", ours: "rows written" },
};

/** Up to this factor, a difference is within the noise of a shared machine. */
const TIE = 1.25;

/** Rows that follow from others, or that are too detailed for the page. */
const OMITTED = /÷|^Redis |^by a hand|^gRPC.* 512 |over v3 JSON/;

/** @throws Error for an unknown peer */
export function comparisonsOf(rows: readonly Row[], peer: string): Comparison[] {
  if (peer === "etcd") {
    const hasRate = (workload: string): boolean => rows.some((one) => one.workload === workload && one.measure.endsWith("/s"));
    return rows
      .filter(({ workload, measure }) => !OMITTED.test(workload) && !OMITTED.test(measure))
      .filter(({ workload, measure }) => !(measure === "p50 ms" && hasRate(workload)))
      .map(({ workload, measure, ours, etcd }) => ({ workload, measure, ours, theirs: etcd }));
  }
  const measures = PEERS[peer];
  if (measures === undefined) throw new Error(`unknown peer ${peer}`);
  return rows
    .filter(({ measure }) => measure === measures.ours)
    .map(({ workload, measure, ours }) => {
      const theirs = rows.find((one) => one.workload === workload && one.measure === measures.theirs)?.ours;
      return { workload, measure, ours, theirs };
    });
}

/** How many times better Quorate is; below 1 if the peer is ahead. A rate is better when it is higher, everything else when it is lower. */
export function advantageOf({ measure, ours, theirs = Number.NaN }: Comparison): number {
  return /\/s\b/.test(measure) ? ours / theirs : theirs / ours;
}

/** The ratio is Quorate's figure divided by the peer's, and the better of the two is bold unless it is a tie. */
export function comparisonTable(comparisons: readonly Comparison[], peer: string): string {
  const hasPeer = comparisons.some(({ theirs }) => theirs !== undefined);
  const lines = comparisons.map((one, at) => {
    const { workload, measure, ours, theirs } = one;
    const cell = (value: number, isBetter: boolean): string => (isBetter ? `**${figure(value)}**` : figure(value));
    const beside = theirs === undefined ? ["", ""] : [cell(theirs, advantageOf(one) < 1 / TIE), (ours / theirs).toFixed(2)];
    return [comparisons[at - 1]?.workload === workload ? "" : workload, measure, cell(ours, advantageOf(one) > TIE), ...beside];
  });
  return [["Workload", "Measure", "Quorate", peer, "Ratio"], ["---", "---", "--:", "--:", "--:"], ...lines]
    .map((line) => `| ${line.slice(0, hasPeer ? undefined : 3).join(" | ")} |`)
    .join("\n");
}

/**
 * The CPU time of Quorate beside both etcd and Redis, with the geometric mean of the operations in the last line.
 * @throws Error if a peer was not measured
 */
export function cpuTable({ rows, etcd: version }: Run): string {
  const besideRedis = comparisonsOf(rows, "Redis");
  const costs = comparisonsOf(rows, "etcd").map(({ workload, ours, theirs: etcd }) => {
    const redis = besideRedis.find((one) => one.workload === workload)?.theirs;
    if (etcd === undefined || redis === undefined) throw new Error(`the run needs figures of both etcd and Redis for "${workload}"`);
    return { workload, ours, etcd, redis };
  });
  const mean = (server: "ours" | "etcd" | "redis"): number =>
    costs.reduce((product, one) => product * one[server], 1) ** (1 / costs.length);
  const means = { workload: "**Geometric mean**", ours: mean("ours"), etcd: mean("etcd"), redis: mean("redis") };
  const lines = [...costs, means].map(({ workload, ours, etcd, redis }) =>
    [workload, figure(ours), figure(etcd), figure(redis), (ours / etcd).toFixed(2), (ours / redis).toFixed(1)].join(" | "),
  );
  const header = [
    `Server CPU time, µs | Quorate | etcd ${version} | Redis | Quorate ÷ etcd | Quorate ÷ Redis`,
    "--- | --: | --: | --: | --: | --:",
  ];
  return [...header, ...lines].map((line) => `| ${line} |`).join("\n");
}
