/**
 * Small files that are replaced as a whole: temporary file, sync, rename, sync of the directory.
 *
 * The temporary file for the next time is created in advance and filled. So a member can start on a full disk, although each start replaces
 * such a file. A crash may leave any content in it.
 */
import { errorCode } from "./file-system.ts";
import type { FileSystem, OpenFile } from "./file-system.ts";
import { isFull, writeWhole } from "./segment.ts";

export const TEMPORARY_SUFFIX = ".tmp";
/** Together with its temporary file, a file occupies this much. File systems reserve at least one block for each, usually of this size. */
const SPACE_BYTES = 4096;

/**
 * Replaces the file, or creates it. It is durable when the promise resolves.
 * @param makeContent returns the new content, in ASCII, of less than 4 KiB. It is passed the file that will contain it
 */
export async function replaceFile(
  fileSystem: FileSystem,
  path: string,
  makeContent: (file: OpenFile) => string | Promise<string>,
): Promise<void> {
  const temporary = `${path}${TEMPORARY_SUFFIX}`;
  const file = await openAny(fileSystem, temporary);
  let bytes: number;
  try {
    const content = Buffer.from(await makeContent(file), "latin1");
    bytes = content.length;
    await writeWhole(file, content, 0);
    await file.truncate(bytes);
    await file.sync();
  } finally {
    await file.close();
  }
  await fileSystem.rename(temporary, path);
  await reserve(fileSystem, temporary, SPACE_BYTES - bytes);
  await fileSystem.syncDirectory(path.slice(0, path.lastIndexOf("/")));
}

/** Opens a file for writing, and creates it if it does not exist. */
export async function openAny(fileSystem: FileSystem, path: string): Promise<OpenFile> {
  try {
    return await fileSystem.open(path, "write");
  } catch (error) {
    if (errorCode(error) !== "ENOENT") throw error;
    return fileSystem.open(path, "create");
  }
}

/** If the disk is full, there is no reserve, and the next start needs some free space. */
async function reserve(fileSystem: FileSystem, path: string, bytes: number): Promise<void> {
  const file = await fileSystem.open(path, "create");
  try {
    await writeWhole(file, Buffer.alloc(bytes), 0);
    await file.sync();
  } catch (error) {
    if (!isFull(error)) throw error;
  } finally {
    await file.close();
  }
}
