/** The published runs, the latest first. Each workload is in only one of them. */
import type { Run } from "./row.ts";

/** Adds the latest run. It replaces the earlier figures of its workloads, and a run that has none left is removed. */
export function withRun(runs: readonly Run[], latest: Run): Run[] {
  const measured = new Set(latest.rows.map(({ name }) => name));
  const earlier = runs.map((run) => ({ ...run, rows: run.rows.filter(({ name }) => !measured.has(name)) }));
  return [latest, ...earlier.filter(({ rows }) => rows.length > 0)];
}

/**
 * The run for a table.
 * @param field whether `workloads` are names on the command line, or titles of rows
 * @throws Error unless one run has all workloads, because a table must not mix figures of several runs
 */
export function runWith(runs: readonly Run[], field: "name" | "workload", workloads: readonly string[]): Run {
  const [first, ...rest] = workloads.map((workload) => {
    const run = runs.find(({ rows }) => rows.some((row) => row[field] === workload));
    if (run === undefined) throw new Error(`no run has the workload "${workload}"`);
    return run;
  });
  if (rest.some((run) => run !== first)) throw new Error(`these share a table, so measure them in one run: ${workloads.join("; ")}`);
  return first!;
}
