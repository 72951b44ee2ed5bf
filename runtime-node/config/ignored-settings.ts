/**
 * Releases 0.9 and 0.10 let a member with the data of 0.8 ignore some settings, and listed them in its directory. To apply them unasked
 * could separate it from its cluster or delete its history, so the operator must look at them first.
 */
import { existsSync, readFileSync, statSync } from "node:fs";
import { resolve } from "node:path";
import { IGNORED_SETTINGS_FILE } from "../snapshot/directory-swap.ts";
import { ConfigError } from "./config-error.ts";

/** @throws ConfigError if the member in the directory has ignored settings at its last start */
export function refuseIgnoredSettings(directory: string): void {
  const path = resolve(directory, IGNORED_SETTINGS_FILE);
  // The file is empty for all other members, and only its owner may read it.
  if (!existsSync(path) || statSync(path).size === 0) return;
  const names = readFileSync(path, "utf8").trim().replaceAll("\n", ", ");
  throw new ConfigError(`this member has so far ignored ${names}, which would now apply: correct or remove that, and then delete ${path}`);
}
