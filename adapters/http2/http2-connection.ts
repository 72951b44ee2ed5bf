/**
 * The server side of an HTTP/2 connection (RFC 9113). It handles frames, enforces the protocol, and coalesces the output of one tick into
 * one write.
 *
 * Streams, headers, unconsumed bodies, unread responses and frames without payload are all limited; each limit answers a known attack. A
 * stream error resets the stream, and a connection error closes the connection.
 */
import { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import type { Bytes } from "../../core/bytes/bytes.ts";
import { TokenBucket } from "./token-bucket.ts";
import { BATCH_FRAMES_MIN, FrameReader, type FrameHandler } from "./frame-reader.ts";
import {
  CODE,
  type Code,
  FLAG,
  FRAME,
  FRAME_BYTES_MAX,
  INT31_MAX,
  SETTING,
  frame,
  frameHead,
  headerFrames,
  settingsFrame,
  uint32,
} from "./frames.ts";
import { HeaderDecoder } from "./header-decoder.ts";
import { type Field, KIND, RequestHead } from "./header-field.ts";
import type { MemoryBudget } from "../../core/flow/memory-budget.ts";
import { Http2Stream, STREAM_WINDOW, type StreamOwner } from "./http2-stream.ts";
import { StreamTable } from "./stream-table.ts";
import type { Scheduler } from "../../core/flow/scheduler.ts";

/** Callbacks for the events of a connection. */
export interface ConnectionHost {
  /** A request has arrived. Its stream needs a handler when this returns. */
  request(stream: Http2Stream): void;
  /** A request's stream has closed. */
  over?(stream: Http2Stream): void;
  /** The client has sent a ping, which is answered. */
  pinged(): void;
  /** Buffered response data was sent or discarded. */
  sent(): void;
  /** Called once, after all streams have closed. */
  closed(): void;
}

export interface ConnectionLimits {
  /** Maximum number of concurrent streams. */
  readonly streamsMax: number;
  /** Counts replies that the client has not read. */
  readonly unsentBytes: MemoryBudget;
  /** Counts request data that no handler has consumed. */
  readonly heldBytes: MemoryBudget;
  /** Timeout for the client's connection preface, up to its first SETTINGS frame. */
  readonly prefaceTimeoutMs: number;
  /** Shared by all connections. */
  readonly scheduler: Scheduler;
}

/** Maximum size of a request's headers, with 32 bytes for each field. */
const HEADER_LIST_BYTES_MAX = 64 * 1024;
/** Limits for an encoded header block: its size and its number of frames. */
const HEADER_BLOCK_BYTES_MAX = 64 * 1024;
const HEADER_FRAMES_MAX = 32;
/** The connection's receive window. Data is read immediately, so it only has to cover one round trip. */
const CONNECTION_WINDOW = 4 * 1024 * 1024;
/** The receive window is not replenished while more than this is unconsumed. */
const HELD_BYTES_MAX = 16 * 1024 * 1024;
const FIRST_WINDOW = 65_535;
const FIRST_TABLE_BYTES = 4096;
/** Larger frames would not be faster, and other streams would have to wait for them. */
const SENT_FRAME_BYTES_MAX = 64 * 1024;
/** Output beyond this size is flushed immediately, to detect backpressure. */
const OUT_BYTES_MAX = 64 * 1024;
/** The flush threshold for zero-copy data, where larger writes are cheap. */
const PART_BYTES_MAX = 256 * 1024;
/** Number of frames that queued streams send before yielding. */
export const SEND_BATCH_FRAMES = 128;
/** Limits the socket's write buffer, because flow control does not cover acknowledgements of pings and settings. */
const UNREAD_BYTES_MAX = 4 * 1024 * 1024;
/** Burst and rate limit for resets and other frames without payload. Clients that cancel many calls stay far below. */
const IDLE_FRAMES_BURST = 10_000;
const IDLE_FRAMES_PER_SECOND = 2_000;
/** Number of streams that were reset and whose later frames are ignored. */
const RESET_STREAMS_MAX = 1_000;
/** Delay of a reset, so that a client that is still sending sees the response first. */
const RESET_DELAY_MS = 100;
/** Time for the client to read the GOAWAY frame. */
const LINGER_MS = 1_000;
const PING_BYTES = 8;

/** Headers that arrive in several frames. */
interface Block {
  readonly stream: number;
  readonly endsStream: boolean;
  readonly dependsOnItself: boolean;
  readonly parts: Buffer[];
  bytes: number;
}

export class Http2Connection implements StreamOwner, FrameHandler {
  readonly socket: Socket;
  /** Response bytes that are buffered until the client reads. */
  unsent = 0;
  /** Number of frames with headers or data, sent and received. */
  moved = 0;
  window = FIRST_WINDOW;
  frameBytesMax = FRAME_BYTES_MAX;
  readonly #host: ConnectionHost;
  readonly #limits: ConnectionLimits;
  readonly #streams = new StreamTable();
  readonly #headers = new HeaderDecoder(HEADER_LIST_BYTES_MAX);
  readonly #idleFrames = new TokenBucket(IDLE_FRAMES_BURST, IDLE_FRAMES_PER_SECOND);
  readonly #prefaceTimeout: NodeJS.Timeout;
  readonly #frames: FrameReader;
  #hasSettings = false;
  #block: Block | null = null;
  #lastId = 0;
  /** Streams that were reset while the client was still sending, oldest first. */
  readonly #resetStreams = new Set<number>();
  /** The window of new streams. */
  #streamWindow = FIRST_WINDOW;
  /** Precedes the next block of headers, to confirm that its table is empty. */
  #headerPrefix = "";
  #hasHeaderTable = true;
  /** The remaining receive window, and the consumed bytes that the next WINDOW_UPDATE returns. */
  #receiveWindow = FIRST_WINDOW;
  #consumed = 0;
  #heldBytes = 0;
  /** Frames to write at the end of this tick. */
  #out = "";
  /** Output with zero-copy data, which precedes `#out`, and the size of that data. */
  #parts: (string | Uint8Array)[] = [];
  #partBytes = 0;
  #willFlush = false;
  /** Whether the socket is waiting for `drain`. */
  #isBlocked = false;
  /** Streams with data to send, in round-robin order. */
  #waiting: Http2Stream[] = [];
  #sendsLeft = SEND_BATCH_FRAMES;
  #pings: (() => void)[] = [];
  #isClosing = false;
  /** The final GOAWAY was sent, so new requests are ignored. */
  #isLast = false;
  #isOver = false;

  constructor(socket: Socket, host: ConnectionHost, limits: ConnectionLimits) {
    this.socket = socket;
    this.#host = host;
    this.#limits = limits;
    const frames = (this.#frames = new FrameReader(this, limits.scheduler));
    this.#prefaceTimeout = setTimeout(() => socket.destroy(), limits.prefaceTimeoutMs).unref();
    this.put(
      settingsFrame([
        [SETTING.streamsMax, limits.streamsMax],
        [SETTING.initialWindow, STREAM_WINDOW],
        [SETTING.headerListMax, HEADER_LIST_BYTES_MAX],
      ]),
    );
    this.#allow(CONNECTION_WINDOW - FIRST_WINDOW);
    socket.on("data", (chunk: Buffer) => frames.arrived(chunk));
    socket.on("drain", () => {
      this.#isBlocked = false;
      this.#sendWaiting();
    });
    // A half-closed client can neither open windows nor acknowledge, so the connection is closed, as in Go's servers. Deferred frames are
    // read first.
    const end = (): void => void (frames.willRead ? setImmediate(end) : socket.destroy());
    socket.once("end", end);
    socket.on("error", () => {}); // `close` follows
    socket.once("close", () => this.#closed());
  }

  /** Number of open streams. */
  get streams(): number {
    return this.#streams.size;
  }

  /** Number of bytes of frames and headers that have arrived, but cannot be read yet. */
  get retainedBytes(): number {
    return this.#frames.retainedBytes + (this.#block?.bytes ?? 0);
  }

  /** Whether the connection has stopped sending and reading. Its streams may be notified later. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** Shuts down gracefully: open requests complete, including those still in flight (section 6.8). */
  close(): void {
    if (this.#isClosing || this.#isOver) return;
    this.#isClosing = true;
    this.put(frame(FRAME.goAway, 0, 0, uint32(INT31_MAX) + uint32(CODE.none)));
    this.ping(() => {
      this.put(frame(FRAME.goAway, 0, 0, uint32(this.#lastId) + uint32(CODE.none)));
      this.#isLast = true;
      this.#endIfIdle();
    });
  }

  #endIfIdle(): void {
    if (this.#isLast && this.#streams.size === 0 && !this.#isOver) this.#shutDown();
  }

  /** Ends the connection because of an error of the client. */
  fail(code: Code, text = ""): void {
    if (this.#isOver) return;
    this.put(frame(FRAME.goAway, 0, 0, uint32(this.#lastId) + uint32(code) + text));
    this.#shutDown();
  }

  /** Closes the connection, but gives the client time to read the output. Further input is ignored. */
  #shutDown(): void {
    this.#flush();
    this.#isOver = true;
    this.#abandonAll();
    this.socket.end();
    const timeout = setTimeout(() => this.socket.destroy(), LINGER_MS).unref();
    this.socket.once("close", () => clearTimeout(timeout));
  }

  #closed(): void {
    clearTimeout(this.#prefaceTimeout);
    this.#isOver = true;
    this.#abandonAll(() => this.#host.closed());
  }

  /** Closes streams in batches, since 100,000 take seconds. Streams without a response go first, or they might acquire a lock. */
  #abandonAll(done?: () => void): void {
    const all = this.#streams.all();
    const ordered = all.filter((stream) => !stream.hasResponded).concat(all.filter((stream) => stream.hasResponded));
    this.#limits.scheduler.forEach("request", `${this.socket.remoteAddress} ends`, ordered, (stream) => stream.abandon(), done);
  }

  /** Sends a ping. @param answered called if the client acknowledges it */
  ping(answered: () => void): void {
    this.#pings.push(answered);
    this.put(frame(FRAME.ping, 0, 0, "\0".repeat(PING_BYTES)));
  }

  // ---- sending

  get isClear(): boolean {
    return !this.#isBlocked && this.#waiting.length === 0;
  }

  put(frames: string): void {
    if (this.#isOver) return;
    this.#out += frames;
    if (this.#out.length >= OUT_BYTES_MAX) this.#flush();
    else if (!this.#willFlush) {
      this.#willFlush = true;
      process.nextTick(flushed, this);
    }
  }

  putHeaders(block: Bytes, stream: number, endsStream: boolean): void {
    this.moved++;
    if (this.#headerPrefix === "") return this.put(headerFrames(block, stream, endsStream, this.frameBytesMax));
    const whole = (this.#headerPrefix + block) as Bytes;
    this.#headerPrefix = "";
    this.put(headerFrames(whole, stream, endsStream, this.frameBytesMax));
  }

  putData(stream: number, data: Bytes | Uint8Array): void {
    this.moved++;
    this.window -= data.length;
    const head = frameHead(data.length, FRAME.data, 0, stream);
    if (typeof data === "string") return this.put(head + data);
    if (this.#isOver) return;
    this.#parts.push(this.#out + head, data);
    this.#out = "";
    this.#partBytes += data.length;
    if (this.#partBytes >= PART_BYTES_MAX) this.#flush();
    else this.put("");
  }

  putReset(stream: number, code: Code, isLate = false): void {
    const reset = frame(FRAME.resetStream, 0, stream, uint32(code));
    if (isLate) setTimeout(() => this.put(reset), RESET_DELAY_MS).unref();
    else this.put(reset);
    this.#resetStreams.add(stream);
    if (this.#resetStreams.size <= RESET_STREAMS_MAX) return;
    for (const oldest of this.#resetStreams) return void this.#resetStreams.delete(oldest);
  }

  queue(stream: Http2Stream): void {
    this.#waiting.push(stream);
    this.#sendWaiting();
  }

  /** Queued streams send one frame each, round-robin. */
  #sendWaiting(): void {
    while (this.#waiting.length > 0 && this.#canSendData) {
      const round = this.#waiting.splice(0, SEND_BATCH_FRAMES);
      for (const [at, stream] of round.entries()) {
        if (!this.#canSendData) return void this.#waiting.unshift(...round.slice(at));
        if (--this.#sendsLeft === 0) this.#sendLater();
        if (stream.sendFrame()) this.#waiting.push(stream);
      }
    }
  }

  /** Yields, because a single frame from the client can unblock all streams and their handlers. */
  #sendLater(): void {
    this.#limits.scheduler.enqueue("request", `${this.socket.remoteAddress} sends`, () => {
      this.#sendsLeft = SEND_BATCH_FRAMES;
      this.#sendWaiting();
    });
  }

  get #canSendData(): boolean {
    return !this.#isBlocked && this.#sendsLeft > 0 && this.window > 0 && !this.#isOver;
  }

  /** Called at the end of each tick that produced output. */
  flushTick(): void {
    this.#willFlush = false;
    this.#flush();
  }

  #flush(): void {
    const { socket } = this;
    if ((this.#out === "" && this.#partBytes === 0) || socket.destroyed) return;
    const out = this.#out;
    this.#out = "";
    if (this.#partBytes === 0 ? socket.write(out, "latin1") : this.#writeParts(out)) return;
    this.#isBlocked = true;
    if (socket.writableLength > UNREAD_BYTES_MAX) socket.destroy();
  }

  /** Writes all parts in one system call. @returns false if the caller must wait for `drain` */
  #writeParts(last: string): boolean {
    const { socket } = this;
    const parts = this.#parts;
    [this.#parts, this.#partBytes] = [[], 0];
    socket.cork();
    for (const part of parts) socket.write(part, "latin1");
    const isWritable = socket.write(last, "latin1");
    socket.uncork();
    return isWritable;
  }

  countUnsent(bytes: number): void {
    this.unsent += bytes;
    this.#limits.unsentBytes.charge(bytes);
    if (bytes < 0) this.#host.sent();
  }

  get hasTooMuchUnsent(): boolean {
    return this.unsent > this.#limits.unsentBytes.limit;
  }

  countHeld(bytes: number): void {
    this.#heldBytes += bytes;
    this.#limits.heldBytes.charge(bytes);
    if (bytes < 0) this.#allowMore();
  }

  removed(stream: Http2Stream): void {
    this.#streams.delete(stream);
    // Closed streams would stay queued until the client reads again. They are removed in bulk, since each removal scans the queue.
    if (this.#waiting.length > 2 * this.#streams.size) this.#waiting = this.#waiting.filter(({ isOver }) => !isOver);
    this.#host.over?.(stream);
    this.#endIfIdle();
  }

  // ---- receiving

  /** Whether the next deferred frame cancels a stream. */
  get isCancelling(): boolean {
    return this.#frames.nextType === FRAME.resetStream;
  }

  /** Shortens the current batch by this many frames, to account for an expensive request. */
  countAs(frames: number): void {
    this.#frames.countAs(frames);
  }

  takeFrame(type: number, flags: number, id: number, bytes: Buffer, from: number, to: number): Code {
    if (!this.#hasSettings && (type !== FRAME.settings || (flags & FLAG.ack) !== 0)) return CODE.protocol;
    if (this.#block !== null && (type !== FRAME.continuation || id !== this.#block.stream)) return CODE.protocol;
    switch (type) {
      case FRAME.data:
        return this.#data(flags, id, bytes, from, to);
      case FRAME.headers:
        return this.#headersFrame(flags, id, bytes, from, to);
      case FRAME.continuation:
        return this.#block === null ? CODE.protocol : this.#continue(this.#block, flags, bytes, from, to);
      case FRAME.priority:
        return this.#priority(id, bytes, from, to);
      case FRAME.resetStream:
        return this.#reset(id, to - from);
      case FRAME.settings:
        if (this.#streams.size > BATCH_FRAMES_MIN) this.#frames.endBatch(); // settings can affect every stream
        return this.#settings(flags, id, bytes, from, to);
      case FRAME.ping:
        return this.#ping(flags, id, bytes, from, to);
      case FRAME.goAway:
        if (id !== 0) return CODE.protocol;
        return to - from < 8 ? CODE.frameSize : CODE.none; // a client that is leaving ends its streams, and then the connection
      case FRAME.windowUpdate:
        return this.#windowUpdate(id, bytes, from, to);
      case FRAME.pushPromise:
        return CODE.protocol;
      default:
        return this.#mayIdle(); // unknown frames are ignored (section 4.1)
    }
  }

  /** Counts a frame that carries nothing. @returns the error if there are too many */
  #mayIdle(): Code {
    return this.#idleFrames.take(performance.now()) ? CODE.none : CODE.enhanceYourCalm;
  }

  /** Resets a stream after a client error. This counts against the same rate limit as the client's own resets. */
  #refuse(id: number, code: Code): Code {
    const stream = this.#streams.get(id);
    if (stream !== null) stream.reset(code);
    else this.putReset(id, code);
    return this.#mayIdle();
  }

  #data(flags: number, id: number, bytes: Buffer, from: number, to: number): Code {
    if (id === 0 || id > this.#lastId) return CODE.protocol;
    const counted = to - from;
    this.moved++;
    this.#receiveWindow -= counted;
    if (this.#receiveWindow < 0) return CODE.flowControl;
    this.#consumed += counted;
    const padding = (flags & FLAG.padded) === 0 ? 0 : 1 + (bytes[from] ?? 0);
    if (padding > counted) return CODE.protocol;
    const isLast = (flags & FLAG.endStream) !== 0;
    const stream = this.#streams.get(id);
    let result: Code;
    if (stream === null && this.#resetStreams.has(id)) result = CODE.none;
    else if (stream === null || stream.hasAll) result = this.#refuse(id, CODE.streamClosed);
    else {
      const begin = padding === 0 ? from : from + 1;
      const code = stream.receive(bytes.subarray(begin, begin + counted - padding), counted, isLast);
      result = code !== CODE.none ? this.#refuse(id, code) : counted === padding && !isLast ? this.#mayIdle() : CODE.none;
    }
    this.#allowMore();
    return result;
  }

  /** Replenishes the receive window, unless too much data is waiting for handlers. */
  #allowMore(): void {
    if (this.#consumed >= CONNECTION_WINDOW / 2 && this.#heldBytes <= HELD_BYTES_MAX) {
      this.#allow(this.#consumed);
      this.#consumed = 0;
    }
  }

  #allow(bytes: number): void {
    this.#receiveWindow += bytes;
    this.put(frame(FRAME.windowUpdate, 0, 0, uint32(bytes)));
  }

  #headersFrame(flags: number, id: number, bytes: Buffer, from: number, to: number): Code {
    if (id % 2 === 0) return CODE.protocol;
    let [begin, end] = [from, to];
    if ((flags & FLAG.padded) !== 0) end -= bytes[begin++] ?? 0;
    let dependsOnItself = false;
    if ((flags & FLAG.priority) !== 0) {
      dependsOnItself = end - begin >= 4 && (bytes.readUInt32BE(begin) & INT31_MAX) === id;
      begin += 5;
    }
    if (begin > end) return CODE.protocol;
    const block = { stream: id, endsStream: (flags & FLAG.endStream) !== 0, dependsOnItself, parts: [], bytes: 0 };
    if ((flags & FLAG.endHeaders) !== 0) return this.#decoded(block, bytes, begin, end);
    this.#block = block;
    return this.#keepPart(block, bytes, begin, end);
  }

  #continue(block: Block, flags: number, bytes: Buffer, from: number, to: number): Code {
    const code = this.#keepPart(block, bytes, from, to);
    if (code !== CODE.none || (flags & FLAG.endHeaders) === 0) return code;
    this.#block = null;
    return this.#decoded(block, Buffer.concat(block.parts), 0, block.bytes);
  }

  #keepPart(block: Block, bytes: Buffer, from: number, to: number): Code {
    block.parts.push(Buffer.from(bytes.subarray(from, to)));
    block.bytes += to - from;
    return block.bytes > HEADER_BLOCK_BYTES_MAX || block.parts.length > HEADER_FRAMES_MAX ? CODE.enhanceYourCalm : CODE.none;
  }

  #decoded({ stream: id, endsStream, dependsOnItself }: Block, bytes: Buffer, from: number, to: number): Code {
    let fields: readonly Field[] | undefined;
    try {
      fields = this.#headers.decode(bytes, from, to);
    } catch {
      return CODE.compression;
    }
    const stream = this.#streams.get(id);
    if (id <= this.#lastId) {
      if (stream === null) return this.#resetStreams.has(id) ? CODE.none : CODE.streamClosed;
      return this.#trailers(stream, fields, endsStream);
    }
    this.#lastId = id;
    this.moved++;
    if (this.#isLast) return CODE.none; // the client knows that it was not handled
    if (dependsOnItself) return this.#refuse(id, CODE.protocol);
    if (fields === undefined) return this.#refuse(id, CODE.enhanceYourCalm);
    const head = RequestHead.of(fields);
    if (head === undefined) return this.#refuse(id, CODE.protocol);
    if (this.#streams.size >= this.#limits.streamsMax) return this.#refuse(id, CODE.refusedStream);
    this.#open(new Http2Stream(id, head, this, this.#streamWindow), endsStream);
    return CODE.none;
  }

  #open(stream: Http2Stream, endsStream: boolean): void {
    this.#streams.add(stream);
    const code = endsStream ? stream.receiveEnd() : CODE.none;
    if (code !== CODE.none) stream.reset(code);
    else this.#host.request(stream);
  }

  /** The content of trailers has no meaning here. */
  #trailers(stream: Http2Stream, fields: readonly Field[] | undefined, endsStream: boolean): Code {
    if (stream.hasAll) return this.#refuse(stream.id, CODE.streamClosed);
    const isValid = endsStream && fields?.every(({ kind }) => kind === KIND.ordinary) === true;
    const code = isValid ? stream.receiveEnd() : CODE.protocol;
    return code === CODE.none ? code : this.#refuse(stream.id, code);
  }

  /** Priorities have no effect (section 5.3.2). */
  #priority(id: number, bytes: Buffer, from: number, to: number): Code {
    if (id === 0) return CODE.protocol;
    if (to - from !== 5) return this.#refuse(id, CODE.frameSize);
    return (bytes.readUInt32BE(from) & INT31_MAX) === id ? this.#refuse(id, CODE.protocol) : this.#mayIdle();
  }

  #reset(id: number, length: number): Code {
    if (length !== 4) return CODE.frameSize;
    if (id === 0 || id > this.#lastId) return CODE.protocol;
    this.#streams.get(id)?.abandon();
    this.#resetStreams.delete(id); // the client knows that the stream is closed, so later frames are errors
    return this.#mayIdle();
  }

  #ping(flags: number, id: number, bytes: Buffer, from: number, to: number): Code {
    if (id !== 0) return CODE.protocol;
    if (to - from !== PING_BYTES) return CODE.frameSize;
    if ((flags & FLAG.ack) !== 0) this.#pings.shift()?.();
    else {
      this.put(frame(FRAME.ping, FLAG.ack, 0, bytes.toString("latin1", from, to)));
      this.#host.pinged();
    }
    return CODE.none;
  }

  #windowUpdate(id: number, bytes: Buffer, from: number, to: number): Code {
    if (to - from !== 4) return CODE.frameSize;
    if (id > this.#lastId) return CODE.protocol;
    const more = bytes.readUInt32BE(from) & INT31_MAX;
    if (id !== 0) {
      const stream = this.#streams.get(id);
      if (stream === null) return CODE.none; // sent before the client knew that the stream was closed
      if (more === 0) return this.#refuse(id, CODE.protocol);
      return stream.widen(more) ? CODE.none : this.#refuse(id, CODE.flowControl);
    }
    if (more === 0) return CODE.protocol;
    this.window += more;
    if (this.window > INT31_MAX) return CODE.flowControl;
    this.#sendWaiting();
    return CODE.none;
  }

  #settings(flags: number, id: number, bytes: Buffer, from: number, to: number): Code {
    if (id !== 0) return CODE.protocol;
    if ((flags & FLAG.ack) !== 0) return to === from ? CODE.none : CODE.frameSize;
    if ((to - from) % 6 !== 0) return CODE.frameSize;
    const windowBefore = this.#streamWindow;
    for (let at = from; at < to; at += 6) {
      const code = this.#setting(bytes.readUInt16BE(at), bytes.readUInt32BE(at + 2));
      if (code !== CODE.none) return code;
    }
    // Before the data that a larger window releases: a client may apply its settings only when they are acknowledged.
    this.put(frame(FRAME.settings, FLAG.ack, 0, ""));
    // Only once, since a frame can change the window thousands of times.
    const more = this.#streamWindow - windowBefore;
    if (more !== 0 && !this.#streams.all().every((stream) => stream.widen(more))) return CODE.flowControl;
    if (!this.#hasSettings) {
      this.#hasSettings = true;
      clearTimeout(this.#prefaceTimeout);
    }
    return this.#mayIdle();
  }

  #setting(name: number, value: number): Code {
    switch (name) {
      case SETTING.headerTableSize:
        // Responses use no dynamic table, but a smaller size must still be acknowledged (RFC 7541 section 4.2).
        if (value < FIRST_TABLE_BYTES && this.#hasHeaderTable) {
          this.#hasHeaderTable = false;
          this.#headerPrefix = "\x20";
        }
        return CODE.none;
      case SETTING.enablePush:
        return value > 1 ? CODE.protocol : CODE.none;
      case SETTING.frameBytesMax:
        if (value < FRAME_BYTES_MAX || value >= 2 ** 24) return CODE.protocol;
        this.frameBytesMax = Math.min(value, SENT_FRAME_BYTES_MAX);
        return CODE.none;
      case SETTING.initialWindow:
        if (value > INT31_MAX) return CODE.flowControl;
        this.#streamWindow = value;
        return CODE.none;
      default:
        return CODE.none;
    }
  }
}

const flushed = (connection: Http2Connection): void => connection.flushTick();
