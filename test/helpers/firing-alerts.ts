/** Evaluates the shipped alerts on pages of metrics, with Prometheus's own engine. */
import { existsSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { runCommand } from "./run-command.ts";
import { PROJECT_ROOT } from "./start-quorate.ts";
import { tempDir } from "./temp-dir.ts";

const RULES = join(PROJECT_ROOT, "runtime-node", "deploy", "observability", "alerts.yaml");
/** Labels that tell no alert of one cluster from another. */
const COMMON_LABELS = new Set(["__name__", "alertstate", "job"]);

/** The labels of an alert, by which Alertmanager notifies and silences. */
export type Alert = Readonly<Record<string, string>>;

/** Whether `promtool` is installed. */
export const hasPromtool = (process.env["PATH"] ?? "").split(delimiter).some((folder) => existsSync(join(folder, "promtool")));

/** The value of each series. If a page has a series several times, the last value counts. */
function samplesOf(page: string | undefined, instance: number): [series: string, value: number][] {
  const lines = [...(page ?? "").matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm), ["", "up", "", String(Number(page !== undefined))]];
  const samples = lines.map(([, name = "", labels = "", text]): [string, number] => {
    // The clock of a test begins at 0.
    const value = Number(text) - (name.endsWith("_timestamp_seconds") ? Date.now() / 1_000 : 0);
    const own = ['job="quorate"', `instance="${instance}"`, labels].filter((label) => label !== "");
    return [`${name}{${own.join()}}`, value];
  });
  return [...new Map(samples)].filter(([, value]) => Number.isFinite(value));
}

/**
 * The alerts that fire if the members keep serving these pages.
 * @param pages one for each member; undefined if it does not answer
 * @param minutes for how long. The default is the time for which a member remembers a request with a token
 */
export async function firingAlerts(pages: readonly (string | undefined)[], minutes = 15): Promise<Alert[]> {
  const input = pages.flatMap(samplesOf).map(([series, value]) => ({ series, values: `${value.toFixed(3)}x${minutes}` }));
  const expectation = { expr: 'ALERTS{alertstate="firing"}', eval_time: `${minutes}m`, exp_samples: [] };
  const file = join(tempDir("alerts"), "test.yaml");
  writeFileSync(
    file,
    JSON.stringify({ rule_files: [RULES], tests: [{ interval: "1m", input_series: input, promql_expr_test: [expectation] }] }),
  );
  // promtool has no command that prints a result, but its report of the failed expectation lists the alerts.
  const { code, stdout, stderr } = await runCommand("promtool", ["test", "rules", file]);
  const labelSets = `${stdout}${stderr}`.match(/\{[^{}]*\balertname=[^{}]*\}/g) ?? [];
  if (code !== 0 && labelSets.length === 0) throw new Error(`promtool has failed: ${stdout}${stderr}`);
  return labelSets.toSorted().map((text) => {
    const labels = Array.from(text.matchAll(/(\w+)="([^"]*)"/g), ([, name, value]) => [name!, value!] as const);
    return Object.fromEntries(labels.filter(([name]) => !COMMON_LABELS.has(name)));
  });
}
