/** Records the commit, and inlines it, the version and the console's files into the compiled Worker. Run by `npm run build`, after pack-console.ts. */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

const DIST = join(import.meta.dirname, "..", "dist");
const { version } = JSON.parse(readFileSync(join(DIST, "..", "package.json"), "utf8")) as { version: string };
// Without a repository of its own, Git would report the commit of a project that contains these sources.
const git = existsSync(join(DIST, "..", ".git")) ? spawnSync("git", ["rev-parse", "--short=8", "HEAD"], { cwd: DIST }) : undefined;
const commit = git?.status === 0 ? String(git.stdout).trim() : undefined;
if (commit !== undefined) writeFileSync(join(DIST, "commit.txt"), `${commit}\n`);
const constants = `export const VERSION = ${JSON.stringify(version)};\nexport const COMMIT = ${JSON.stringify(commit)};\n`;
writeFileSync(join(DIST, "runtime-worker", "version.js"), constants);
// The sources import package.json, so the compiler copies it to `dist`, where bundlers would mistake it for the package manifest.
rmSync(join(DIST, "package.json"), { force: true });

// The compiled loader reads `dist/console`, so the Worker serves the same files and content types as Node.
const loader = pathToFileURL(join(DIST, "runtime-node", "console-files.js")).href;
const { consoleFiles } = (await import(loader)) as { consoleFiles(): () => Promise<ReadonlyMap<string, unknown>> };
const files = JSON.stringify([...(await consoleFiles()())]);
writeFileSync(join(DIST, "runtime-worker", "bundled-console.js"), `export const BUNDLED_CONSOLE = new Map(${files});\n`);
