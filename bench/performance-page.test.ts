import { expect, test } from "vitest";
import { SMALLER } from "./breadth/table.ts";
import { HEADLINES, README_HEADLINES, headlineBars } from "./headlines.ts";
import { completed, withFigures } from "./performance-page.ts";
import { ratioChart } from "./ratio-chart.ts";
import type { NamedRow, Run } from "./row.ts";

const pageOf = (contents: string): string => `Text.\n\n<!-- figures: ${contents} -->\n\n| old |\n| --- |\n| 1   |\n\nMore.\n`;
const row = (name: string, ours: number, measure = "requests/s") => ({ name, workload: `v3 ${name}`, measure, ours, etcd: 100 });
const runOf = (...rows: readonly NamedRow[]): Run => ({
  command: [...new Set(rows.map(({ name }) => name))].join(" "),
  machine: "2 cores",
  versions: { Node: "24.0.0", etcd: "3.7.4", Redis: "7.0.15" },
  rounds: 3,
  seconds: 2,
  rows,
});

test("a table gets the rows that its comment names, with the better figure in bold", () => {
  const page = withFigures(pageOf("put one"), runOf(row("put", 250), row("watch", 7), row("put", 300, "p99 ms"), row("one", 50)));
  expect(page).toContain(
    [
      "| v3 put | requests/s | **250** | 100 |",
      "|  | p99 ms | 300 | **100** |",
      "| v3 one | requests/s | 50.0 | **100** |\n\nMore.\n",
    ].join("\n"),
  );
  expect(page).not.toMatch(/old|watch/);
});

test("a higher rate is better also if words follow its unit", () => {
  expect(withFigures(pageOf("put"), runOf(row("put", 250, "requests/s after idling")))).toContain("| **250** | 100 |");
});

test("neither figure of a tie is bold", () => {
  expect(withFigures(pageOf("put"), runOf(row("put", 110)))).toContain("| 110 | 100 |");
});

test("each system has a column, with a dash where it has no figure", () => {
  const limit = { ...row("limit", 200), etcd: undefined, others: { Redis: 50 } };
  const page = withFigures(pageOf("put limit"), runOf({ ...row("put", 200), others: { Redis: 900 } }, limit));
  expect(page).toContain("| Quorate | etcd | Redis |\n");
  expect(page).toContain("| 200 | 100 | **900** |\n| v3 limit | requests/s | **200** | – | 50.0 |\n");
});

test("a run that lacks a workload of the page is refused", () => {
  const run = runOf(row("put", 250));
  expect(() => withFigures(pageOf("put one"), run)).toThrow('the run has no workload "one"');
  expect(() => withFigures(pageOf("headlines"), run)).toThrow("Read a key");
});

test("a new run replaces the figures and the setup", () => {
  const before = withFigures(["setup", "put"].map(pageOf).join("\n"), runOf(row("put", 250)));
  const page = withFigures(before, { ...runOf(row("put", 900)), seconds: 5 });
  expect(page).toContain("| `npm run bench -- put --rounds 3 --seconds 5` | 2 cores |");
  expect(page).toContain("| **900** | 100 |");
  expect(page).not.toMatch(/250|--seconds 2/);
});

test("a run keeps the other workloads of an earlier one, with their setup", () => {
  const [earlier, run] = [runOf(row("put", 1), row("one", 2)), runOf(row("put", 3))];
  expect(completed(run, earlier)).toMatchObject({ command: "put one", others: [], rows: [row("put", 3), row("one", 2)] });
  const mixed = completed({ ...run, machine: "8 cores" }, earlier);
  expect(withFigures(pageOf("setup"), mixed)).toMatch(/-- put --.* 8 cores .*\n.*-- one --.* 2 cores /);
  expect(completed({ ...runOf(row("one", 4)), machine: "8 cores" }, mixed)).toMatchObject({ command: "one put", others: [] });
});

const of = (workload: string, measure: string, ours: number, others = {}): NamedRow => ({ ...row("any", ours, measure), workload, others });

test("the gateway's table has a line for each proxy, with whole numbers and the shares in one cell", () => {
  const count = (measure: string, ours: number, HAProxy: number): NamedRow => ({
    ...of("One hangs", measure, ours, { HAProxy }),
    name: "gateway",
    etcd: undefined,
  });
  const page = withFigures(pageOf("gateway"), runOf(count("failed", 2, 0), count("% at 1", 5, 1), count("% at 2", 95, 99)));
  expect(page).toContain("| Case | Proxy | Failed | Shares, % |\n");
  expect(page).toContain("| One hangs | Quorate | 2 | 5, 95 |\n|  | HAProxy | 0 | 1, 99 |\n");
});

test("the table of features has a line for each operation, with both sizes in a cell", () => {
  const cost = (operation: string, measure: string, small: number, large: number): NamedRow => ({
    ...of(`${operation}; 1 → 10 queues`, measure, large, { [SMALLER]: small }),
    name: "breadth",
  });
  const rows = [cost("list", "server ms", 0.5, 1200), cost("list", "requests", 1, 1), cost("get", "÷ put", 2, 2.5)];
  expect(withFigures(pageOf("breadth"), runOf(...rows))).toContain(
    "| 1 → 10 queues | `list` | 0.500 → 1,200 | – | – | 1 | – |  |\n|  | `get` | – | – | – | – | – | ÷ put: 2 → 2.50 |\n",
  );
});

const appRun = runOf(
  ...[...HEADLINES, ...README_HEADLINES].flatMap(({ workload, measure }) => [
    of(workload, measure, 200, { Redis: 800 }),
    of(workload, "median ms", 8, { Redis: 2 }),
  ]),
);

test("the headlines have a column for each peer, and a later run replaces the caption", () => {
  const page = withFigures(withFigures(pageOf("headlines"), appRun), { ...appRun, machine: "8 cores" });
  expect(page).toContain("| etcd 3.7.4 | Redis 7.0.15 |");
  expect(page).toContain("| Read a key | operations/s (median ms) | 200 (8.00) | 100 (100) | **800** (2.00) |");
  expect(page).toContain("|\n\n_One run with rounds of 2 s on 8 cores, with Node 24.0.0._\n\nMore.");
});

test("a run that skipped a peer of the headlines is refused", () => {
  const withoutRedis = runOf(...appRun.rows.map((one) => ({ ...one, others: {} })));
  expect(() => withFigures(pageOf("headlines"), withoutRedis)).toThrow("no figure of Redis");
});

test("the chart draws a lower rate and a higher cost on the peer's side", () => {
  const bars = headlineBars(HEADLINES, appRun);
  const chart = ratioChart([...bars.slice(0, 2), ...bars.slice(-1)]);
  const numbers = [...chart.matchAll(/text-anchor="(\w+)">([\d.]+×)/g)].map(([, anchor, number]) => `${anchor} ${number}`);
  expect(numbers).toEqual(["start 2.0×", "end 4.0×", "end 2.0×"]);
});
