/** Reads the version of this program from package.json, which is one directory up in the repository and two in the package. */
import { existsSync, readFileSync } from "node:fs";

export function packageVersion(): string {
  for (const path of ["../package.json", "../../package.json"]) {
    try {
      const found = JSON.parse(readFileSync(new URL(path, import.meta.url), "utf8")) as { name?: string; version?: string };
      if (found.name === "quorate" && found.version !== undefined) return found.version;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
  }
  return "unknown";
}

/** The commit that the package was built from; undefined in the repository, and if it was built without Git. */
export function packageCommit(): string | undefined {
  const file = new URL("../commit.txt", import.meta.url);
  return existsSync(file) ? readFileSync(file, "utf8").trim() : undefined;
}
