/**
 * Writes the figures of a run into the pages on performance, their chart and the README: `npm run docs:performance -- FILE`, with a file that
 * `npm run bench -- --json FILE` has written. The run is added to bench/results.json, from which the other workloads keep their figures.
 * Each generated part follows a comment that says what it contains.
 */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scriptArguments } from "../scripts/script-arguments.ts";
import { comparisonTable } from "./comparison.ts";
import { gatewayTable } from "./gateway/table.ts";
import { HEADLINES, README_HEADLINES, headlineBars, headlineTable } from "./headlines.ts";
import { ratioChart } from "./ratio-chart.ts";
import type { Run } from "./row.ts";
import { runWith, withRun } from "./stored-runs.ts";

const ROOT = join(import.meta.dirname, "..");
const PAGES = [
  join(ROOT, "docs", "reference", "performance.md"),
  join(ROOT, "docs", "internals", "benchmarks.md"),
  join(ROOT, "README.md"),
];
const CHART = join(ROOT, "docs", "reference", "performance.svg");
const RESULTS = join(import.meta.dirname, "results.json");
/** A comment such as `<!-- figures: put range -->`, the table after it, and its caption in italics if it has one. */
const GENERATED = /^(<!-- figures: (.+) -->\n\n)(?:\|.*\n)+(?:\n_.*_\n)?/gm;
/** Measures that are too detailed for the page. They remain in results.json. */
const OMITTED = /^p50 ms|^all three/;

/**
 * Replaces the generated tables of a page. A comment names `headlines`, `setup`, or workloads.
 * @param runs the latest first
 * @throws Error if no single run has all workloads of a table
 */
export function withFigures(page: string, runs: readonly Run[]): string {
  return page.replaceAll(GENERATED, (_, comment: string, contents: string) => `${comment}${tableOf(contents, runs)}\n`);
}

function tableOf(contents: string, runs: readonly Run[]): string {
  if (contents === "headlines") return headlineTable(README_HEADLINES, runs);
  if (contents === "setup") return setupTable(runs);
  const names = contents.split(" ");
  const run = runWith(runs, "name", names);
  const rows = names.flatMap((name) => run.rows.filter((row) => row.name === name && !OMITTED.test(row.measure)));
  const table = contents === "gateway" ? gatewayTable(rows) : comparisonTable(rows);
  return `${table}\n\n_From run ${runs.indexOf(run) + 1}${run === runs[0] ? "" : ", an earlier one"}._`;
}

function setupTable(runs: readonly Run[]): string {
  const lines = runs.flatMap(({ command, machine, versions, rounds, seconds }, at) => {
    const programs = Object.entries(versions).map((entry) => entry.join(" "));
    return [
      `| ${at + 1} | Hardware | ${machine} |`,
      `| | Versions | ${programs.join(", ")} |`,
      `| | Command | \`npm run bench -- ${command} --rounds ${rounds} --seconds ${seconds}\` |`,
    ];
  });
  return ["| Run | Setup | |", "| --- | --- | --- |", ...lines].join("\n");
}

if (import.meta.main) {
  const { positionals } = scriptArguments(import.meta.filename, { allowPositionals: true });
  if (positionals.length !== 1) throw new Error("expected one file, written by: npm run bench -- --json FILE");
  const run = JSON.parse(readFileSync(positionals[0]!, "utf8")) as Run;
  if (run.rows.length === 0) throw new Error("the run has no results");
  const runs = withRun(JSON.parse(readFileSync(RESULTS, "utf8")) as Run[], run);
  const pages = PAGES.map((path) => [path, withFigures(readFileSync(path, "utf8"), runs)] as const);
  writeFileSync(CHART, ratioChart(headlineBars(HEADLINES, runs)));
  writeFileSync(RESULTS, `${JSON.stringify(runs, null, 2)}\n`);
  for (const [path, text] of pages) writeFileSync(path, text);
  execFileSync("npm", ["run", "format", "--", ...PAGES, RESULTS], { cwd: ROOT, stdio: "inherit" });
}
