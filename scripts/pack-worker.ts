/**
 * Puts the version into the compiled Worker. Run by `npm run build`. The sources import package.json, of which the compiler would leave a
 * copy in `dist`, and bundlers would take that for the description of the package.
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const DIST = join(import.meta.dirname, "..", "dist");
const { version } = JSON.parse(readFileSync(join(DIST, "..", "package.json"), "utf8")) as { version: string };
writeFileSync(join(DIST, "runtime-worker", "version.js"), `export const VERSION = ${JSON.stringify(version)};\n`);
rmSync(join(DIST, "package.json"), { force: true });
