/**
 * Opens the input of `quorate snapshot restore` and `status`: a Quorate backup, an etcd snapshot, or the data directory of a stopped etcd
 * member.
 */
import { statSync } from "node:fs";
import { QuorateError } from "../../core/errors.ts";
import { useFastBytes } from "../process/buffer-copier.ts";
import { isBolt } from "../import/bolt-file.ts";
import type { HashCheck } from "../import/etcd-file.ts";
import { isEtcdDirectory, openEtcdDatabase, readEtcdDirectory, readEtcdSnapshot } from "../import/etcd-state.ts";
import { InputFile } from "../import/input-file.ts";
import { allowYoungGrowth } from "../process/v8-tuning.ts";
import { readBackup } from "./backup-file.ts";
import type { SavedState } from "./saved-state.ts";

export interface OpenOptions {
  /** For snapshots of etcd. */
  readonly hashCheck: HashCheck;
  /** See `InputFile.open`. Undefined to read only totals and users, for which an etcd snapshot needs no temporary disk space. */
  readonly scratch?: string;
}

/**
 * Reads and verifies a saved state.
 * @param use the state is readable until this callback completes
 * @throws QuorateError `notFound`, `notSnapshot`, and as `readBackup`; CommandError for damaged files of etcd
 */
export async function withSavedState<T>(
  path: string,
  { hashCheck, scratch }: OpenOptions,
  use: (saved: SavedState) => Promise<T> | T,
): Promise<T> {
  useFastBytes();
  allowYoungGrowth(false);
  const isMember = isEtcdDirectory(path);
  const file = isMember ? openEtcdDatabase(path, scratch) : openFile(path, scratch);
  try {
    const saved = isMember
      ? readEtcdDirectory(path, file)
      : isBolt(file)
        ? readEtcdSnapshot(file, hashCheck, scratch !== undefined)
        : readBackup(file);
    return await use(await saved);
  } finally {
    file.close();
  }
}

function openFile(path: string, scratch: string | undefined): InputFile {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found === undefined) throw new QuorateError("notFound", "notFound", `the file ${path} does not exist`, { file: path });
  if (!found.isDirectory()) return InputFile.open(path, scratch);
  const message = `there are no scheduled backups in ${path}; to use another backup, name its file`;
  throw new QuorateError("invalidArgument", "notSnapshot", message, { file: path });
}
