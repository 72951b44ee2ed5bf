/**
 * Runs before every suite but the quick one. They start hundreds of servers, and the packaged server needs a third less CPU time to start.
 * It is also what users install; the quick suite runs the sources.
 */
import { execFileSync, execSync } from "node:child_process";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { linkDirectory } from "./platform.ts";
import { PROJECT_ROOT } from "./start-quorate.ts";
import { findTarball } from "./tarballs.ts";
import { tempDir } from "./temp-dir.ts";

/** Unpacks or builds the package, and names its command in `QUORATE_TEST_SCRIPT` unless that is set. Also creates the directory for `unpackRelease`. */
export function setup(): void {
  process.env["QUORATE_TEST_SCRIPT"] ??= packedCommand();
  process.env["QUORATE_TEST_RELEASES"] = tempDir("releases");
}

function packedCommand(): string {
  const folder = tempDir("packed");
  const tarball = findTarball("quorate");
  if (tarball === undefined) buildInto(folder);
  else execFileSync("tar", ["-xzf", tarball, "-C", folder, "--strip-components=1"]);
  linkDirectory(join(PROJECT_ROOT, "node_modules"), join(folder, "node_modules"));
  return join(folder, "runtime-node", "quorate.js");
}

/** Makes a copy, because some tests build the package again. */
function buildInto(folder: string): void {
  execSync("npm run build", { cwd: PROJECT_ROOT, stdio: ["ignore", "ignore", "inherit"] });
  const { files } = JSON.parse(readFileSync(join(PROJECT_ROOT, "package.json"), "utf8")) as { readonly files: readonly string[] };
  for (const path of ["package.json", ...files.filter((pattern) => !pattern.startsWith("!"))])
    cpSync(join(PROJECT_ROOT, path), join(folder, path), { recursive: true });
}
