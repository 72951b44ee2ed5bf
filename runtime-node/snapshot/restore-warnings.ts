/** Warnings about a restore whose result the member would not use as its operator expects. */
import { dirname, resolve } from "node:path";
import type { NamedMember } from "../cluster/initial-cluster.ts";
import { ConfigError } from "../config/config-error.ts";
import { type SettingInputs, resolveSettings } from "../config/config.ts";
import { hasIdentity, isSameDirectory, memberDataIn } from "../config/member-directory.ts";

/** Warns if a service with the same variables and settings file would not find the restored data. */
export function targetWarnings(directory: string, inputs: SettingInputs): string[] {
  if (inputs.flags["data-dir"] === undefined) return [];
  const remedy = `Start it with --data-dir ${directory}, or restore into its own directory`;
  try {
    const { settings, sources } = resolveSettings({ ...inputs, flags: {} }, ["data-dir"]);
    const [served, source] = [resolve(settings["data-dir"]), sources.get("data-dir")];
    if (isSameDirectory(served, directory)) return [];
    if (source !== undefined) return [`With these settings, quorate serve uses ${served} (${source}), not the restored data. ${remedy}`];
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return [`Without --data-dir, quorate serve refuses these settings: ${error.message}`];
  }
  // An operator's shell usually lacks the variables of the service.
  const parent = dirname(directory);
  return hasIdentity(parent) ? [`The restored data is inside the data directory ${parent}, whose member will not use it. ${remedy}`] : [];
}

/** Warns if a failed restore has left no data in the directory that `serve` uses with the same settings. */
export function failureWarnings(directory: string, inputs: SettingInputs): string[] {
  if (inputs.flags["data-dir"] !== undefined || memberDataIn(directory) !== "absent") return [];
  return [`Nothing was restored into ${resolve(directory)}. Do not start the member yet: it would have no data and no users`];
}

/**
 * A drill cannot ignore the member's settings, because those of a test cluster look like those of the original.
 * @param source the flag, variable or line that lists the members
 */
export function drillWarnings(members: readonly NamedMember[], source: string): string[] {
  if (members.length === 1 || source.startsWith("--")) return [];
  const urls = members.flatMap(({ peerUrls }) => peerUrls).join(", ");
  return [
    `The drill takes its members from ${source}, and will use the addresses ${urls}. ` +
      "If these belong to the original cluster, do not start it: restore again without that cluster's variables and settings file",
  ];
}
