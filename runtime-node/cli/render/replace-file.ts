/** Replaces a file: atomically if possible, and otherwise in place. */
import { randomUUID } from "node:crypto";
import type { Stats } from "node:fs";
import { type FileHandle, chmod, open, readlink, realpath, rename, rm, stat, writeFile } from "node:fs/promises";
import { basename, dirname, isAbsolute, join, sep } from "node:path";
import { retryRename } from "../../../adapters/file-storage/retry-rename.ts";
import { copyAccessRules } from "./access-rules.ts";

const unlessAbsent = (error: NodeJS.ErrnoException): undefined => {
  if (error.code === "ENOENT") return undefined;
  throw error;
};

export interface ReplaceOptions {
  /** Of a new file. Default: according to the umask. */
  readonly mode?: number;
  /** Keeps the inode of an existing file. A container that has the file mounted would not see a new one. */
  readonly inPlace?: boolean;
}

/** The file is a mount point (EBUSY), its directory is not writable, a new file cannot get its owner or ACL, or it is open on Windows. */
const NOT_REPLACEABLE = new Set(["EBUSY", "EROFS", "EACCES", "EPERM"]);

/**
 * Writes a file, preserving its owner, group, mode and ACL. Symbolic links are followed, also to a file that does not exist yet. A device
 * or pipe, such as /dev/stdout, is written to directly.
 * @returns whether an existing file was overwritten in place, so that a reader may have seen a part of it
 */
export async function replaceFile(
  path: string,
  content: string | Buffer,
  { mode = 0o666, inPlace = false }: ReplaceOptions = {},
): Promise<boolean> {
  const former = await stat(path).catch(unlessAbsent);
  if (former !== undefined && !former.isFile() && !former.isDirectory()) {
    await writeFile(path, content);
    return false;
  }
  if (former === undefined || !inPlace) {
    try {
      await renameOver(path, content, former, mode);
      return false;
    } catch (error) {
      if (former === undefined || !NOT_REPLACEABLE.has((error as NodeJS.ErrnoException).code ?? "")) throw error;
    }
  }
  await overwrite(path, Buffer.from(content));
  return true;
}

/** The file is never empty in between, and it grows before anything is overwritten, so that a full disk leaves the former content. */
async function overwrite(path: string, content: Buffer): Promise<void> {
  const file = await openToOverwrite(path);
  const write = async (from: number, to: number): Promise<void> => {
    for (let at = from; at < to;) at += (await file.write(content, at, to - at, at)).bytesWritten;
  };
  try {
    const { size } = await file.stat();
    await write(size, content.length).catch(async (error: unknown) => {
      await file.truncate(size);
      throw error;
    });
    await write(0, Math.min(size, content.length));
    await file.truncate(content.length);
    await file.sync();
  } finally {
    await file.close();
  }
}

/** The owner of a read-only file, such as one with the mode 440, could replace it, and so may overwrite it too. */
async function openToOverwrite(path: string): Promise<FileHandle> {
  try {
    return await open(path, "r+");
  } catch (error) {
    const { uid, mode } = await stat(path);
    if ((error as NodeJS.ErrnoException).code !== "EACCES" || uid !== process.geteuid?.()) throw error;
    await chmod(path, (mode & 0o7777) | 0o200);
    return open(path, "r+").finally(() => chmod(path, mode & 0o7777));
  }
}

async function renameOver(path: string, content: string | Buffer, former: Stats | undefined, mode: number): Promise<void> {
  const target = await targetOf(path);
  const directory = dirname(target);
  // Programs that read all files of a directory, such as *.conf, do not read this one.
  const temporary = join(directory, `.${basename(target)}.${randomUUID()}`);
  const file = await open(temporary, "wx", former === undefined ? mode : 0o600);
  try {
    if (former !== undefined) await takeOver(file, temporary, target, former);
    await file.writeFile(content);
    if (former !== undefined) await file.chmod(former.mode & 0o7777); // last, because writing clears the bits setuid and setgid
    await file.sync();
    await file.close();
    await retryRename(() => rename(temporary, target));
  } catch (error) {
    await file.close().catch(() => {});
    await rm(temporary, { force: true });
    throw error;
  }
  if (process.platform === "win32") return; // directories cannot be synced on Windows, and NTFS journals their entries
  const parent = await open(directory, "r");
  await parent.sync().finally(() => parent.close());
}

/** The file that a path leads to. `realpath` fails if it does not exist yet. The caller's `stat` has refused a cycle of links. */
async function targetOf(path: string): Promise<string> {
  const existing = await realpath(path).catch(unlessAbsent);
  if (existing !== undefined) return existing;
  const directory = await realpath(dirname(path));
  const link = await readlink(path).catch(unlessAbsent);
  if (link === undefined) return join(directory, basename(path));
  return targetOf(isAbsolute(link) ? link : directory + sep + link); // `join` would resolve `..` before the links in front of it
}

async function takeOver(file: FileHandle, path: string, formerPath: string, { uid, gid, mode }: Stats): Promise<void> {
  const created = await file.stat();
  if (created.uid !== uid || created.gid !== gid) await file.chown(uid, gid);
  if (!(await copyAccessRules({ path: formerPath, mode }, { path, file })))
    throw Object.assign(new Error(`cannot copy the ACL of ${formerPath}`), { code: "EPERM" });
}
