/** Replaces a file atomically. */
import { randomUUID } from "node:crypto";
import { type FileHandle, open, realpath, rename, rm, stat, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

const unlessAbsent = (error: NodeJS.ErrnoException): undefined => {
  if (error.code === "ENOENT") return undefined;
  throw error;
};

/**
 * Writes a file, preserving its owner, group and mode. Symbolic links are followed. A device or pipe, such as /dev/stdout, is written to
 * directly.
 * @param mode of a new file. Default: according to the umask
 */
export async function replaceFile(path: string, content: string, mode = 0o666): Promise<void> {
  const former = await stat(path).catch(unlessAbsent);
  if (former !== undefined && !former.isFile() && !former.isDirectory()) return writeFile(path, content);
  const target = (await realpath(path).catch(unlessAbsent)) ?? path;
  const directory = dirname(target);
  // Programs that read all files of a directory, such as *.conf, do not read this one.
  const temporary = join(directory, `.${basename(target)}.${randomUUID()}`);
  const file = await open(temporary, "wx", former === undefined ? mode : 0o600);
  try {
    await file.writeFile(content);
    if (former !== undefined) await takeOver(file, former);
    await file.sync();
    await file.close();
    await rename(temporary, target);
  } catch (error) {
    await file.close().catch(() => {});
    await rm(temporary, { force: true });
    throw error;
  }
  const parent = await open(directory, "r");
  await parent.sync().finally(() => parent.close());
}

async function takeOver(file: FileHandle, { uid, gid, mode }: { uid: number; gid: number; mode: number }): Promise<void> {
  const created = await file.stat();
  if (created.uid !== uid || created.gid !== gid) await file.chown(uid, gid);
  await file.chmod(mode & 0o7777);
}
