/**
 * The segments of a running log: those in use, the current one, and a spare one that is created in advance.
 *
 * A full disk is noticed when the spare segment is created. No write has been acknowledged at that point, so this is not a failure: the
 * pool reports `low` and retries from time to time, and the log continues to use the space left in the current segment. If that runs out as
 * well, the next write waits until there is space. All other device errors are final immediately.
 *
 * If the log grows faster than the spare segment is filled, the next write waits for it. The segment then ends where it is, so that nobody
 * waits for the rest.
 */
import { errStopped } from "../../core/errors.ts";
import { must } from "../../core/invariant.ts";
import type { Index } from "../../core/raft/types.ts";
import { errorCode } from "./file-system.ts";
import type { FileSystem, OpenFile } from "./file-system.ts";
import { SEGMENT_HEADER_BYTES, SPARE_NAME, createSegment, isFull, recordNextBatch, writeZeros } from "./segment.ts";
import type { Segment } from "./segment.ts";

/** Minimum size of a segment that ends early. Each new segment costs a few syncs. */
const SHORT_SEGMENT_BYTES = 4 << 20;

export type Schedule = (ms: number, act: () => void) => () => void;

export interface SegmentPoolOptions {
  readonly fileSystem: FileSystem;
  readonly directory: string;
  /** Size of a segment in bytes, a multiple of 512. */
  readonly segmentBytes: number;
  /** Interval between attempts to create a segment on a full disk. */
  readonly retryMs: number;
  /** Calls a function once after a delay, without keeping the process alive. @returns a function that cancels it */
  readonly schedule: Schedule;
  /** Called when the device fails in the background. */
  readonly onFailure: (path: string, action: string, cause: unknown) => void;
}

export class SegmentPool {
  readonly #options: SegmentPoolOptions;
  /** Segments in use, in ascending order. The last one is the current one. */
  #segments: Segment[] = [];
  #file: OpenFile | null = null;
  #spare: Segment | null = null;
  #making: Promise<void> | null = null;
  #low = false;
  /** Error of the last failed attempt to create a segment. */
  #full: Error | null = null;
  #endRetry: () => void = () => {};
  #stopped = false;
  /** See `lacking`. */
  #lacking: number | null = null;
  /** Size of the batch that waits for the next segment; null if none does. */
  #awaited: number | null = null;
  /** Lets a waiting write try again. */
  #tryAgain: () => void = () => {};
  /** Whether a write that needs space fails instead of waiting. */
  #mayWait = true;

  constructor(options: SegmentPoolOptions) {
    this.#options = options;
  }

  /**
   * Takes over the segments found by recovery.
   * @param position index of the segment to append to. Later segments are unused
   */
  async adopt(segments: readonly Segment[], position: number): Promise<void> {
    this.#segments = segments.slice(0, position + 1);
    this.#spare = segments[position + 1] ?? null;
    this.#file = await this.#options.fileSystem.open(this.current.path, "log");
  }

