/** Backups in a directory. */
import { createReadStream } from "node:fs";
import { open, readdir, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { errorCode } from "../../adapters/file-storage/file-system.ts";
import { NodeFileSystem } from "../../adapters/file-storage/node-file-system.ts";
import { inheritOwner } from "../member-files.ts";
import { type BackupStorage, PART_SUFFIX, type StoredFile } from "./backup-storage.ts";

export class DirectoryStorage implements BackupStorage {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  locate(name = ""): string {
    return join(this.#directory, name);
  }

  async list(): Promise<StoredFile[]> {
    const files: StoredFile[] = [];
    for (const name of await readdir(this.#directory)) {
      try {
        const found = await stat(this.locate(name));
        if (found.isFile()) files.push({ name, bytes: found.size });
      } catch (error) {
        if (errorCode(error) !== "ENOENT") throw error; // retention may have removed it just now
      }
    }
    return files;
  }

  async write(name: string, chunks: AsyncIterable<Uint8Array>, signal?: AbortSignal): Promise<void> {
    const part = this.locate(name + PART_SUFFIX);
    const fileSystem = new NodeFileSystem();
    const file = await open(part, "wx", 0o600);
    try {
      inheritOwner(part);
      await writeFile(file, chunks, { signal })
        .then(() => file.sync())
        .finally(() => file.close());
      await fileSystem.rename(part, this.locate(name));
      await fileSystem.syncDirectory(this.#directory);
    } finally {
      await rm(part, { force: true });
    }
  }

  async *read(name: string, signal?: AbortSignal): AsyncIterable<Uint8Array> {
    yield* createReadStream(this.locate(name), { signal });
  }

  remove(name: string): Promise<void> {
    return rm(this.locate(name), { force: true });
  }
}
