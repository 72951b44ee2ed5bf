/** A place where backups are stored: a directory, or a prefix in a bucket. */

export interface StoredFile {
  readonly name: string;
  readonly bytes: number;
}

/** Ends the name of a file that is being written, or whose writer has crashed. */
export const PART_SUFFIX = ".part";

/** Calls fail with a `QuorateError` or with the system's error. Names have no slashes. */
export interface BackupStorage {
  /** The path or URL of a file, or of the place itself. */
  locate(name?: string): string;
  /** The files directly in this place, in any order. */
  list(signal?: AbortSignal): Promise<StoredFile[]>;
  /** Stores a file, durably when it resolves. It gets its name only once it is complete. A chunk is not used after the next was requested. */
  write(name: string, chunks: AsyncIterable<Uint8Array>, signal?: AbortSignal): Promise<void>;
  read(name: string, signal?: AbortSignal): AsyncIterable<Uint8Array>;
  /** Does nothing if there is no such file. */
  remove(name: string, signal?: AbortSignal): Promise<void>;
}
