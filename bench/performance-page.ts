/**
 * Writes the figures of a run into the pages on performance, their chart and the README: `npm run docs:performance -- FILE`, with a file that
 * `npm run bench -- --json FILE` has written. The figures are kept in bench/results.json, which provides those of the workloads that the
 * run lacks. Each generated part follows a comment that says what it contains.
 */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scriptArguments } from "../scripts/script-arguments.ts";
import { breadthTable } from "./breadth/table.ts";
import { comparisonTable } from "./comparison.ts";
import { gatewayTable } from "./gateway/table.ts";
import { HEADLINES, README_HEADLINES, headlineBars, headlineTable } from "./headlines.ts";
import { ratioChart } from "./ratio-chart.ts";
import { type Row, type Run, type Setup, setupsOf } from "./row.ts";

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
 * @throws Error if the run lacks a workload of a table
 */
export function withFigures(page: string, run: Run): string {
  return page.replaceAll(GENERATED, (_, comment: string, contents: string) => `${comment}${tableOf(contents, run)}\n`);
}

/** Completes a run with the other workloads of earlier ones. Each workload keeps the setup in which it was measured. */
export function completed(run: Run, earlier: Run): Run {
  const measured = new Set(run.rows.map(({ name }) => name));
  const keptOf = ({ command }: Setup): string[] => command.split(" ").filter((name) => !measured.has(name));
  const setupKey = ({ machine, versions, rounds, seconds }: Setup): string => JSON.stringify([machine, versions, rounds, seconds]);
  const kept = setupsOf(earlier).filter((setup) => keptOf(setup).length > 0);
  const ofSameSetup = kept.filter((setup) => setupKey(setup) === setupKey(run)).flatMap(keptOf);
  return {
    ...run,
    command: [...measured, ...ofSameSetup].join(" "),
    others: kept.filter((setup) => setupKey(setup) !== setupKey(run)).map((setup) => ({ ...setup, command: keptOf(setup).join(" ") })),
    rows: [...run.rows, ...earlier.rows.filter(({ name }) => !measured.has(name))],
  };
}

function tableOf(contents: string, run: Run): string {
  if (contents === "headlines") return headlineTable(README_HEADLINES, run);
  if (contents === "setup") return setupTable(run);
  const rows = contents.split(" ").flatMap((name) => rowsOf(run, name));
  if (contents === "breadth") return breadthTable(rows);
  return contents === "gateway" ? gatewayTable(rows) : comparisonTable(rows);
}

function rowsOf({ rows }: Run, name: string): Row[] {
  const found = rows.filter((row) => row.name === name && !OMITTED.test(row.measure));
  if (found.length === 0) throw new Error(`the run has no workload "${name}"`);
  return found;
}

function setupTable(run: Run): string {
  const lines = setupsOf(run).map(({ command, machine, versions, rounds, seconds }) => {
    const programs = Object.entries(versions).map((entry) => entry.join(" "));
    return `| \`npm run bench -- ${command} --rounds ${rounds} --seconds ${seconds}\` | ${machine} | ${programs.join(", ")} |`;
  });
  return ["| Command | Hardware | Versions |", "| --- | --- | --- |", ...lines].join("\n");
}

if (import.meta.main) {
  const { positionals } = scriptArguments(import.meta.filename, { allowPositionals: true });
  if (positionals.length !== 1) throw new Error("expected one file, written by: npm run bench -- --json FILE");
  const read = (path: string): Run => JSON.parse(readFileSync(path, "utf8")) as Run;
  const run = completed(read(positionals[0]!), read(RESULTS));
  const pages = PAGES.map((path) => [path, withFigures(readFileSync(path, "utf8"), run)] as const);
  writeFileSync(CHART, ratioChart(headlineBars(HEADLINES, run)));
  writeFileSync(RESULTS, `${JSON.stringify(run, null, 2)}\n`);
  for (const [path, text] of pages) writeFileSync(path, text);
  execFileSync("npm", ["run", "format", "--", ...PAGES, RESULTS], { cwd: ROOT, stdio: "inherit" });
}
