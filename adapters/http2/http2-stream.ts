/**
 * A request and its response on an HTTP/2 connection. Output beyond the send windows or the socket's capacity is buffered here. Input
 * arrives only as fast as the handler consumes it (RFC 9113 section 5).
 */
import type { Buffer } from "node:buffer";
import { type Bytes, EMPTY } from "../../core/bytes/bytes.ts";
import { assert } from "../../core/invariant.ts";
import { CODE, type Code, FLAG, FRAME, INT31_MAX, frame, uint32 } from "./frames.ts";
import type { RequestHead } from "./header-field.ts";
import { holdChunk } from "./own-buffers.ts";

/** Receives the request body. */
export interface StreamHandler {
  /** A part of the body. */
  received(chunk: Buffer): void;
  /** The body is complete. */
  receivedAll(): void;
  /** The last callback, called once: the response was sent, the stream was reset, or the connection closed. */
  streamOver(): void;
}

/** What a stream needs from its connection. */
export interface StreamOwner {
  /** The connection's send window, in bytes. */
  readonly window: number;
  /** Maximum size of a frame's payload. */
  readonly frameBytesMax: number;
  /** Whether data can be sent at once, as far as the windows allow it. */
  readonly isClear: boolean;
  /** Whether this connection's unread responses alone exceed the budget. */
  readonly hasTooMuchUnsent: boolean;
  /** Sends frames, in order. */
  put(frames: string): void;
  putHeaders(block: Bytes, stream: number, endsStream: boolean): void;
  /** Sends a frame of data. */
  putData(stream: number, data: Bytes | Uint8Array): void;
  /** Resets a stream. Frames that are still in flight on it will be ignored. */
  putReset(stream: number, code: Code, isLate?: boolean): void;
  /** Calls `sendFrame` when data can be sent. */
  queue(stream: Http2Stream): void;
  /** Count buffered data: received but not consumed, and written but not sent. */
  countHeld(bytes: number): void;
  countUnsent(bytes: number): void;
  removed(stream: Http2Stream): void;
}

/** The receive window of a stream. */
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
  /** How much the stream counts against the host's call limit. */
  weight = 0;
  /** The host sets it as soon as the request arrives. */
  handler: StreamHandler = IGNORED;
  readonly #owner: StreamOwner;
  /** The send window. It can be negative after the client shrinks its windows. */
  #window: number;
  #unsent: Bytes = EMPTY;
  /** Follows `#unsent`. Concatenating them would copy a string that other streams may share. */
  #unsentTail: Bytes = EMPTY;
  /** Zero-copy data, sent after both strings. */
  #unsentMemory: Uint8Array | null = null;
  /** The trailers, until the data before them is sent; null if the response is not complete. */
  #ending: Bytes | null = null;
  #onDrain: (() => void) | null = null;
  #isQueued = false;
  /** The remaining receive window, and the consumed bytes that the next WINDOW_UPDATE returns. */
  #receiveWindow = STREAM_WINDOW;
  #consumed = 0;
  /** Announced size of the rest of the body; NaN if it was not announced. */
  #bodyLeft: number;
  /** Parts of the body that arrived while the stream was paused. */
  #held: Buffer[] | null = null;
  #isPaused = true;
  #hasAll = false;
  #hasResponded = false;
  /** Whether `receivedAll` was called. */
  #hasEnded = false;
  #isOver = false;

  /** Streams start paused. @param window the initial send window */
  constructor(id: number, head: RequestHead, owner: StreamOwner, window: number) {
    this.id = id;
    this.head = head;
    this.#owner = owner;
    this.#window = window;
    this.#bodyLeft = head.contentLength ?? Number.NaN;
  }

  /** Whether the stream is closed in both directions. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** Whether the client has sent its whole request. */
  get hasAll(): boolean {
    return this.#hasAll;
  }

  /** Whether the whole body was received and consumed. A queued request can be complete and still have a buffered body. */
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

  /** Whether the stream has unsent data while its connection exceeds the budget. */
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
   * Writes bytes without copying them. They must not be modified afterwards.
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

  /** Dequeues up to `bytes` of unsent data. */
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

  /** Called by the connection when it can send data. @returns whether the window allows more buffered data to be sent */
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

  /** Adjusts the send window. @returns false if it exceeds the protocol's maximum */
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
    this.#receiveWindow -= counted;
    this.#bodyLeft -= chunk.length;
    if (this.#receiveWindow < 0) return CODE.flowControl;
    if (this.#bodyLeft < 0 || (isLast && this.#bodyLeft > 0)) return CODE.protocol;
    this.#consumed += counted - chunk.length;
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
    this.#consumed += chunk.length;
    if (this.#consumed >= STREAM_WINDOW / 2 && !this.#hasAll) {
      this.#owner.put(frame(FRAME.windowUpdate, 0, this.id, uint32(this.#consumed)));
      this.#receiveWindow += this.#consumed;
      this.#consumed = 0;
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
