/**
 * The server's side of an HTTP/2 connection (RFC 9113): handles frames, keeps the rules of the protocol, and collects what is sent in one turn
 * of the event loop into one write.
 *
 * What a client can make the server do or keep is bounded: streams, headers, bodies that nobody takes, replies that it does not read, and
 * frames that cost work but carry nothing. Each limit was the way of a known attack. A client that breaks the rules for a stream loses the
 * stream, and one that breaks those for the connection loses that.
 */
import { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import type { Bytes } from "../../core/bytes/bytes.ts";
import { Allowance } from "./token-bucket.ts";
import { FRAMES_AT_ONCE, FrameReader, type FrameTaker } from "./frame-reader.ts";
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

/** Handles what happens on a connection. */
export interface ConnectionHost {
  /** A request has begun. Its stream needs a handler when this returns. */
  request(stream: Http2Stream): void;
  /** Its stream is over. */
  over?(stream: Http2Stream): void;
  /** The client has sent a ping, which is answered. */
  pinged(): void;
  /** A part of what was waiting has been sent, or is not wanted any more. */
  sent(): void;
  /** Called once. All streams are over. */
  closed(): void;
}

export interface ConnectionLimits {
  /** Maximum number of concurrent streams. */
  readonly streamsMax: number;
  /** Counts replies that the client has not read. */
  readonly unsentBytes: MemoryBudget;
  /** Counts data of requests that nobody has taken. */
  readonly heldBytes: MemoryBudget;
  /** Time for the client's first settings. */
  readonly greetingMs: number;
  /** Shared by all connections. */
  readonly scheduler: Scheduler;
}

/** Maximum size of a request's headers, with 32 bytes for each field. */
const HEADER_LIST_BYTES_MAX = 64 * 1024;
/** The same for what is sent, and for the number of frames that it may take. */
const HEADER_BLOCK_BYTES_MAX = 64 * 1024;
const HEADER_FRAMES_MAX = 32;
/** What the client may send on all streams before it is read. It is read at once, so this only has to cover the way to the client and back. */
const CONNECTION_WINDOW = 4 * 1024 * 1024;
/** While nobody takes more than this, the client may not send further data on any stream. */
const HELD_BYTES_MAX = 16 * 1024 * 1024;
const FIRST_WINDOW = 65_535;
const FIRST_TABLE_BYTES = 4096;
/** Larger frames would not be faster, and other streams would have to wait for them. */
const SENT_FRAME_BYTES_MAX = 64 * 1024;
/** More is handed to the socket at once, to learn whether the client reads it. */
const OUT_BYTES_MAX = 64 * 1024;
/** The same for data that is not copied, of which a write can take more at little cost. */
const PART_BYTES_MAX = 256 * 1024;
/** Number of frames that waiting streams send without a break. */
export const SENT_AT_ONCE = 128;
/** Answers to pings and settings, which no window limits, for a client that does not read. */
const UNREAD_BYTES_MAX = 4 * 1024 * 1024;
/** Resets and other frames that make work and carry nothing: at once, and a second. Clients that cancel many calls stay far below. */
const IDLE_FRAMES_AT_ONCE = 10_000;
const IDLE_FRAMES_PER_SECOND = 2_000;
/** Number of streams that were reset and whose later frames are ignored. */
const RESET_STREAMS_MAX = 1_000;
/** Time for a client to notice a reply while it is still sending. */
const NOTICE_MS = 100;
/** Time for the client to read why its connection ends. */
const FAREWELL_MS = 1_000;
const PING_BYTES = 8;

/** Headers that arrive in several frames. */
interface Block {
  readonly stream: number;
  readonly endsStream: boolean;
  readonly dependsOnItself: boolean;
  readonly parts: Buffer[];
  bytes: number;
}

export class Http2Connection implements StreamOwner, FrameTaker {
  readonly socket: Socket;
  /** Number of bytes of replies that are waiting until the client reads. */
  unsent = 0;
  /** Number of frames with headers or data, sent and received. */
  moved = 0;
  window = FIRST_WINDOW;
  frameBytesMax = FRAME_BYTES_MAX;
  readonly #host: ConnectionHost;
  readonly #limits: ConnectionLimits;
  readonly #streams = new StreamTable();
  readonly #headers = new HeaderDecoder(HEADER_LIST_BYTES_MAX);
  readonly #idleFrames = new Allowance(IDLE_FRAMES_AT_ONCE, IDLE_FRAMES_PER_SECOND);
  readonly #greeting: NodeJS.Timeout;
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
  /** What the client may still send on all streams, and what it has to be allowed again. */
  #room = FIRST_WINDOW;
  #taken = 0;
  #heldBytes = 0;
  /** Frames to write at the end of this turn. */
  #out = "";
  /** What precedes them if there is data that is not copied, and the size of that data. */
  #parts: (string | Uint8Array)[] = [];
  #partBytes = 0;
  #willFlush = false;
  /** The socket has more than the client has read. */
  #isBlocked = false;
  /** Streams with data to send, in the order of their turns. */
  #waiting: Http2Stream[] = [];
  #sendsLeft = SENT_AT_ONCE;
  #pings: (() => void)[] = [];
  #isClosing = false;
  /** New requests are ignored, and the client knows it. */
  #isLast = false;
  #isOver = false;

  constructor(socket: Socket, host: ConnectionHost, limits: ConnectionLimits) {
    this.socket = socket;
    this.#host = host;
    this.#limits = limits;
    const frames = (this.#frames = new FrameReader(this, limits.scheduler));
    this.#greeting = setTimeout(() => socket.destroy(), limits.greetingMs).unref();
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
    // A client that has closed its side can neither open windows nor acknowledge, so its connection is over, as in Go's servers.
    // What it has sent is read first.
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
  get keptBytes(): number {
    return this.#frames.keptBytes + (this.#block?.bytes ?? 0);
  }

  /** Whether nothing is sent or read any more. Streams may learn that later. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** Lets the current requests end, and then closes the connection. Requests that are on their way are still handled (section 6.8). */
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
    if (this.#isLast && this.#streams.size === 0 && !this.#isOver) this.#leave();
  }

  /** Ends the connection because of an error of the client. */
  fail(code: Code, text = ""): void {
    if (this.#isOver) return;
    this.put(frame(FRAME.goAway, 0, 0, uint32(this.#lastId) + uint32(code) + text));
    this.#leave();
  }

  /** Closes the connection, but leaves the client the time to read what was sent. What it still sends is ignored. */
  #leave(): void {
    this.#flush();
    this.#isOver = true;
    this.#abandonAll();
    this.socket.end();
    const cut = setTimeout(() => this.socket.destroy(), FAREWELL_MS).unref();
    this.socket.once("close", () => clearTimeout(cut));
  }

  #closed(): void {
    clearTimeout(this.#greeting);
    this.#isOver = true;
    this.#abandonAll(() => this.#host.closed());
  }

  /** In turns, since the handlers of 100,000 streams take seconds to end. Those that still wait come first, or they might get a lock. */
  #abandonAll(done?: () => void): void {
    const all = this.#streams.all();
    const ordered = all.filter((stream) => !stream.hasResponded).concat(all.filter((stream) => stream.hasResponded));
    this.#limits.scheduler.forEach("request", `${this.socket.remoteAddress} ends`, ordered, (stream) => stream.abandon(), done);
  }

  /** Asks whether the client is still there. @param answered called with the answer, if one comes */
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
    if (isLate) setTimeout(() => this.put(reset), NOTICE_MS).unref();
    else this.put(reset);
    this.#resetStreams.add(stream);
    if (this.#resetStreams.size <= RESET_STREAMS_MAX) return;
    for (const oldest of this.#resetStreams) return void this.#resetStreams.delete(oldest);
  }

  queue(stream: Http2Stream): void {
    this.#waiting.push(stream);
    this.#sendWaiting();
  }

  /** Streams with waiting data send one frame each, in turns. */
  #sendWaiting(): void {
    while (this.#waiting.length > 0 && this.#canSendData) {
      const round = this.#waiting.splice(0, SENT_AT_ONCE);
      for (const [at, stream] of round.entries()) {
        if (!this.#canSendData) return void this.#waiting.unshift(...round.slice(at));
        if (--this.#sendsLeft === 0) this.#sendLater();
        if (stream.sendFrame()) this.#waiting.push(stream);
      }
    }
  }

  /** One frame of the client can make room for all streams, whose handlers then go on. */
  #sendLater(): void {
    this.#limits.scheduler.enqueue("request", `${this.socket.remoteAddress} sends`, () => {
      this.#sendsLeft = SENT_AT_ONCE;
      this.#sendWaiting();
    });
  }

  get #canSendData(): boolean {
    return !this.#isBlocked && this.#sendsLeft > 0 && this.window > 0 && !this.#isOver;
  }

  /** Called at the end of each turn in which something was sent. */
  flushTurn(): void {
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

  /** Writes all in one call of the system. @returns false if `drain` has to be waited for */
  #writeParts(last: string): boolean {
    const { socket } = this;
    const parts = this.#parts;
    [this.#parts, this.#partBytes] = [[], 0];
    socket.cork();
    for (const part of parts) socket.write(part, "latin1");
    const hasRoom = socket.write(last, "latin1");
    socket.uncork();
    return hasRoom;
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
    // They would stay until the client reads again. Not one at a time, since each takes a look at all.
    if (this.#waiting.length > 2 * this.#streams.size) this.#waiting = this.#waiting.filter(({ isOver }) => !isOver);
    this.#host.over?.(stream);
    this.#endIfIdle();
  }

  // ---- receiving

  /** Whether the next of the frames that have arrived, but were left for a later turn, cancels a stream. */
  get isCancelling(): boolean {
    return this.#frames.nextType === FRAME.resetStream;
  }

  /** Reads so many frames fewer before the next break, because the request that has just begun makes as much work. */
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
        if (this.#streams.size > FRAMES_AT_ONCE) this.#frames.takeBreak(); // they can concern every stream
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

  /** Ends a stream because of an error of the client. It may repeat that as often as it may reset streams. */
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
    this.#room -= counted;
    if (this.#room < 0) return CODE.flowControl;
    this.#taken += counted;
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

  /** Lets the client send as much again as has arrived, unless too much of it is waiting for its handlers. */
  #allowMore(): void {
    if (this.#taken >= CONNECTION_WINDOW / 2 && this.#heldBytes <= HELD_BYTES_MAX) {
      this.#allow(this.#taken);
      this.#taken = 0;
    }
  }

  #allow(bytes: number): void {
    this.#room += bytes;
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
    this.#resetStreams.delete(id); // what follows was not sent before the client knew of the end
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
      if (stream === null) return CODE.none; // sent before the client knew that the stream was over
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
    // Only once, since a frame can change the window thousands of times.
    const more = this.#streamWindow - windowBefore;
    if (more !== 0 && !this.#streams.all().every((stream) => stream.widen(more))) return CODE.flowControl;
    if (!this.#hasSettings) {
      this.#hasSettings = true;
      clearTimeout(this.#greeting);
    }
    this.put(frame(FRAME.settings, FLAG.ack, 0, ""));
    return this.#mayIdle();
  }

  #setting(name: number, value: number): Code {
    switch (name) {
      case SETTING.headerTableSize:
        // Headers are sent without a table. A client that wants a smaller one has to be told so (RFC 7541 section 4.2).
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

const flushed = (connection: Http2Connection): void => connection.flushTurn();
