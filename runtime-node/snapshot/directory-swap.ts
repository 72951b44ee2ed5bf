/**
 * Replaces data directories atomically: the new one is built under another name next to its final place, and renamed. Both must be on the
 * same file system, so the directory must not be a mount point.
 */
import { existsSync, readdirSync } from "node:fs";
import { readdir, rm, stat } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { type FileSystem, errorCode } from "../../adapters/file-storage/file-system.ts";
import { IDENTITY_NAME } from "../../adapters/file-storage/identity-file.ts";
import { errStorageLocked, QuorateError } from "../../core/errors.ts";
import { ConfigError } from "../config/config-error.ts";

/** Names of files in a data directory; see file-log-storage.ts. */
const OUR_NAMES = /^(identity|identity\.tmp|origin|origin\.tmp|lock|lock-journal|log|snapshots)$/;

/** Where a restored directory is built. */
export const partOf = (directory: string): string => `${directory}.part`;

/**
 * Refuses to start a new, empty member where a restore was interrupted, since its data would seem to be lost.
 * @throws ConfigError
 */
export function refuseInterrupted(directory: string): void {
  const part = partOf(directory);
  if (existsSync(join(directory, IDENTITY_NAME)) || !isUnfinished(part)) return;
  throw new ConfigError(
    `${directory} has no data, but ${part} is there: quorate snapshot restore was interrupted, or still runs. Run it again, which replaces ${part}; ` +
      `to start with an empty store instead, delete ${part}`,
  );
}

/** Whether the path was left by a restore, perhaps of another user. Browsers and other programs use the same suffix, but for files. */
function isUnfinished(part: string): boolean {
  try {
    return readdirSync(part).every((name) => OUR_NAMES.test(name));
  } catch (error) {
    return errorCode(error) === "EACCES";
  }
}

/** Refuses a directory that cannot be renamed. @throws QuorateError `mountPoint` */
export async function refuseMountPoint(directory: string): Promise<void> {
  if (!existsSync(directory)) return;
  const [own, parent] = [await stat(directory), await stat(dirname(resolve(directory)))];
  if (own.dev === parent.dev) return;
  const message = `${directory} is a mount point and cannot be replaced: use a directory inside it as --data-dir`;
  throw new QuorateError("failedPrecondition", "mountPoint", message, { directory });
}

/**
 * Removes the directory that an earlier, interrupted run left, if there is one.
 * @throws QuorateError `locked` if such a run is in progress; `exists` if the directory contains files that no data directory has
 */
export async function removeLeftover(fileSystem: FileSystem, directory: string): Promise<void> {
  if (!existsSync(directory)) return;
  const strange = (await readdir(directory)).find((name) => !OUR_NAMES.test(name));
  if (strange !== undefined) {
    const message = `${directory} already exists and is not removed, because it contains "${strange}", which is not part of a data directory`;
    throw new QuorateError("alreadyExists", "exists", message, { directory });
  }
  const release = await fileSystem.lock(`${directory}/lock`);
  if (release === undefined) throw errStorageLocked(directory);
  release();
  await rm(directory, { recursive: true, force: true });
}

/** Renames a directory, durably when it resolves. `to` must not exist, or be an empty directory. */
export async function renameDurably(fileSystem: FileSystem, from: string, to: string): Promise<void> {
  await fileSystem.rename(from, to);
  await fileSystem.syncDirectory(dirname(resolve(to)));
}
