import { expect, test } from "vitest";
import { withFigures } from "./performance-page.ts";
import { ratioChart } from "./ratio-chart.ts";
import type { NamedRow, Run } from "./row.ts";

const pageOf = (contents: string): string => `Text.\n\n<!-- figures: ${contents} -->\n\n| old |\n| --- |\n| 1   |\n\nMore.\n`;
const row = (name: string, ours: number, measure = "requests/s") => ({ name, workload: `v3 ${name}`, measure, ours, etcd: 100 });
const runOf = (...rows: readonly NamedRow[]): Run => ({
  command: "put",
  machine: "2 cores",
  node: "v24.0.0",
  etcd: "3.7.4",
  rounds: 3,
  seconds: 2,
  rows,
});

test("a table gets the rows that its comment names, with the ratio, and the better figure in bold", () => {
  const page = withFigures(pageOf("put one"), runOf(row("put", 250), row("watch", 7), row("put", 300, "p99 ms"), row("one", 50)));
  expect(page).toContain(
    [
      "| v3 put | requests/s | **250** | 100 | 2.50 |",
      "|  | p99 ms | 300 | **100** | 3.00 |",
      "| v3 one | requests/s | 50.0 | **100** | 0.50 |\n\nMore.\n",
    ].join("\n"),
  );
  expect(page).not.toMatch(/old|watch/);
});

test("neither figure of a tie is bold", () => {
  expect(withFigures(pageOf("put"), runOf(row("put", 110)))).toContain("| 110 | 100 | 1.10 |");
});

test("the rows of Redis become the peer's column", () => {
  const page = withFigures(pageOf("cpu beside Redis"), runOf(row("cpu", 120, "CPU µs"), row("cpu", 30, "Redis CPU µs")));
  expect(page).toMatch(/\| Quorate \| Redis \| Ratio \|\n.*\n\| v3 cpu \| CPU µs \| 120 \| \*\*30.0\*\* \| 4.00 \|\n\n/);
});

test("a run that lacks a workload is refused, so that a page never mixes runs", () => {
  expect(() => withFigures(pageOf("put one"), runOf(row("put", 250)))).toThrow("lacks the workload one");
  expect(() => withFigures(pageOf("headlines"), runOf(row("put", 250)))).toThrow("Writes over HTTP");
});

const cost = (workload: string, ours: number): NamedRow[] => [
  { name: "production", workload, measure: "CPU µs", ours, etcd: 400 },
  { name: "production", workload, measure: "Redis CPU µs", ours: 20, etcd: undefined },
];

test("the production table has both peers and the geometric mean", () => {
  expect(withFigures(pageOf("production"), runOf(...cost("put", 100), ...cost("lock", 400)))).toContain(
    "| lock | 400 | 400 | 20.0 | 1.00 | 20.0 |\n| **Geometric mean** | 200 | 400 | 20.0 | 0.50 | 10.0 |\n",
  );
});

test("a production run without Redis is refused", () => {
  expect(() => withFigures(pageOf("production"), runOf(cost("put", 100)[0]!))).toThrow("both etcd and Redis");
});

test("the production workload and the others keep each other's tables and setup", () => {
  const [production, others] = [pageOf("production") + pageOf("production setup"), pageOf("put") + pageOf("setup")];
  expect(withFigures(others, runOf(...cost("put", 100)))).toBe(others);
  expect(withFigures(production, runOf(row("put", 250)))).toBe(production);
});

test("the chart draws a lower rate and a higher cost on the peer's side", () => {
  const bar = (measure: string, ours: number) => ({ workload: "w", measure, ours, theirs: 100 });
  const chart = ratioChart([bar("requests/s", 400), bar("requests/s", 50), bar("memory MB", 300)], "etcd");
  const numbers = [...chart.matchAll(/text-anchor="(\w+)">([\d.]+×)/g)].map(([, anchor, number]) => `${anchor} ${number}`);
  expect(numbers).toEqual(["start 4.0×", "end 2.0×", "end 3.0×"]);
});
