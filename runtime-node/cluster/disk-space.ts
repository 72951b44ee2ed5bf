/** Measures the file system of a directory. */
import { statfs } from "node:fs/promises";

/** Half of the time that a peer waits for the facts of this member. */
const TIMEOUT_MS = 500;

/** @returns null if `statfs` fails or hangs */
export async function diskSpaceAt(directory: string): Promise<{ freeBytes: number; totalBytes: number } | null> {
  const late = new Promise<null>((resolve) => void setTimeout(resolve, TIMEOUT_MS, null).unref());
  const space = statfs(directory).then(
    ({ bavail, blocks, bsize }) => ({ freeBytes: bavail * bsize, totalBytes: blocks * bsize }),
    () => null,
  );
  return Promise.race([space, late]);
}
