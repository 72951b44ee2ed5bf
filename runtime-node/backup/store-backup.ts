/** Writes one backup, in the format of `quorate snapshot save`, and verifies it. */
import { createHash } from "node:crypto";
import { QuorateError } from "../../core/errors.ts";
import { sealed } from "../../core/store/snapshot/snapshot-seal.ts";
import type { BackupStorage } from "./backup-storage.ts";
import type { Chunks, FileCipher } from "./encryption.ts";

export interface BackupToStore {
  readonly storage: BackupStorage;
  readonly name: string;
  readonly snapshot: Chunks;
  readonly cipher: FileCipher | undefined;
  readonly signal: AbortSignal;
}

/**
 * Streams a snapshot to the storage. Then reads the file back, decrypts it, and compares it with what was sent.
 * @returns the size of the backup before encryption
 * @throws QuorateError `damaged` if they differ, or the error of the storage. The file may exist then.
 */
export async function storeBackup({ storage, name, snapshot, cipher, signal }: BackupToStore): Promise<number> {
  const [sent, found] = [createHash("sha256"), createHash("sha256")];
  let bytes = 0;
  async function* plain(): Chunks {
    for await (const chunk of sealed(snapshot, createHash("sha256"))) {
      signal.throwIfAborted();
      sent.update(chunk);
      bytes += chunk.length;
      yield chunk;
    }
  }
  await storage.write(name, cipher?.encrypt(plain()) ?? plain(), signal);
  const file = storage.locate(name);
  const errUnverified = (why: string): QuorateError =>
    new QuorateError("dataLoss", "damaged", `${file} failed verification: ${why}`, { file });
  const stored = storage.read(name, signal);
  try {
    for await (const chunk of cipher?.decrypt(stored) ?? stored) found.update(chunk);
  } catch (error) {
    throw errUnverified(error instanceof Error ? error.message : String(error));
  }
  if (!found.digest().equals(sent.digest())) throw errUnverified("it differs from what was written");
  return bytes;
}
