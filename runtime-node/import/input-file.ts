/**
 * The file to import, accessible as bytes by position, so that files larger than the memory can be read, and as UTF-8 text.
 * Files compressed with gzip and input from a pipe are held in memory.
 */
import { closeSync, fstatSync, openSync, readFileSync, readSync } from "node:fs";
import { freemem, tmpdir } from "node:os";
import { gunzipSync } from "node:zlib";
import { CommandError, EXIT } from "../exit-codes.ts";
import { chunkDecoder, decodeText } from "../config/saved-text.ts";
import { OverflowFile } from "./overflow-file.ts";

/** Size of a read when the whole file is read in order. */
const CHUNK_BYTES = 1 << 20;
/** Maximum read-ahead for small sequential reads. */
const WINDOW_BYTES = 256 * 1024;
/** Longer reads bypass the read-ahead window. */
export const WINDOWED_READ_MAX = WINDOW_BYTES / 2;
/** Maximum length of a string in the JavaScript engine. */
const TEXT_MAX = 2 ** 29 - 32;

export class InputFile {
  /** For messages. */
  readonly name: string;
  readonly size: number;
  readonly #whole: Buffer | undefined;
  /** Undefined if the content is in memory. */
  readonly descriptor: number | undefined;
  /** The read-ahead window of `borrowBytes`, and its position in the file. */
  #window: Buffer = Buffer.alloc(0);
  #windowAt = 0;
  #windowEnd = 0;
  /** Bytes requested from the current window. */
  #used = 0;
  /** For longer reads. */
  #long: Buffer = Buffer.alloc(0);
  readonly #scratch: string;
  #overflow: OverflowFile | null = null;

  /** @param from the content, or an open file */
  private constructor(name: string, from: Buffer | { readonly descriptor: number; readonly size: number }, scratch = tmpdir()) {
    this.name = name;
    this.#scratch = scratch;
    if (Buffer.isBuffer(from)) [this.#whole, this.size] = [from, from.length];
    else [this.descriptor, this.size] = [from.descriptor, from.size];
  }

  /**
   * Opens a file.
   * @param scratch a folder for temporary files, which can get as large as the file. Default: that of the system
   * @throws CommandError, or the system's error
   */
  static open(path: string, scratch?: string): InputFile {
    const descriptor = openSync(path, "r");
    let file: InputFile | undefined;
    try {
      const about = fstatSync(descriptor);
      if (about.isDirectory()) throw new CommandError(`${path} is a directory: choose a file in it`, EXIT.input);
      if (!about.isFile()) return InputFile.of(path, readFileSync(descriptor)); // a pipe cannot be read twice
      const found = new InputFile(path, { descriptor, size: about.size }, scratch);
      if (isPacked(found)) return InputFile.of(path, found.bytes(0, found.size));
      return (file = found);
    } finally {
      if (file === undefined) closeSync(descriptor);
    }
  }

  /** Uses content in memory as a file. @throws CommandError for damaged gzip data */
  static of(name: string, whole: Buffer): InputFile {
    const file = new InputFile(name, whole);
    if (!isPacked(file)) return file;
    try {
      return new InputFile(name, gunzipSync(whole));
    } catch (error) {
      throw new CommandError(`${name} cannot be decompressed: ${(error as Error).message}. Check it with gunzip -t`, EXIT.input);
    }
  }

  /** Whether the file is likely to fit in the page cache. */
  get isCached(): boolean {
    return this.#whole !== undefined || freeMemory() > 2 * this.size;
  }

  /** Temporary storage for sorting, valid until this file is closed. */
  overflow(): OverflowFile {
    return (this.#overflow ??= new OverflowFile(this.#scratch));
  }

  close(): void {
    this.#overflow?.close();
    if (this.descriptor !== undefined) closeSync(this.descriptor);
  }

  /** An error for damaged content. @param what is wrong, and where */
  damage(what: string): CommandError {
    return new CommandError(`${this.name} is damaged: ${what}`, EXIT.input);
  }

  /** Reads bytes. @returns fewer at the end of the file */
  bytes(from: number, length: number): Buffer {
    if (this.#whole !== undefined) return this.#whole.subarray(from, from + length);
    return this.#read(from, Buffer.allocUnsafe(this.#within(from, length)));
  }

  /**
   * Like `bytes`, for many small, mostly sequential reads. They share a buffer, because garbage collection would cost more than the reads.
   * @returns a view that is valid until the next call
   */
  borrowBytes(from: number, length: number): Buffer {
    if (this.#whole !== undefined) return this.bytes(from, length);
    if (length > WINDOWED_READ_MAX) {
      const size = this.#within(from, length);
      if (this.#long.length < size) this.#long = Buffer.allocUnsafeSlow(Math.max(size, 2 * this.#long.length));
      return this.#read(from, this.#long.subarray(0, size));
    }
    if (from < this.#windowAt || from + length > this.#windowEnd) {
      if (this.#window.length === 0) this.#window = Buffer.allocUnsafeSlow(WINDOW_BYTES);
      // Adaptive read-ahead: the window grows for sequential reads and stays small for random ones.
      const size = this.#within(from, Math.max(length, Math.min(WINDOW_BYTES, 2 * this.#used)));
      this.#used = 0;
      this.#windowAt = from;
      this.#windowEnd = from + this.#read(from, this.#window.subarray(0, size)).length;
    }
    this.#used += length;
    const at = from - this.#windowAt;
    return this.#window.subarray(at, Math.min(at + length, this.#windowEnd - this.#windowAt));
  }

  /** Clamps the length of a read to the end of the file. */
  #within(from: number, length: number): number {
    return Math.max(0, Math.min(length, this.size - from));
  }

  /** Fills a buffer from the file. @returns the part that was filled */
  #read(from: number, bytes: Buffer): Buffer {
    let done = 0;
    while (done < bytes.length) {
      const read = readSync(this.descriptor!, bytes, done, Math.min(bytes.length - done, 2 ** 30), from + done);
      if (read === 0) break;
      done += read;
    }
    return bytes.subarray(0, done);
  }

  /** The bytes in [from, to), in chunks. */
  *chunks(from = 0, to = this.size): Generator<Buffer, void, void> {
    for (let at = from; at < to; at += CHUNK_BYTES) yield this.bytes(at, Math.min(CHUNK_BYTES, to - at));
  }

  /** Lines without their line ends. @throws CommandError if the file is not text */
  *lines(): Generator<string, void, void> {
    const decode = chunkDecoder((why) => this.#notText(why));
    let rest = "";
    for (const chunk of this.chunks()) {
      const lines = decode(chunk).split("\n");
      if (rest.length + lines[0]!.length > TEXT_MAX) throw this.#tooLong();
      lines[0] = rest + lines[0]!;
      rest = lines.pop()!;
      yield* lines;
    }
    rest += decode();
    if (rest !== "") yield rest;
  }

  /** The whole text. @throws CommandError if the file is not text */
  text(): string {
    if (this.size > TEXT_MAX) throw this.#tooLong();
    return decodeText(this.bytes(0, this.size), (why) => this.#notText(why));
  }

  #notText(why: string): CommandError {
    return new CommandError(`${this.name} ${why}`, EXIT.input);
  }

  #tooLong(): CommandError {
    return new CommandError(`${this.name} has a JSON text of more than 512 MiB: export it in parts, for example by prefix`, EXIT.input);
  }
}

/** Memory available to the process, or the machine's free memory if the runtime does not report that. */
const freeMemory = (): number => (process as Partial<typeof process>).availableMemory?.() ?? freemem();

const isPacked = (file: InputFile): boolean => file.bytes(0, 2).toString("hex") === "1f8b";
