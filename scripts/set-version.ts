/** `npm run set-version -- 1.2.3` sets the version in both packages, the Helm chart and the samples of the manual. */
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scriptArguments } from "./script-arguments.ts";

const ROOT = join(import.meta.dirname, "..");
const VERSION = String.raw`\d+\.\d+\.\d+(?:-[a-z]+\.\d+)?`;

/** Patterns of files, and of the text that precedes the version in them. */
const PLACES: readonly (readonly [files: string, before: string])[] = [
  ["{,client/}package.json", String.raw`^  "version": "`],
  ["package-lock.json", String.raw`"name": "quorate(?:-client)?",\s+"version": "`],
  ["runtime-node/deploy/helm/quorate/Chart.yaml", "^(?:version|appVersion): "],
  ["{README,client/README,docs/*/*}.md", String.raw`quorate(?:-client)?[-:]|^…(?=${VERSION}…$)`],
];

/** The files that state a version, as they would be with this one. Only those that differ are returned. */
export function filesWithVersion(version: string): Map<string, string> {
  const changed = new Map<string, string>();
  for (const [files, before] of PLACES) {
    for (const file of globSync(files, { cwd: ROOT })) {
      const text = readFileSync(join(ROOT, file), "utf8");
      const next = text.replaceAll(new RegExp(`(${before})${VERSION}`, "gm"), (_, start: string) => start + version);
      if (next !== text) changed.set(file, next);
    }
  }
  return changed;
}

if (import.meta.main) {
  const [version = "", ...rest] = scriptArguments(import.meta.filename, { allowPositionals: true }).positionals;
  if (rest.length > 0 || !new RegExp(`^${VERSION}$`).test(version)) {
    console.error("expected one version, such as 1.2.3 or 1.2.3-rc.1");
    process.exit(2);
  }
  for (const [file, text] of filesWithVersion(version)) {
    writeFileSync(join(ROOT, file), text);
    console.log(file);
  }
}
