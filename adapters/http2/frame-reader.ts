/** Splits a connection's input into frames, and handles them in batches so that other connections are served in between. */
import { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { CODE, type Code, FRAME_BYTES_MAX, FRAME_HEAD_BYTES, INT31_MAX, PREFACE } from "./frames.ts";
import { type Scheduler, BUDGET_MS } from "../../core/flow/scheduler.ts";

/** Initial batch size. Frames are counted because much of their work follows an `await` and is not timed. */
export const BATCH_FRAMES_MIN = 128;
/** Batches grow to this size while iterations are short, so that more writes share a disk sync. It uses an iteration's whole budget. */
export const BATCH_FRAMES_MAX = 512;
/** Target duration of an iteration: one budget to start requests, and as much to complete earlier ones. */
const ITERATION_MS = 2 * BUDGET_MS;
/** The clock is read after each group of frames, to end a slow batch early, as happens before the code is optimized. */
const FRAMES_IN_GROUP = 32;
/** A connection with at most this much input has few calls. It does not queue behind bursts from the same address. */
const FEW_BYTES = 1024;

/** The size of the next batch, given that the last iteration handled `frames` in `ms`. */
const nextBatchSize = (frames: number, ms: number): number =>
  ms * BATCH_FRAMES_MAX <= frames * ITERATION_MS ? BATCH_FRAMES_MAX : Math.max(BATCH_FRAMES_MIN, Math.floor((frames * ITERATION_MS) / ms));

/** The connection whose frames are read. */
export interface FrameHandler {
  readonly socket: Socket;
  /** Whether the connection has stopped reading. */
  readonly isOver: boolean;
  /** Handles a frame, whose payload is `bytes` from `from` up to `to`. @returns the error that ends the connection, if there is one */
  takeFrame(type: number, flags: number, id: number, bytes: Buffer, from: number, to: number): Code;
  fail(code: Code): void;
}

/** Reads the client's preface, and then its frames in order. */
export class FrameReader {
  readonly #handler: FrameHandler;
  readonly #scheduler: Scheduler;
  /** An incomplete frame, or all deferred frames. */
  #rest: Buffer | null = null;
  #willRead = false;
  /** Frames left in the current batch. */
  #framesLeft = 0;
  #hasPreface = false;

  constructor(handler: FrameHandler, scheduler: Scheduler) {
    this.#handler = handler;
    this.#scheduler = scheduler;
  }

  /** Bytes received but not parsed yet. */
  get retainedBytes(): number {
    return this.#rest?.length ?? 0;
  }

  /** Whether frames are deferred to a later batch. */
  get willRead(): boolean {
    return this.#willRead;
  }

  /** The type of the first deferred frame, if any. */
  get nextType(): number | undefined {
    return this.#willRead ? this.#rest?.[3] : undefined;
  }

  /** Ends the batch after the current frame, because that frame is expensive. */
  endBatch(): void {
    this.#framesLeft = 0;
  }

  /** Charges the current frame as this many more, for work that follows an `await`. */
  countAs(frames: number): void {
    this.#framesLeft -= frames;
  }

  /** Handles the next chunk from the socket. */
  arrived(chunk: Buffer): void {
    if (this.#handler.isOver) return;
    const bytes = this.#rest === null ? chunk : Buffer.concat([this.#rest, chunk]);
    if (!this.#willRead && this.#scheduler.tryRun("request")) this.#read(bytes);
    else this.#readLater(bytes);
  }

  #read(bytes: Buffer, most = BATCH_FRAMES_MIN): void {
    const handler = this.#handler;
    let at = 0;
    if (!this.#hasPreface) {
      const begin = bytes.toString("latin1", 0, PREFACE.length);
      if (!PREFACE.startsWith(begin)) return handler.fail(CODE.protocol);
      this.#hasPreface = begin.length === PREFACE.length;
      at = this.#hasPreface ? PREFACE.length : 0;
    }
    const beganMs = performance.now();
    this.#framesLeft = most;
    for (let frames = 0; this.#hasPreface && bytes.length - at >= FRAME_HEAD_BYTES; frames++) {
      const isLate = frames > 0 && frames % FRAMES_IN_GROUP === 0 && performance.now() - beganMs >= BUDGET_MS;
      if (isLate || this.#framesLeft-- <= 0) {
        this.#scheduler.charge("request", isLate ? BUDGET_MS : (BUDGET_MS * most) / BATCH_FRAMES_MAX);
        return this.#readLater(bytes.subarray(at), () => nextBatchSize(frames, performance.now() - beganMs));
      }
      const length = bytes.readUIntBE(at, 3);
      if (length > FRAME_BYTES_MAX) return handler.fail(CODE.frameSize);
      const from = at + FRAME_HEAD_BYTES;
      const to = from + length;
      if (to > bytes.length) break;
      const code = handler.takeFrame(bytes[at + 3]!, bytes[at + 4]!, bytes.readUInt32BE(at + 5) & INT31_MAX, bytes, from, to);
      if (code !== CODE.none) handler.fail(code);
      if (handler.isOver) return;
      at = to;
    }
    this.#rest = at === bytes.length ? null : Buffer.from(bytes.subarray(at)); // a copy, because the chunk may be large
  }

  /** Pauses the socket, or Node would read up to 32 more chunks, each with thousands of requests. @param most the next batch size */
  #readLater(rest: Buffer, most = () => BATCH_FRAMES_MIN): void {
    this.#rest = rest;
    if (this.#willRead) return; // a chunk that was held back
    this.#willRead = true;
    const { socket } = this.#handler;
    socket.pause();
    this.#scheduler.enqueue("request", `${socket.remoteAddress} ${rest.length > FEW_BYTES ? "many" : "few"}`, () => {
      this.#willRead = false;
      socket.resume(); // takes effect only after this function
      if (!this.#handler.isOver) this.#read(this.#rest!, most());
    });
  }
}
