/** Finds the Bash that runs the commands of a page. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";

/**
 * On Windows, this is the Bash of Git, which comes with curl and sed. It is usually not on the `PATH`, where `bash` starts WSL instead.
 * @throws Error on Windows without Git's Bash
 */
export function findBash(): string {
  if (process.platform !== "win32") return "bash";
  const { status, stdout } = spawnSync("git", ["--exec-path"], { encoding: "utf8" });
  // Git prints ROOT/mingw64/libexec/git-core. The launcher in ROOT/bin puts the other tools on the PATH.
  const bash = status === 0 ? join(stdout.trim(), "..", "..", "..", "bin", "bash.exe") : undefined;
  if (bash === undefined || !existsSync(bash)) throw new Error("the examples need Bash: install Git for Windows, which includes it");
  return bash;
}
