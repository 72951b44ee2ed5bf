/**
 * Writes the figures of one run into the performance page, its chart and the README: `npm run docs:performance -- FILE`, with a file that
 * `npm run bench -- --json FILE` has written. Each generated part follows a comment that says what it contains.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scriptArguments } from "../scripts/script-arguments.ts";
import { type Comparison, comparisonTable, comparisonsOf, cpuTable } from "./comparison.ts";
import { ratioChart } from "./ratio-chart.ts";
import type { Run } from "./row.ts";

const ROOT = join(import.meta.dirname, "..");
const PAGES = [join(ROOT, "docs", "reference", "performance.md"), join(ROOT, "README.md")];
const CHART = join(ROOT, "docs", "reference", "performance.svg");
/** A comment such as `<!-- figures: put range -->`, and the table after it. */
const GENERATED = /^(<!-- figures: (.+) -->\n\n)(?:\|.*\n)+/gm;

/** This workload has its own setup table, so it can be measured apart from all others. */
const PRODUCTION = "production";

/** The figures of the README and the chart: the title there, and the workload and measure of the row. */
const HEADLINES: readonly (readonly [title: string, workload: RegExp, measure: string])[] = [
  ["Writes over HTTP", /^v3 put, 64/, "requests/s"],
  ["Reads over HTTP", /^v3 range, 64/, "requests/s"],
  ["Writes over gRPC", /^gRPC put, 64/, "requests/s"],
  ["Locks", /^lock over v1/, "taken and released/s"],
  ["Failover after a process crash", /leader killed$/, "ms without writes"],
  ["gRPC write on a cold server", /^gRPC put, first/, "server µs/request"],
  ["Memory for 100,000 keys", /^100,000 keys of 256 B$/, "memory MB"],
  ["Restoring 300,000 keys", /^300,000 keys/, "restore ms"],
];

/** @throws Error if the run lacks one of them */
export function headlinesOf(run: Run): Comparison[] {
  const all = comparisonsOf(run.rows, "etcd");
  return HEADLINES.map(([title, workload, measure]) => {
    const found = all.find((one) => workload.test(one.workload) && one.measure === measure && one.theirs !== undefined);
    if (found === undefined) throw new Error(`the run has no figures of Quorate and etcd for "${title}"`);
    return { ...found, workload: title };
  });
}

/**
 * Replaces the generated tables of a page. A comment names `headlines`, `setup`, or workloads with an optional `beside PEER`.
 * `production` and `production setup` are one group of tables, and the rest is another. A group that the run has no rows for is kept.
 * @throws Error if the run lacks a workload, because a group must not mix figures of several runs
 */
export function withFigures(page: string, run: Run): string {
  return page.replaceAll(GENERATED, (existing, comment: string, contents: string) => {
    const rows = run.rows.filter(({ name }) => (name === PRODUCTION) === contents.startsWith(PRODUCTION));
    return rows.length === 0 ? existing : `${comment}${tableOf(contents, { ...run, rows })}\n`;
  });
}

function tableOf(contents: string, run: Run): string {
  if (contents === "headlines") return comparisonTable(headlinesOf(run), `etcd ${run.etcd}`);
  if (contents === PRODUCTION) return cpuTable(run);
  if (contents === "setup" || contents === `${PRODUCTION} setup`) return setupTable(run);
  const [list = "", peer = "etcd"] = contents.split(" beside ");
  const rows = list.split(" ").flatMap((name) => {
    const found = run.rows.filter((row) => row.name === name);
    if (found.length === 0) throw new Error(`the run lacks the workload ${name}`);
    return found;
  });
  return comparisonTable(comparisonsOf(rows, peer), peer);
}

function setupTable({ command, machine, node, etcd, rounds, seconds }: Run): string {
  return [
    "| Setup | |",
    "| --- | --- |",
    `| Hardware | ${machine} |`,
    `| Versions | Node ${node.slice(1)}, etcd ${etcd} |`,
    `| Command | \`npm run bench -- ${command} --rounds ${rounds} --seconds ${seconds}\` |`,
  ].join("\n");
}

if (import.meta.main) {
  const { positionals } = scriptArguments(import.meta.filename, { allowPositionals: true });
  if (positionals.length !== 1) throw new Error("expected one file, written by: npm run bench -- --json FILE");
  const run = JSON.parse(readFileSync(positionals[0]!, "utf8")) as Run;
  if (run.rows.length === 0) throw new Error("the run has no results");
  const pages = PAGES.map((path) => [path, withFigures(readFileSync(path, "utf8"), run)] as const);
  if (run.rows.some(({ name }) => name !== PRODUCTION)) writeFileSync(CHART, ratioChart(headlinesOf(run), `etcd ${run.etcd}`));
  for (const [path, text] of pages) writeFileSync(path, text);
}
