/**
 * Reads keys from a file of `quorate snapshot save`, to import some of them into a running store. `quorate snapshot restore` starts a new
 * cluster instead.
 */
import { readBackup } from "../snapshot/backup-file.ts";
import type { InputFile } from "./input-file.ts";
import type { Source } from "./source.ts";
import { sourceOf } from "./state-source.ts";

/** Reads and verifies a backup. @throws QuorateError `damaged` with the offset, `notSnapshot`, `unknownSnapshot` */
export async function readQuorateBackup(file: InputFile): Promise<Source> {
  return sourceOf(await readBackup(file), "Quorate backup");
}
