/**
 * Stores the names that surface.ts finds in a release as `fixtures/COMMIT.names.json`, so that comparing with them needs no Git history.
 *
 * Usage: node test/upgrade/names.ts    (on Linux, after adding the release to test/helpers/release.ts)
 */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { NEWEST_RELEASE, unpackRelease } from "../helpers/release.ts";
import type { Surface } from "./surface.ts";

const INTERNAL = " (internal)";
const isPublic = (name: string): boolean => !name.endsWith(INTERNAL);

/** The file with the names of the newest release. */
export const STORED_NAMES = join(import.meta.dirname, "fixtures", `${NEWEST_RELEASE}.names.json`);

/** Lists the names of the sources in a directory. It takes a separate process, because surface.ts patches a class and starts a server. */
export async function listNames(directory: string): Promise<Surface> {
  const { stdout } = await promisify(execFile)(process.execPath, [join(import.meta.dirname, "surface.ts"), directory], {
    maxBuffer: 2 ** 26,
  });
  return JSON.parse(stdout.trim().split("\n").at(-1)!) as Surface;
}

/** The public names of a release that a later build lacks, each with its kind. One that has become internal still works. */
export function findMissingNames(released: Surface, later: Surface): string[] {
  return Object.entries(released).flatMap(([kind, names]) => {
    const present = new Set(later[kind as keyof Surface].map((name) => name.replace(INTERNAL, "")));
    return names.filter((name) => isPublic(name) && !present.has(name)).map((name) => `${kind}: ${name}`);
  });
}

if (import.meta.main) {
  const kinds = Object.entries(await listNames(unpackRelease(NEWEST_RELEASE)));
  const sorted = Object.fromEntries(kinds.map(([kind, names]) => [kind, [...new Set(names.filter(isPublic))].toSorted()]));
  writeFileSync(STORED_NAMES, `${JSON.stringify(sorted, null, 2)}\n`);
}
