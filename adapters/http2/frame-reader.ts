/** Cuts what arrives on a connection into frames, and passes on a few at a time, so that other connections have their turn in between. */
import { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { CODE, type Code, FRAME_BYTES_MAX, FRAME_HEAD_BYTES, INT31_MAX, PREFACE } from "./frames.ts";
import { type Scheduler, BUDGET_MS } from "../../core/flow/scheduler.ts";

/** Number of frames that are read without a break at first. Much of their work follows an `await`, where no clock is read. */
export const FRAMES_AT_ONCE = 128;
/** More follow if the whole turn was short, so that more writes share a wait for the disk. So many count as a turn. */
export const TURN_FRAMES = 512;
/** A turn has the time to begin requests, and as much to complete earlier ones. */
const TURN_MS = 2 * BUDGET_MS;
/** Fewer if they take a whole turn, as all do before their code is optimized. The clock is read after each group. */
const FRAMES_IN_GROUP = 32;
/** A connection with no more to be read has only a few calls, which do not wait behind crowds from the same address. */
const FEW_BYTES = 1024;

/** Number of frames that fill a turn, if so many took so long, together with all else that was done meanwhile. */
const fitting = (frames: number, ms: number): number =>
  ms * TURN_FRAMES <= frames * TURN_MS ? TURN_FRAMES : Math.max(FRAMES_AT_ONCE, Math.floor((frames * TURN_MS) / ms));

/** The connection whose frames are read. */
export interface FrameTaker {
  readonly socket: Socket;
  /** Whether nothing is read any more. */
  readonly isOver: boolean;
  /** Handles a frame, whose payload is `bytes` from `from` up to `to`. @returns the error that ends the connection, if there is one */
  takeFrame(type: number, flags: number, id: number, bytes: Buffer, from: number, to: number): Code;
  fail(code: Code): void;
}

/** Reads the client's preface, and then its frames in order. */
export class FrameReader {
  readonly #taker: FrameTaker;
  readonly #scheduler: Scheduler;
  /** Bytes of an incomplete frame, or of all that wait. */
  #rest: Buffer | null = null;
  #willRead = false;
  /** Number of frames that may be read before the next break. */
  #framesLeft = 0;
  #hasPreface = false;

  constructor(taker: FrameTaker, scheduler: Scheduler) {
    this.#taker = taker;
    this.#scheduler = scheduler;
  }

  /** Number of bytes that have arrived, and were not read yet. */
  get keptBytes(): number {
    return this.#rest?.length ?? 0;
  }

  /** Whether frames are read after a break. */
  get willRead(): boolean {
    return this.#willRead;
  }

  /** The type of the first of those; undefined if there is none. */
  get nextType(): number | undefined {
    return this.#willRead ? this.#rest?.[3] : undefined;
  }

  /** Leaves the frames after the one that is being handled for later, because it makes much work. */
  takeBreak(): void {
    this.#framesLeft = 0;
  }

  /** Counts the frame that is being handled as so many more, because it makes work that comes after an `await`. */
  countAs(frames: number): void {
    this.#framesLeft -= frames;
  }

  /** Takes the next bytes of the socket. */
  arrived(chunk: Buffer): void {
    if (this.#taker.isOver) return;
    const bytes = this.#rest === null ? chunk : Buffer.concat([this.#rest, chunk]);
    if (!this.#willRead && this.#scheduler.tryRun("request")) this.#read(bytes);
    else this.#readLater(bytes);
  }

  #read(bytes: Buffer, most = FRAMES_AT_ONCE): void {
    const taker = this.#taker;
    let at = 0;
    if (!this.#hasPreface) {
      const begin = bytes.toString("latin1", 0, PREFACE.length);
      if (!PREFACE.startsWith(begin)) return taker.fail(CODE.protocol);
      this.#hasPreface = begin.length === PREFACE.length;
      at = this.#hasPreface ? PREFACE.length : 0;
    }
    const beganMs = performance.now();
    this.#framesLeft = most;
    for (let frames = 0; this.#hasPreface && bytes.length - at >= FRAME_HEAD_BYTES; frames++) {
      const isLate = frames > 0 && frames % FRAMES_IN_GROUP === 0 && performance.now() - beganMs >= BUDGET_MS;
      if (isLate || this.#framesLeft-- <= 0) {
        this.#scheduler.charge("request", isLate ? BUDGET_MS : (BUDGET_MS * most) / TURN_FRAMES);
        return this.#readLater(bytes.subarray(at), () => fitting(frames, performance.now() - beganMs));
      }
      const length = bytes.readUIntBE(at, 3);
      if (length > FRAME_BYTES_MAX) return taker.fail(CODE.frameSize);
      const from = at + FRAME_HEAD_BYTES;
      const to = from + length;
      if (to > bytes.length) break;
      const code = taker.takeFrame(bytes[at + 3]!, bytes[at + 4]!, bytes.readUInt32BE(at + 5) & INT31_MAX, bytes, from, to);
      if (code !== CODE.none) taker.fail(code);
      if (taker.isOver) return;
      at = to;
    }
    this.#rest = at === bytes.length ? null : Buffer.from(bytes.subarray(at)); // a copy, because the chunk may be large
  }

  /** Node would read up to 32 chunks of this connection first, each with thousands of requests. @param most how many to read then */
  #readLater(rest: Buffer, most = () => FRAMES_AT_ONCE): void {
    this.#rest = rest;
    if (this.#willRead) return; // a chunk that was held back
    this.#willRead = true;
    const { socket } = this.#taker;
    socket.pause();
    this.#scheduler.enqueue("request", `${socket.remoteAddress} ${rest.length > FEW_BYTES ? "many" : "few"}`, () => {
      this.#willRead = false;
      socket.resume(); // takes effect only after this function
      if (!this.#taker.isOver) this.#read(this.#rest!, most());
    });
  }
}
