/**
 * The audit log: who changed what through this member, one JSON object per line. If a line cannot be written, the error is logged and the
 * request continues: a full disk for logs must not stop the store.
 */
import type { AuditRecord } from "../../core/access/audited-member.ts";
import { AppendedFile } from "./appended-file.ts";

export class AuditLog {
  readonly #file: AppendedFile;
  readonly #onError: (error: unknown) => void;

  /** @param onError called for each lost line @throws the system's error if the file cannot be opened */
  constructor(path: string, onError: (error: unknown) => void) {
    this.#file = new AppendedFile(path);
    this.#onError = onError;
  }

  /** Writes one record. Records are in the order of the replies. */
  readonly write = (record: AuditRecord): void => {
    try {
      this.#file.append(`${JSON.stringify({ time: new Date().toISOString(), ...record })}\n`);
    } catch (error) {
      this.#onError(error);
    }
  };

  reopen(): void {
    try {
      this.#file.reopen();
    } catch (error) {
      this.#onError(error);
    }
  }

  close(): void {
    this.#file.close();
  }
}
