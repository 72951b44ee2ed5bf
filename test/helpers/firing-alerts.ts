/** Evaluates the shipped alerts on a page of metrics, with Prometheus's own engine. */
import { existsSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { runCommand } from "./run-command.ts";
import { PROJECT_ROOT } from "./start-quorate.ts";
import { tempDir } from "./temp-dir.ts";

const RULES = join(PROJECT_ROOT, "runtime-node", "deploy", "observability", "alerts.yaml");
/** Longer than the `for` of any alert. */
const MINUTES = 20;

/** Whether `promtool` is installed. */
export const hasPromtool = (process.env["PATH"] ?? "").split(delimiter).some((folder) => existsSync(join(folder, "promtool")));

/**
 * The names of the alerts that fire if a member keeps serving this page.
 * @param page undefined: the member does not answer
 */
export async function firingAlerts(page: string | undefined): Promise<string[]> {
  const samples = [...(page ?? "").matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm), ["", "up", "", String(Number(page !== undefined))]];
  const series = samples.map(([, name = "", labels = "", text]) => {
    // The clock of a test begins at 0.
    const value = Number(text) - (name.endsWith("_timestamp_seconds") ? Date.now() / 1_000 : 0);
    const own = ['job="quorate"', 'instance="a"', labels].filter((label) => label !== "");
    return { series: `${name}{${own.join()}}`, value };
  });
  const input = series
    .filter(({ value }) => Number.isFinite(value))
    .map(({ series: name, value }) => ({ series: name, values: `${value.toFixed(3)}x${MINUTES}` }));
  const expectation = { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: `${MINUTES}m`, exp_samples: [] };
  const file = join(tempDir("alerts"), "test.yaml");
  writeFileSync(
    file,
    JSON.stringify({ rule_files: [RULES], tests: [{ interval: "1m", input_series: input, promql_expr_test: [expectation] }] }),
  );
  // promtool has no command that prints a result, but its report of the failed expectation lists the alerts.
  const { code, stdout, stderr } = await runCommand("promtool", ["test", "rules", file]);
  const names = Array.from(`${stdout}${stderr}`.matchAll(/alertname="(\w+)"/g), ([, name]) => name!);
  if (code !== 0 && names.length === 0) throw new Error(`promtool has failed: ${stdout}${stderr}`);
  return names.toSorted();
}
