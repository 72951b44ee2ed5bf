/** Detects changes and jobs in a project's sources. A recursive `fs.watch` would also watch all of node_modules on Linux. */
import { readFile, readdir, stat } from "node:fs/promises";
import { join } from "node:path";

const SOURCE = /\.[cm]?[jt]sx?$/;
const SKIPPED = /^\.|^node_modules$/;
/** Bounds the work in a large project, whose deepest folders are then left out. */
const ENTRIES_MAX = 3_000;

/** Returns a text that changes when a source file below one of the roots is added, written or removed. */
export async function sourceVersion(roots: readonly string[]): Promise<string> {
  const files = (await Promise.all(roots.map(listSources))).flat();
  const versions = files.map(async (file) => `${file} ${(await stat(file).catch(() => undefined))?.mtimeMs}`);
  return (await Promise.all(versions)).join();
}

/** Whether a source file below one of the roots mentions `defineJobs`. */
export async function definesJobs(roots: readonly string[]): Promise<boolean> {
  for (const file of (await Promise.all(roots.map(listSources))).flat()) {
    if ((await readFile(file, "utf8").catch(() => "")).includes("defineJobs")) return true;
  }
  return false;
}

async function listSources(root: string): Promise<string[]> {
  const folders = [root];
  const files: string[] = [];
  for (const folder of folders) {
    if (folders.length + files.length > ENTRIES_MAX) break;
    for (const entry of await readdir(folder, { withFileTypes: true }).catch(() => [])) {
      if (SKIPPED.test(entry.name)) continue;
      if (entry.isDirectory()) folders.push(join(folder, entry.name));
      else if (SOURCE.test(entry.name)) files.push(join(folder, entry.name));
    }
  }
  return files;
}
