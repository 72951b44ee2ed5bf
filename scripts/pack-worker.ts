/** Inlines the version and the console's files into the compiled Worker. Run by `npm run build`, after pack-console.ts. */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

const DIST = join(import.meta.dirname, "..", "dist");
const { version } = JSON.parse(readFileSync(join(DIST, "..", "package.json"), "utf8")) as { version: string };
writeFileSync(join(DIST, "runtime-worker", "version.js"), `export const VERSION = ${JSON.stringify(version)};\n`);
// The sources import package.json, so the compiler copies it to `dist`, where bundlers would mistake it for the package manifest.
rmSync(join(DIST, "package.json"), { force: true });

// The compiled loader reads `dist/console`, so the Worker serves the same files and content types as Node.
const loader = pathToFileURL(join(DIST, "runtime-node", "console-files.js")).href;
const { consoleFiles } = (await import(loader)) as { consoleFiles(): () => Promise<ReadonlyMap<string, unknown>> };
const files = JSON.stringify([...(await consoleFiles()())]);
writeFileSync(join(DIST, "runtime-worker", "bundled-console.js"), `export const BUNDLED_CONSOLE = new Map(${files});\n`);
