/** On Windows, a rename fails while another process has the file open, as virus scanners and indexers briefly do with new files. */
import { setTimeout as sleep } from "node:timers/promises";
import { errorCode } from "./file-system.ts";

const IN_USE: readonly unknown[] = ["EPERM", "EACCES", "EBUSY"];
/** About two seconds in all. The same codes also report a lack of permission, which does not end. */
const DELAYS_MS: readonly number[] = [10, 30, 60, 100, 200, 400, 600, 600];

/** Calls `rename`, and on Windows repeats it while the file is in use. @throws its last error */
export async function retryRename(rename: () => Promise<void>, platform = process.platform, delaysMs = DELAYS_MS): Promise<void> {
  for (const delayMs of platform === "win32" ? delaysMs : []) {
    try {
      return await rename();
    } catch (error) {
      if (!IN_USE.includes(errorCode(error))) throw error;
      await sleep(delayMs);
    }
  }
  return rename();
}
