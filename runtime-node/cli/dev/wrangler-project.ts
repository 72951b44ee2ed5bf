/** What `quorate dev` knows about projects that Wrangler runs. */
import { existsSync, readFileSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";

const CONFIG_NAMES = ["wrangler.json", "wrangler.jsonc", "wrangler.toml"];

const configsIn = (folder: string): string[] => CONFIG_NAMES.map((name) => join(folder, name)).filter((path) => existsSync(path));

/** Whether the app in the working directory is a Worker. */
export function usesWrangler(command: readonly string[]): boolean {
  return command.some((word) => /\bwrangler\b/.test(word)) || configsIn(".").length > 0;
}

/** Whether a Worker may read its variables from this file. */
export function isWorkersFile(path: string, command: readonly string[]): boolean {
  if (basename(path).startsWith(".dev.vars")) return true;
  return dirname(path) === "." ? usesWrangler(command) : configsIn(dirname(path)).length > 0;
}

/** Returns the configuration of the Worker beside a file of variables, if it binds a store of its own. */
export function findOwnStore(variablesFile: string, command: readonly string[]): string | undefined {
  const named = /(?:^| )(?:-c|--config)[ =](\S+\.(?:toml|jsonc?))(?: |$)/.exec(command.join(" "))?.slice(1) ?? [];
  return [...named, ...configsIn(dirname(variablesFile))].find(bindsStore);
}

function bindsStore(path: string): boolean {
  if (statSync(path, { throwIfNoEntry: false })?.isFile() !== true) return false;
  const settings = readFileSync(path, "utf8").replace(/^\s*(#|\/\/).*/gm, "");
  return /["']NAMESPACES["']/.test(settings) && /["']QuorateNamespace["']/.test(settings);
}