  get current(): Segment {
    return must(this.#segments.at(-1), () => "no segment is open");
  }
  get file(): OpenFile {
    return must(this.#file, () => "no segment is open");
  }
  /** Number of the oldest segment. */
  get oldest(): number {
    return must(this.#segments[0], () => "no segment is open").number;
  }
  get low(): boolean {
    return this.#low;
  }
  /** Free space that the log needs to continue as usual, in bytes, if a write waits for space; otherwise null. */
  get lacking(): number | null {
    return this.#lacking;
  }
  get bytes(): number {
    return this.#segments.reduce((sum, { size }) => sum + size, this.#spare?.size ?? 0);
  }

  /** Starts to create the next segment, if there is none. */
  prepare(): void {
    if (this.#spare !== null || this.#making !== null || this.#stopped) return;
    this.#making = this.#make(this.current.number + 1).finally(() => (this.#making = null));
  }

  /** Retries immediately, because space may have been freed. */
  retry(): void {
    if (this.#low) this.prepare();
  }

  /**
   * Switches to the next segment and makes sure that it has space for a batch of `bytes`. On a full disk, this waits until there is space.
   * @throws QuorateError `stopped` if there is no space and the storage is being closed; the runtime's error
   */
  async advance(bytes: number): Promise<void> {
    const next = await this.#onceThereIsSpace(bytes, async () => {
      this.#awaited = bytes;
      this.prepare();
      await this.#making;
      this.#awaited = null;
      if (this.#spare === null) throw this.#full ?? new Error("no segment could be created");
      await this.#ensureSpace(this.#spare, bytes);
      return this.#spare;
    });
    const before = this.file;
    this.#file = await this.#options.fileSystem.open(next.path, "log");
    // Both at once: in between, `prepare` would create a segment of the same number and replace this one.
    this.#spare = null;
    this.#segments.push(next);
    await before.close();
    this.prepare();
  }

  /**
   * Makes space for a batch of `bytes` in the current segment, which is empty because its first batch was torn. Waits like `advance`.
   */
  enlarge(bytes: number): Promise<void> {
    return this.#onceThereIsSpace(bytes, () => this.#ensureSpace(this.current, bytes));
  }

  /** Makes writes fail with `stopped` instead of waiting for space. */
  cancelSpaceWaits(): void {
    this.#mayWait = false;
    this.#tryAgain();
  }

  /** Repeats `work` until the disk is no longer too full for it. */
  async #onceThereIsSpace<T>(bytes: number, work: () => Promise<T>): Promise<T> {
    const { segmentBytes, retryMs, schedule } = this.#options;
    for (;;) {
      try {
        const done = await work();
        this.#lacking = null;
        return done;
      } catch (error) {
        if (!isFull(error)) throw error;
        if (!this.#mayWait || this.#stopped) throw errStopped();
        this.#lacking = Math.max(segmentBytes, SEGMENT_HEADER_BYTES + bytes) + segmentBytes; // and the next reserve
      }
      await new Promise<void>((resolve) => {
        const cancel = schedule(retryMs, resolve);
        this.#tryAgain = () => {
          cancel();
          resolve();
        };
      });
    }
  }

  /**
   * Records in the previous segment that the current one has begun, if there is a previous one.
   * @param batch number of the first batch in the current segment, which must be durable
   */
  async recordBegun(batch: number): Promise<void> {
    const previous = this.#segments.at(-2);
    if (previous === undefined) return;
    const file = await this.#options.fileSystem.open(previous.path, "log");
    try {
      await recordNextBatch(file, batch);
    } finally {
      await file.close();
    }
  }

  /** Removes the oldest segments that have no entries above `index`. Segments from number `keep` on are kept. */
  async removeUpTo(index: Index, keep: number): Promise<void> {
    const { fileSystem, directory } = this.#options;
    while (!this.#stopped && this.#segments.length > 1 && this.#segments[0]!.number < keep && this.#segments[0]!.maxIndex <= index) {
      // Remove them durably one by one, oldest first, so that a crash leaves no gap.
      await fileSystem.remove(this.#segments[0]!.path);
      await fileSystem.syncDirectory(directory);
      this.#segments.shift();
    }
  }

  /** Prevents new work from starting. */
  halt(): void {
    this.#stopped = true;
    this.#endRetry();
    this.#tryAgain();
  }

  /** Stops all writes. Resolves when pending work has ended. */
  async stop(): Promise<void> {
    this.halt();
    await this.#making;
    const file = this.#file;
    this.#file = null;
    await file?.close();
  }

  async #make(number: number): Promise<void> {
    const { fileSystem, directory, segmentBytes, onFailure } = this.#options;
    const temporary = `${directory}/${SPARE_NAME}`;
    try {
      this.#spare = await createSegment(fileSystem, directory, number, segmentBytes, {
        mayGoOn: () => {
          if (this.#stopped) throw new Error("the storage was stopped");
        },
        isEnough: (size) => this.#awaited !== null && size >= Math.max(SHORT_SEGMENT_BYTES, SEGMENT_HEADER_BYTES + this.#awaited),
      });
      this.#low = false;
      this.#tryAgain();
      return;
    } catch (error) {
      if (this.#stopped) return;
      if (!isFull(error)) return onFailure(temporary, "prepare", error);
      this.#full = error;
    }
    this.#low = true;
    try {
      await fileSystem.remove(temporary);
    } catch (error) {
      if (errorCode(error) !== "ENOENT") return onFailure(temporary, "remove", error);
    }
    this.#endRetry();
    this.#endRetry = this.#options.schedule(this.#options.retryMs, () => this.prepare());
  }

  /** Extends a segment if a batch is larger than the usual size. */
  async #ensureSpace(segment: Segment, bytes: number): Promise<void> {
    const size = SEGMENT_HEADER_BYTES + bytes;
    if (size <= segment.size) return;
    const file = await this.#options.fileSystem.open(segment.path, "write");
    try {
      await writeZeros(file, segment.size, size);
    } finally {
      await file.close();
    }
    segment.size = size;
  }
}
