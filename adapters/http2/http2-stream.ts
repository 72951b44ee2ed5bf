/**
 * A request and its reply on an HTTP/2 connection. Data goes out as far as the client's windows and the socket allow; the rest waits here.
 * Data comes in as fast as the handler takes it (RFC 9113 section 5).
 */
import type { Buffer } from "node:buffer";
import { type Bytes, EMPTY } from "../../core/bytes/bytes.ts";
import { assert } from "../../core/invariant.ts";
import { CODE, type Code, FLAG, FRAME, INT31_MAX, frame, uint32 } from "./frames.ts";
import type { RequestHead } from "./header-field.ts";
import { holdChunk } from "./own-buffers.ts";

/** Receives what the client sends. */
export interface StreamHandler {
  /** A part of the body. */
  received(chunk: Buffer): void;
  /** The body is complete. */
  receivedAll(): void;
  /** Called once, as the last: the reply was sent, or the stream was reset, or the connection is closed. */
  streamOver(): void;
}

/** What a stream needs from its connection. */
export interface StreamOwner {
  /** What the client accepts on all streams together, in bytes. */
  readonly window: number;
  /** Maximum size of a frame's payload. */
  readonly frameBytesMax: number;
  /** Whether data can be sent at once, as far as the windows allow it. */
  readonly isClear: boolean;
  /** Whether its unread replies exceed a limit by themselves, so that its client is to blame. */
  readonly hasTooMuchUnsent: boolean;
  /** Sends frames, in order. */
  put(frames: string): void;
  putHeaders(block: Bytes, stream: number, endsStream: boolean): void;
  /** Sends a frame of data. */
  putData(stream: number, data: Bytes | Uint8Array): void;
  /** Resets a stream. What the client has sent on it in the meantime will be ignored. */
  putReset(stream: number, code: Code, isLate?: boolean): void;
  /** Calls `sendFrame` when data can be sent. */
  queue(stream: Http2Stream): void;
  /** Counts data that this side holds: received and not taken yet, or not sent yet. */
  countHeld(bytes: number): void;
  countUnsent(bytes: number): void;
  removed(stream: Http2Stream): void;
}

/** What the client may send on a stream before the handler has taken it. */
export const STREAM_WINDOW = 256 * 1024;

const IGNORED: StreamHandler = { received: () => {}, receivedAll: () => {}, streamOver: () => {} };

export class Http2Stream {
  readonly id: number;
  readonly head: RequestHead;
  /** Only `StreamTable` uses it. */
  next: Http2Stream | null = null;
  /**
   * Whether a client that is still sending gets some time to notice the reply before its request is reset. Some, such as curl 7, otherwise
   * report the reset instead of the reply.
   */
  resetsLate = false;
  /** As how many calls the host counts it. */
  weight = 0;
  /** Set by whoever handles the request, before anything else. */
  handler: StreamHandler = IGNORED;
  readonly #owner: StreamOwner;
  /** What the client accepts. Negative if it has made its windows smaller. */
  #window: number;
  #unsent: Bytes = EMPTY;
  /** Follows that. It is not joined to it, because other streams may have the same text, and each would get a copy. */
  #unsentTail: Bytes = EMPTY;
  /** Follows both. */
  #unsentMemory: Uint8Array | null = null;
  /** The last headers, while data before them is waiting; null if the reply is not complete. */
  #ending: Bytes | null = null;
  #onDrain: (() => void) | null = null;
  #isQueued = false;
  /** What the client may still send, and what it has to be allowed again. */
  #room = STREAM_WINDOW;
  #taken = 0;
  /** Announced size of the rest of the body; NaN if it was not announced. */
  #bodyLeft: number;
  /** Parts of the body that arrived while the stream was paused. */
  #held: Buffer[] | null = null;
  #isPaused = true;
  #hasAll = false;
  #hasResponded = false;
  /** The handler knows that it has all. */
  #hasEnded = false;
  #isOver = false;

  /** Streams begin paused. @param window what the client accepts */
  constructor(id: number, head: RequestHead, owner: StreamOwner, window: number) {
    this.id = id;
    this.head = head;
    this.#owner = owner;
    this.#window = window;
    this.#bodyLeft = head.contentLength ?? Number.NaN;
  }

