/**
 * The file system functions that the log needs. Tests replace them with a simulated disk that loses and tears writes, and fails.
 *
 * Paths are joined with `/`. Failed calls reject with the runtime's error, with `code` as in Node (ENOENT, ENOSPC, EIO …). Data is durable
 * only after `sync`, `writeDurably` or `syncDirectory` resolves. Of all other data, a crash may preserve any part.
 */
export interface OpenFile {
  /** @returns number of bytes read. It is lower than requested only at the end of the file */
  read(into: Uint8Array, position: number): Promise<number>;
  /** @returns number of bytes written. If it is lower than requested, the device has failed and the caller must handle that */
  write(data: Uint8Array, position: number): Promise<number>;
  /** Writes data, which is durable when the promise resolves. Uses the fastest method that does not block the event loop. */
  writeDurably(data: Uint8Array, position: number): Promise<number>;
  /** Makes the data and length of the file durable. */
  sync(): Promise<void>;
  truncate(length: number): Promise<void>;
  size(): Promise<number>;
  /**
   * Marks that distinguish this file from every copy of it, on any device. They stay the same when it is written or renamed, and when its
   * device is mounted elsewhere. Each consists of letters and digits, and begins with a letter for its kind. The strongest kind is first.
   * Runtimes and file systems support different kinds, and some support none.
   */
  marks(): Promise<readonly string[]>;
  /** Whether the file was written before it existed: a tool has copied it with its times. False if that cannot be known. */
  hasCopiedTimes(): Promise<boolean>;
  close(): Promise<void>;
}

/**
 * read: read only · write: an existing file · log: an existing file, with an efficient `writeDurably` · create: a new file, fails with
 * EEXIST if it exists
 */
export type OpenMode = "read" | "write" | "log" | "create";

export interface FileSystem {
  /** Creates the directory and missing parents. They are durable when the promise resolves. */
  makeDirectory(path: string): Promise<void>;
  /** Names in the directory, in any order. */
  list(directory: string): Promise<string[]>;
  open(path: string, mode: OpenMode): Promise<OpenFile>;
  /** Replaces `to` if it exists. Durable after `syncDirectory`. */
  rename(from: string, to: string): Promise<void>;
  remove(path: string): Promise<void>;
  /** Makes creations, renames and removals in the directory durable. */
  syncDirectory(path: string): Promise<void>;
  /**
   * Takes an exclusive lock, which is released at the latest when the process ends for any reason.
   * @returns a function that releases the lock, or undefined if another process holds it
   */
  lock(path: string): Promise<(() => void) | undefined>;
}

/** The error code of the runtime, or undefined if the error is not from the runtime. */
export function errorCode(error: unknown): string | undefined {
  return error instanceof Error && "code" in error && typeof error.code === "string" ? error.code : undefined;
}
