import { expect, test } from "vitest";
import { figures, withFigures } from "./performance-page.ts";

const PAGE = "Text.\n\n`npm run bench -- put one`\n\n| old |\n| --- |\n| 1   |\n\nMore.\n";
const row = (name: string, ours: number, measure = "requests/s") => ({ name, workload: `v3 ${name}`, measure, ours, etcd: 100 });

test("a table is replaced by the rows of the command before it", () => {
  const page = withFigures(PAGE, [row("put", 250), row("watch", 7), row("put", 3, "p99 ms"), row("one", 50)]);
  expect(page).toContain("| v3 put | 250 (100)  | 3.00 (100) |\n| v3 one | 50.0 (100) |            |");
  expect(page).not.toMatch(/old|watch/);
  expect(page).toMatch(/^Text\.\n\n`npm run bench -- put one`\n\n\| +\| requests[^]*\n\nMore\.\n$/);
});

test("workloads with different measures have a list, which is replaced too", () => {
  const rows = [row("put", 1, "a"), row("one", 2, "b"), row("two", 3, "c")];
  expect(figures(rows)).toBe("- v3 put: a 1.00 (100)\n- v3 one: b 2.00 (100)\n- v3 two: c 3.00 (100)");
  expect(withFigures(withFigures(PAGE, rows), [row("put", 250), row("one", 50)])).not.toContain("- v3");
});

test("a table stays if one of its workloads was not measured", () => {
  expect(withFigures(PAGE, [row("put", 250)])).toBe(PAGE);
});

test("a suffix common to all workloads of a table moves to its header", () => {
  const rows = [row("put, 64 connections", 250), row("get, 64 connections", 50)];
  expect(figures(rows)).toMatch(/^\| 64 connections \| requests\/s \|\n.*\n\| v3 put +\| 250/);
});
