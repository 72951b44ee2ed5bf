/**
 * Puts the files of a new member into a data directory. They are built in a folder inside it and then moved up one by one, because the
 * directory itself often cannot be renamed: it may be a mount point or a link, or its parent may be read-only.
 *
 * Invariant: the directory has an identity file only while all other files belong to that identity. The old identity leaves first, the new
 * one arrives last, and each move is durable before the next.
 */
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { FileSystem } from "../../adapters/file-storage/file-system.ts";
import { IDENTITY_NAME } from "../../adapters/file-storage/identity-file.ts";
import { errStorageLocked } from "../../core/errors.ts";
import { ConfigError } from "../config/config-error.ts";

/** An empty file. A member that has it was restored for a drill, and writes no scheduled backups. */
export const DRILL_FILE = "restored-for-drill";
/** Left by releases 0.9 and 0.10. It is not read, but does not count as a foreign file. */
export const IGNORED_SETTINGS_FILE = "ignored-settings";
/** See backup/backup-record.ts. */
export const BACKUP_RECORD_FILE = "last-backup.json";
/** The files of a member in the order in which they are moved; see file-log-storage.ts. */
export const MEMBER_FILES: readonly string[] = [
  IGNORED_SETTINGS_FILE,
  "log",
  "snapshots",
  "origin",
  "origin.tmp",
  DRILL_FILE,
  BACKUP_RECORD_FILE,
  "identity.tmp",
  IDENTITY_NAME,
];
/** These stay where they are, so that the lock holds throughout. */
export const LOCK_FILES: readonly string[] = ["lock", "lock-journal"];
/** The folder in which a restore works. */
export const RESTORE_FOLDER = "restore.part";
/** The folder with the complete files that `--force-new-cluster` has yet to move. */
export const NEW_CLUSTER_FOLDER = "new-cluster";

/**
 * Refuses to start a new, empty member where a restore was interrupted, since its data would seem to be lost.
 * @throws ConfigError
 */
export function refuseInterrupted(directory: string): void {
  if (existsSync(join(directory, IDENTITY_NAME))) return;
  const part = join(directory, RESTORE_FOLDER);
  if (!existsSync(part)) return;
  throw new ConfigError(
    `${directory} has no data, but ${part} is there: quorate snapshot restore was interrupted, or still runs. Run it again, which replaces ${part}; ` +
      `to start with an empty store instead, delete everything in ${directory}`,
  );
}

/** Removes the folder of a restore that was interrupted after its last move. It may contain a decrypted backup. */
export async function removeRestoreFolder(directory: string): Promise<void> {
  if (existsSync(join(directory, IDENTITY_NAME))) await removeTree(join(directory, RESTORE_FOLDER));
}

/** Runs `work` while no member or other tool can open the directory. @throws QuorateError `locked` */
export async function whileLocked<T>(fileSystem: FileSystem, directory: string, work: () => Promise<T>): Promise<T> {
  const release = await fileSystem.lock(`${directory}/lock`);
  if (release === undefined) throw errStorageLocked(directory);
  try {
    return await work();
  } finally {
    release();
  }
}

export interface Move {
  /** The folder with the new files. */
  readonly from: string;
  /** The data directory, which the caller has locked. */
  readonly directory: string;
  /** An existing folder that receives the old files, if there are any. */
  readonly kept?: string;
}

/** Moves the files of a member. It can be repeated after a crash: as long as `from` has a file, the one of that name in `directory` is old. */
export async function moveMemberFiles(fileSystem: FileSystem, { from, directory, kept }: Move): Promise<void> {
  const left = MEMBER_FILES.filter((name) => existsSync(join(from, name)));
  for (const name of left.toReversed()) {
    if (kept !== undefined && existsSync(join(directory, name))) await renameDurably(fileSystem, join(directory, name), join(kept, name));
  }
  for (const name of left) await renameDurably(fileSystem, join(from, name), join(directory, name));
}

/** Renames a file or directory, durably when it resolves. */
export async function renameDurably(fileSystem: FileSystem, from: string, to: string): Promise<void> {
  await fileSystem.rename(from, to);
  for (const parent of new Set([dirname(to), dirname(from)])) await fileSystem.syncDirectory(parent);
}

/** Removes a file or a directory with its content, if it exists. */
export const removeTree = (path: string): Promise<void> => rm(path, { recursive: true, force: true });
