/**
 * Puts figures into docs/reference/performance.md: `npm run docs:performance -- FILE...`, with files that `npm run bench -- --json FILE` has written.
 * The figures of a command stand behind it on the page, and are replaced if the files have rows of all its workloads.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scriptArguments } from "../scripts/script-arguments.ts";
import { type NamedRow, type Row, figure } from "./row.ts";

const PAGE = join(import.meta.dirname, "..", "docs", "reference", "performance.md");
/** A command, and the table or list behind it. */
const MEASURED = /^(`npm run bench -- (?<names>[^`]+)`\n\n)(?:[|-].*\n)+/gm;
/** Rows left off the page: comparisons between releases, and redundant measures. */
const ELSEWHERE = /first release$|^lines of|^gRPC.* 512 |over v3 JSON|^snapshots of/;
/** With as many requests at a time as there are connections, it follows from their rate. */
const MEDIAN = "p50 ms";

/** The page with the figures of the workloads that `rows` has. */
export function withFigures(page: string, rows: readonly NamedRow[]): string {
  return page.replaceAll(MEASURED, (found: string, command: string, ...rest: readonly unknown[]) => {
    const { names } = rest.at(-1) as { names: string };
    const wanted = names.split(" ");
    if (!wanted.every((name) => rows.some((row) => row.name === name))) return found;
    return `${command}${figures(rows.filter((row) => wanted.includes(row.name)))}\n`;
  });
}

/** A line for each workload, with the figures of etcd in brackets: a table, or a list if more than a quarter of its cells were empty. */
export function figures(all: readonly Row[]): string {
  const hasRate = (workload: string): boolean => all.some((one) => one.workload === workload && one.measure.endsWith("/s"));
  const rows = all.filter(({ workload, measure }) => !ELSEWHERE.test(workload) && !(measure.endsWith(MEDIAN) && hasRate(workload)));
  const workloads = [...new Set(rows.map(({ workload }) => workload))];
  const measures = [...new Set(rows.map(({ measure }) => measure))];
  const cell = (workload: string, measure: string): string => {
    const row = rows.find((one) => one.workload === workload && one.measure === measure);
    if (row === undefined) return "";
    return `${figure(row.ours)}${row.etcd === undefined ? "" : ` (${figure(row.etcd)})`}`;
  };
  if (rows.length * 4 < workloads.length * measures.length * 3) {
    const items = (workload: string): string[] =>
      measures.flatMap((measure) => (cell(workload, measure) === "" ? [] : [`${measure} ${cell(workload, measure)}`]));
    return workloads.map((workload) => `- ${workload}: ${items(workload).join(", ")}`).join("\n");
  }
  const end = /, [^,]+$/.exec(workloads[0] ?? "")?.[0] ?? "";
  const common = workloads.every((workload) => workload.endsWith(end)) ? end : ""; // stands above them
  const lines = [
    [common.slice(2), ...measures],
    ...workloads.map((workload) => [
      workload.slice(0, workload.length - common.length),
      ...measures.map((measure) => cell(workload, measure)),
    ]),
  ];
  const widths = lines[0]!.map((_, column) => Math.max(3, ...lines.map((line) => line[column]!.length)));
  const print = (line: readonly string[]): string => `| ${line.map((text, column) => text.padEnd(widths[column]!)).join(" | ")} |`;
  return [print(lines[0]!), print(widths.map((width) => "-".repeat(width))), ...lines.slice(1).map(print)].join("\n");
}

if (import.meta.main) {
  const { positionals: files } = scriptArguments(import.meta.filename, { allowPositionals: true });
  const rows = files.flatMap((file) => JSON.parse(readFileSync(file, "utf8")) as NamedRow[]);
  writeFileSync(PAGE, withFigures(readFileSync(PAGE, "utf8"), rows));
}