  /** Whether nothing can be sent or received any more. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** Whether the client has sent its whole request. */
  get hasAll(): boolean {
    return this.#hasAll;
  }

  /** Whether no part of a body is left to be taken. A request that has waited can have all, and still a body. */
  get isExhausted(): boolean {
    return this.#hasAll && this.#held === null;
  }

  /** Whether parts of its body have arrived while it was paused. */
  get hasWaitingData(): boolean {
    return this.#held !== null;
  }

  get hasResponded(): boolean {
    return this.#hasResponded;
  }

  /** Whether its data waits for the client, and there is no room for that. */
  get isOverLimit(): boolean {
    return this.#hasUnsent && this.#owner.hasTooMuchUnsent;
  }

  // ---- the reply

  /** Sends the first headers. @param isWhole whether they are the whole reply */
  respond(block: Bytes, isWhole: boolean): void {
    if (this.#isOver) return;
    this.#hasResponded = true;
    this.#owner.putHeaders(block, this.id, isWhole);
    if (isWhole) this.#sentAll();
  }

  /** @returns false if the client is slow: wait for `onDrain` before writing more */
  write(data: Bytes): boolean {
    if (this.#isOver || this.#ending !== null) return false;
    const { length } = data;
    const owner = this.#owner;
    assert(this.#unsentMemory === null, () => "a stream was written to before it had sent its memory");
    if (this.#unsent === EMPTY && length <= this.#window && length <= owner.window && length <= owner.frameBytesMax && owner.isClear) {
      if (length === 0) return true;
      this.#window -= length;
      owner.putData(this.id, data);
      return true;
    }
    const before = (this.#unsent + this.#unsentTail) as Bytes;
    [this.#unsent, this.#unsentTail] = before === EMPTY ? [data, EMPTY] : [before, data];
    owner.countUnsent(length);
    this.#queue();
    return (this.#unsent as string) === EMPTY;
  }

  /**
   * Writes bytes without copying them. Nobody may change them afterwards.
   * @returns false if the client is slow: nothing may be written before `onDrain`
   */
  writeMemory(memory: Uint8Array): boolean {
    if (this.#isOver || this.#ending !== null) return false;
    if (memory.length > 0) this.#unsentMemory = memory;
    this.#owner.countUnsent(memory.length);
    this.#queue();
    return !this.#hasUnsent;
  }

  get #hasUnsent(): boolean {
    return this.#unsent !== EMPTY || this.#unsentMemory !== null;
  }

  /** Takes the next bytes to be sent, at most so many. */
  #takeUnsent(bytes: number): Bytes | Uint8Array {
    const [text, tail, memory] = [this.#unsent, this.#unsentTail, this.#unsentMemory];
    if (tail !== EMPTY && bytes >= text.length) {
      [this.#unsent, this.#unsentTail] = [tail.slice(bytes - text.length) as Bytes, EMPTY];
      return (text + tail.slice(0, bytes - text.length)) as Bytes;
    }
    if (text !== EMPTY || memory === null) {
      this.#unsent = text.slice(bytes) as Bytes;
      return text.slice(0, bytes) as Bytes;
    }
    this.#unsentMemory = bytes < memory.length ? memory.subarray(bytes) : null;
    return memory.subarray(0, bytes);
  }

  /** Sets the only listener for the next time that everything written was sent. */
  onDrain(resume: () => void): void {
    this.#onDrain = resume;
  }

  /** Completes the reply. @param trailers headers that follow the data; empty if there are none */
  end(trailers: Bytes): void {
    if (this.#isOver || this.#ending !== null) return;
    this.#ending = trailers;
    if (!this.#hasUnsent) this.#sendEnd();
  }

  #sendEnd(): void {
    if (this.#ending === EMPTY) this.#owner.put(frame(FRAME.data, FLAG.endStream, this.id, ""));
    else this.#owner.putHeaders(this.#ending!, this.id, true);
    this.#sentAll();
  }

  /** The client need not send the rest of a request that was answered (section 8.1). */
  #sentAll(): void {
    if (!this.#hasAll) this.#owner.putReset(this.id, CODE.none, this.resetsLate);
    this.abandon();
  }

  #queue(): void {
    if (this.#isQueued || !this.#hasUnsent || this.#window <= 0) return;
    this.#isQueued = true;
    this.#owner.queue(this);
  }

  /** Called by the connection when it can send data. @returns whether there is more that the client accepts */
  sendFrame(): boolean {
    const { window, frameBytesMax } = this.#owner;
    const part = this.#takeUnsent(Math.max(0, Math.min(this.#window, window, frameBytesMax)));
    this.#isQueued = false;
    if (part.length === 0) return false; // the stream was reset, or its window was made smaller
    this.#window -= part.length;
    this.#owner.countUnsent(-part.length);
    this.#owner.putData(this.id, part);
    if (this.#hasUnsent) return (this.#isQueued = this.#window > 0);
    if (this.#ending !== null) this.#sendEnd();
    else {
      const resume = this.#onDrain;
      this.#onDrain = null;
      resume?.();
    }
    return false;
  }

  /** The client accepts more, or less. @returns false if that is more than the protocol allows */
  widen(bytes: number): boolean {
    this.#window += bytes;
    if (this.#window > INT31_MAX) return false;
    this.#queue();
    return true;
  }

  // ---- the request

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    while (this.#held !== null && !this.#isStopped) {
      const chunk = this.#held.shift()!;
      if (this.#held.length === 0) this.#held = null;
      this.#owner.countHeld(-chunk.length);
      this.#pass(chunk);
    }
    this.#passEnd();
  }

  get #isStopped(): boolean {
    return this.#isPaused || this.#isOver;
  }

  /**
   * Takes a frame of data from the connection.
   * @param counted its size with padding, which counts for the window
   * @returns the error of the client, if there is one
   */
  receive(chunk: Buffer, counted: number, isLast: boolean): Code {
    this.#room -= counted;
    this.#bodyLeft -= chunk.length;
    if (this.#room < 0) return CODE.flowControl;
    if (this.#bodyLeft < 0 || (isLast && this.#bodyLeft > 0)) return CODE.protocol;
    this.#taken += counted - chunk.length;
    this.#hasAll = isLast;
    if (chunk.length > 0) {
      if (this.#isStopped || this.#held !== null) this.#hold(chunk);
      else this.#pass(chunk);
    }
    this.#passEnd();
    return CODE.none;
  }

  /** The request has no further data. @returns the error of the client, if there is one */
  receiveEnd(): Code {
    if (this.#bodyLeft > 0) return CODE.protocol;
    this.#hasAll = true;
    this.#passEnd();
    return CODE.none;
  }

  #hold(chunk: Buffer): void {
    holdChunk((this.#held ??= []), chunk);
    this.#owner.countHeld(chunk.length);
  }

  #pass(chunk: Buffer): void {
    this.#taken += chunk.length;
    if (this.#taken >= STREAM_WINDOW / 2 && !this.#hasAll) {
      this.#owner.put(frame(FRAME.windowUpdate, 0, this.id, uint32(this.#taken)));
      this.#room += this.#taken;
      this.#taken = 0;
    }
    this.handler.received(chunk);
  }

  #passEnd(): void {
    if (!this.#hasAll || this.#held !== null || this.#isStopped || this.#hasEnded) return;
    this.#hasEnded = true;
    this.handler.receivedAll();
  }

  // ---- the end

  /** Ends the stream at once. */
  reset(code: Code): void {
    if (this.#isOver) return;
    this.#owner.putReset(this.id, code);
    this.abandon();
  }

  /** Called when nothing more can be sent. */
  abandon(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#owner.countUnsent(-this.#unsent.length - this.#unsentTail.length - (this.#unsentMemory?.length ?? 0));
    this.#unsent = this.#unsentTail = EMPTY;
    this.#unsentMemory = null;
    for (const chunk of this.#held ?? []) this.#owner.countHeld(-chunk.length);
    this.#held = null;
    this.#owner.removed(this);
    this.handler.streamOver();
  }
}
