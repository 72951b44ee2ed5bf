/** Generates the list with which the Helm chart checks the names under `settings`: `node scripts/chart-settings.ts`. */
import { writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { namesInFiles } from "../runtime-node/config/config-file.ts";

export const CHART_SETTINGS_FILE = fileURLToPath(new URL("../runtime-node/deploy/helm/quorate/setting-names.txt", import.meta.url));

/** The text of the list, with one name in each line. */
export function chartSettings(): string {
  const head = "# Made from runtime-node/config by `npm run docs:generate`; a test compares them.";
  return [head, ...namesInFiles().toSorted(), ""].join("\n");
}

if (import.meta.main) writeFileSync(CHART_SETTINGS_FILE, chartSettings());
