/**
 * Keeps a member's files readable for its service after a command was run with sudo: what root creates goes to the owner of the directory
 * that contains it. Each file changes its owner when it is created, so this also holds for a command that is interrupted.
 */
import { closeSync, constants, existsSync, fstatSync, lchownSync, lstatSync, openSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { OpenFile, OpenMode } from "../adapters/file-storage/file-system.ts";
import { NodeFileSystem } from "../adapters/file-storage/node-file-system.ts";

const ROOT = 0;
/** Marks a directory that several users share, such as /tmp. */
const STICKY = 0o1000;

/** Gives a new file or folder of root to the owner of its directory, where the system allows it. */
export function inheritOwner(path: string): void {
  try {
    if (process.platform !== "win32" && lstatSync(path).uid === ROOT) changeOwner(path);
  } catch {
    // A container, a file system or Deno's permissions may forbid it. A member that always runs as root must still work there.
  }
}

function changeOwner(path: string): void {
  const descriptor = openSync(dirname(path), constants.O_RDONLY | constants.O_DIRECTORY);
  try {
    const { uid, gid, mode } = fstatSync(descriptor);
    if (uid === ROOT || (mode & STICKY) !== 0) return;
    // Unlike its path, the open directory cannot be replaced by a link to files that its owner must not get.
    const opened = `/proc/self/fd/${descriptor}`;
    const canUseOpened = process.versions["deno"] === undefined && existsSync(opened);
    lchownSync(canUseOpened ? join(opened, basename(path)) : path, uid, gid);
  } finally {
    closeSync(descriptor);
  }
}

/** The file system for a data directory. It applies `inheritOwner` to everything that it creates. */
export class MemberFileSystem extends NodeFileSystem {
  override async makeDirectory(path: string): Promise<void> {
    const isNew = !existsSync(path);
    await super.makeDirectory(path);
    if (isNew) inheritOwner(path);
  }

  override async open(path: string, mode: OpenMode): Promise<OpenFile> {
    const file = await super.open(path, mode);
    if (mode === "create") inheritOwner(path);
    return file;
  }

  override async lock(path: string): Promise<(() => void) | undefined> {
    const isNew = !existsSync(path);
    const release = await super.lock(path);
    if (isNew) inheritOwner(path);
    return release;
  }
}
