/**
 * Inlines the version into the compiled Worker. Run by `npm run build`. The sources import package.json, so the compiler would copy it to
 * `dist`, where bundlers would mistake it for the package manifest.
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const DIST = join(import.meta.dirname, "..", "dist");
const { version } = JSON.parse(readFileSync(join(DIST, "..", "package.json"), "utf8")) as { version: string };
writeFileSync(join(DIST, "runtime-worker", "version.js"), `export const VERSION = ${JSON.stringify(version)};\n`);
rmSync(join(DIST, "package.json"), { force: true });
