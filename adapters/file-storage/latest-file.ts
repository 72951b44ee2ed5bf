/**
 * The latest file shows whether the log is an older copy of itself that was put back in its place. The origin file cannot show that if the
 * copy was made since the last start: the same text then replaces it, or it stays as it is.
 *
 *     quorate latest 1
 *     file b1797749040256 i4211081     (see `OpenFile.marks`; there may be none)
 *     batches 812                      (durable batches in the log when this was written)
 *     crc32 9128f54d                   (of all bytes before this line)
 *
 * While the member writes to its log, this file is replaced again and again, so the text in an older copy names a file that no longer
 * exists. It is not synced: if it is lost with the power, it proves nothing. Releases before 0.2 ignore it.
 */
import { crc32 } from "node:zlib";
import type { FileSystem } from "./file-system.ts";
import { differ } from "./origin-file.ts";
import { openAny } from "./replaced-file.ts";
import { isFull, writeWhole } from "./segment.ts";
import type { Schedule } from "./segment-pool.ts";

const NAME = "latest";
/**
 * Directory for the next file. Tools that copy the directory of a running member list all log files first, and would report one that has
 * vanished by the time they reach it. In this directory, files are copied right after they are listed.
 */
const NEXT_DIRECTORY = "next";
const BYTES_MAX = 4096;
/**
 * Backoff between replacements, each of which takes several file system calls. An older copy is detected if the log has grown for longer
 * than one backoff since the copy was made. While the log keeps growing, the backoff doubles up to the maximum.
 */
const PAUSE_MS_MIN = 100;
const PAUSE_MS_MAX = 1_600;

/** What the file says about the log in its directory. */
export interface FoundLatest {
  /** The log was copied. */
  readonly isCopy: boolean;
  /** Number of batches that the log certainly had; 0 if it may be a copy. */
  readonly batches: number;
}

const NOTHING_KNOWN: FoundLatest = { isCopy: false, batches: 0 };

function format(marks: readonly string[], batches: number): string {
  const body = `quorate latest 1\n${["file", ...marks].join(" ")}\nbatches ${batches}\n`;
  return `${body}crc32 ${crc32(body).toString(16).padStart(8, "0")}\n`;
}

/** Reads the file, and compares its actual marks with the recorded ones. @param directory directory of the log */
export async function readLatestFile(fileSystem: FileSystem, directory: string): Promise<FoundLatest> {
  const path = `${directory}/${NAME}`;
  if (!(await fileSystem.list(directory)).includes(NAME)) return NOTHING_KNOWN;
  const file = await fileSystem.open(path, "read");
  try {
    const buffer = Buffer.alloc(BYTES_MAX);
    const text = buffer.toString("latin1", 0, await file.read(buffer, 0));
    const [, names = "", batches = ""] = /^quorate latest 1\nfile((?: \w+)*)\nbatches (\d{1,15})\n/.exec(text) ?? [];
    const marks = names.split(" ").slice(1);
    if (format(marks, Number(batches)) !== text) return NOTHING_KNOWN;
    const now = await file.marks();
    // Without marks, this may be a copy of a running member, whose files were copied one after the other.
    const isOriginal = marks.some((mark) => now.includes(mark));
    return differ(marks, now) ? { isCopy: true, batches: 0 } : { isCopy: false, batches: isOriginal ? Number(batches) : 0 };
  } finally {
    await file.close();
  }
}

/** Replaces the file while the log grows. */
export class LatestFile {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #path: string;
  readonly #nextDirectory: string;
  #hasNextDirectory = false;
  readonly #schedule: Schedule;
  #batches = 0;
  #written = 0;
  #writing: Promise<void> | null = null;
  /** Ends the backoff after a replacement; null if there is none. */
  #endPause: (() => void) | null = null;
  #pauseMs = PAUSE_MS_MIN;
  #halted = false;

  constructor(fileSystem: FileSystem, directory: string, schedule: Schedule) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#path = `${directory}/${NAME}`;
    this.#nextDirectory = `${directory}/${NEXT_DIRECTORY}`;
    this.#schedule = schedule;
  }

  /** Notes that the log has this many durable batches. */
  note(batches: number): void {
    this.#batches = batches;
    if (this.#writing === null && this.#endPause === null) this.#replace();
  }

  #replace(): void {
    if (this.#halted || this.#batches === this.#written) {
      this.#pauseMs = PAUSE_MS_MIN;
      return;
    }
    this.#written = this.#batches;
    this.#writing = this.#write(this.#written).finally(() => {
      this.#writing = null;
      if (this.#halted) return;
      this.#endPause = this.#schedule(this.#pauseMs, () => {
        this.#endPause = null;
        this.#replace();
      });
      this.#pauseMs = Math.min(PAUSE_MS_MAX, this.#pauseMs * 2);
    });
  }

  async #write(batches: number): Promise<void> {
    const temporary = `${this.#nextDirectory}/${NAME}`;
    try {
      if (!this.#hasNextDirectory) await this.#fileSystem.makeDirectory(this.#nextDirectory);
      this.#hasNextDirectory = true;
      const file = await openAny(this.#fileSystem, temporary);
      try {
        const text = Buffer.from(format(await file.marks(), batches), "latin1");
        await writeWhole(file, text, 0);
        await file.truncate(text.length);
      } finally {
        await file.close();
      }
      if (!this.#halted) await this.#fileSystem.rename(temporary, this.#path);
    } catch (error) {
      // The file stays as it is, and shows less. Whether the device has failed is for the log to find out.
      if (!isFull(error)) this.#halted = true;
    }
  }

  /**
   * Durably removes the file of a copy. Call it when the log itself notes that it is one, and before the origin file is replaced: this one would
   * then look like that of a log that was copied alone.
   */
  async forgetCopy(): Promise<void> {
    await this.#writing;
    await this.#fileSystem.remove(this.#path);
    await this.#fileSystem.syncDirectory(this.#directory);
    this.#written = 0;
  }

  /** Nothing is written any more, except what has begun. */
  halt(): void {
    this.#halted = true;
    this.#endPause?.();
  }

  /** Writes what is missing, and then nothing more. */
  async close(): Promise<void> {
    await this.#writing;
    this.#endPause?.();
    this.#replace();
    await this.#writing;
    this.halt();
  }
}
