/**
 * Append-only storage with random reads, which spills from memory to a temporary file. The file is unlinked, so nothing remains even after
 * a crash.
 */
import { randomUUID } from "node:crypto";
import { closeSync, openSync, readSync, unlinkSync, writeSync } from "node:fs";
import { join } from "node:path";
import { CommandError, EXIT } from "../exit-codes.ts";

/** Threshold for spilling to the file. */
const MEMORY_BYTES_MAX = 8 << 20;

export class OverflowFile {
  readonly #folder: string;
  readonly #memoryMax: number;
  #chunks: Buffer[] = [];
  #descriptor: number | null = null;
  #size = 0;

  /** @param folder for the file; needs enough free space for all data */
  constructor(folder: string, memoryMax = MEMORY_BYTES_MAX) {
    this.#folder = folder;
    this.#memoryMax = memoryMax;
  }

  get size(): number {
    return this.#size;
  }

  /** Appends bytes, which the caller may change afterwards. @throws CommandError if the file cannot be written */
  append(bytes: Buffer): void {
    if (this.#descriptor === null && this.#size + bytes.length <= this.#memoryMax) this.#chunks.push(Buffer.from(bytes));
    else this.#write(bytes);
    this.#size += bytes.length;
  }

  #write(bytes: Buffer): void {
    try {
      if (this.#descriptor === null) {
        this.#descriptor = openWithoutName(this.#folder);
        for (const chunk of this.#chunks) writeWhole(this.#descriptor, chunk);
        this.#chunks = [];
      }
      writeWhole(this.#descriptor, bytes);
    } catch (error) {
      const why = (error as Error).message;
      throw new CommandError(`sorting the keys needs a temporary file in ${this.#folder}, which cannot be written: ${why}`, EXIT.input);
    }
  }

  /** Fills a buffer from a position. @returns the number of bytes read, which is short only at the end */
  read(at: number, into: Buffer): number {
    if (this.#descriptor !== null) return readWhole(this.#descriptor, at, into);
    let [done, begin] = [0, 0];
    for (const chunk of this.#chunks) {
      if (at + done < begin + chunk.length && done < into.length) done += chunk.copy(into, done, at + done - begin);
      begin += chunk.length;
    }
    return done;
  }

  close(): void {
    if (this.#descriptor !== null) closeSync(this.#descriptor);
    this.#descriptor = null;
    this.#chunks = [];
  }
}

function openWithoutName(folder: string): number {
  const path = join(folder, `quorate-${randomUUID()}.tmp`);
  const descriptor = openSync(path, "wx+", 0o600);
  unlinkSync(path);
  return descriptor;
}

function writeWhole(descriptor: number, bytes: Buffer): void {
  for (let done = 0; done < bytes.length;) done += writeSync(descriptor, bytes, done);
}

function readWhole(descriptor: number, at: number, into: Buffer): number {
  let done = 0;
  while (done < into.length) {
    const read = readSync(descriptor, into, done, into.length - done, at + done);
    if (read === 0) break;
    done += read;
  }
  return done;
}
