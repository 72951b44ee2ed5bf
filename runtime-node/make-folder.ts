/** Creates folders, with all of their parents. */
import { existsSync, mkdirSync } from "node:fs";
import { dirname, resolve } from "node:path";

/**
 * Does nothing if the folder exists. Node's `recursive` option hangs on ENOENT under an existing parent, as in `/proc`.
 * @param mode for new folders, subject to the umask @throws the system's error
 */
export function makeFolder(path: string, mode = 0o777, onCreated?: (folder: string) => void): void {
  const missing: string[] = [];
  for (let at = resolve(path); !existsSync(at) && at !== dirname(at); at = dirname(at)) missing.unshift(at);
  for (const folder of missing) {
    try {
      mkdirSync(folder, mode);
      onCreated?.(folder);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EEXIST" || !existsSync(folder)) throw error; // another process may have been faster
    }
  }
}
