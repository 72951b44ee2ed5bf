/** An append-only file that can be reopened after log rotation. */
import { closeSync, fstatSync, openSync, statSync, writeSync } from "node:fs";

/** Only the owner can read the file, since keys and names may be confidential. */
const MODE = 0o600;

export class AppendedFile {
  readonly #path: string;
  #file: number;

  /** @throws the system's error if the file cannot be opened */
  constructor(path: string) {
    this.#path = path;
    this.#file = openSync(path, "a", MODE);
  }

  /** @throws the system's error, such as ENOSPC */
  append(text: string): void {
    writeSync(this.#file, text);
  }

  /** Continues in a new file if the old one was moved or deleted. @throws the system's error; the old file stays in use */
  reopen(): void {
    if (isSame(this.#path, this.#file)) return;
    const opened = openSync(this.#path, "a", MODE);
    closeSync(this.#file);
    this.#file = opened;
  }

  close(): void {
    closeSync(this.#file);
  }
}

function isSame(path: string, file: number): boolean {
  const there = statSync(path, { throwIfNoEntry: false });
  const open = fstatSync(file);
  return there !== undefined && there.ino === open.ino && there.dev === open.dev;
}
