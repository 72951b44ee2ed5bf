/**
 * One call on one HTTP/2 stream: messages in both directions, and a status at the end. The status goes into the headers if nothing was sent
 * before, and into the trailers otherwise. A call ends once; later writes are dropped.
 */
import { setImmediate as nextIteration } from "node:timers/promises";
import type { Buffer } from "node:buffer";
import { type Bytes, EMPTY } from "../../core/bytes/bytes.ts";
import type { OnInternalError } from "../../core/api/http/error-table.ts";
import { asQuorateError } from "../../core/api/http/error-table.ts";
import { REQUEST_ID, type ReplySink, traceIdOf } from "../../core/api/http/exchange.ts";
import type { Credentials, RequestSource } from "../../core/access/credentials.ts";
import type { MemoryBudget } from "../../core/flow/memory-budget.ts";
import { grpcMessage, grpcPrefix, wholeLengthAt } from "../../core/api/v3/codec/grpc-message.ts";
import type { MemoryReply } from "../../core/api/v3/services/memory-reply.ts";
import { SinkWriter } from "../../core/api/http/sink-writer.ts";
import { errTooManyRequests, isQuorateError } from "../../core/errors.ts";
import { headerBlock } from "../http2/header-encoder.ts";
import type { RequestHead } from "../http2/header-field.ts";
import type { Http2Connection } from "../http2/http2-connection.ts";
import type { Http2Stream, StreamHandler } from "../http2/http2-stream.ts";
import { type LargeRequests, SMALL_REQUEST_BYTES } from "../node-http/large-requests.ts";
import type { Semaphore } from "../../core/flow/semaphore.ts";
import { type Compressor, claimedSize, decompress, decompressUpTo } from "./compression.ts";
import { type GrpcStatus, NOT_SENT, OK, encodeMessage, statusOf } from "./grpc-status.ts";
import { learnerCode } from "./learner-status.ts";
import { type Message, MessageReader, type Messages } from "./message-reader.ts";
import { type Scheduler, WORK_CLASSES } from "../../core/flow/scheduler.ts";
import type { Requester } from "../../core/access/requester.ts";

/** Bytes of messages since the start, including their prefixes. */
export interface Traffic {
  received: number;
  sent: number;
}

/** Numbers of messages of a method. */
export interface MessageCounts {
  received: number;
  sent: number;
}

/** What a call needs from its connection and server. */
export interface CallHost {
  /** See `Credentials`. */
  readonly certificateName: string | undefined;
  /** Address and port of the client. */
  readonly from: string | undefined;
  readonly messageBytesMax: number;
  readonly heldBytes: MemoryBudget;
  /** Replies that the client has not read yet. */
  readonly unsentBytes: MemoryBudget;
  readonly onInternalError: OnInternalError;
  readonly longReplies: Semaphore;
  readonly largeRequests: LargeRequests;
  readonly compressor: Compressor;
  readonly http2: Pick<Http2Connection, "countHeld" | "countUnsent" | "socket" | "unsent">;
  readonly scheduler: Scheduler;
  readonly traffic: Traffic;
  /** See `Requester`. */
  whenReading(call: GrpcCall): Promise<void> | undefined;
  /** Called once for each call, when its status is known. */
  ended(call: GrpcCall): void;
}

/** Processes the messages of a request. */
export interface CallHandler {
  /** @returns a promise to wait for before the next message is read */
  message(text: Bytes): void | Promise<void>;
  /** The client has finished sending. */
  end(): void;
}

/** Header blocks are encoded once, because nearly all responses use the same ones. */
const HEADERS = headerBlock("200", ["content-type", "application/grpc"]);
const GZIP_HEADERS = headerBlock("200", ["content-type", "application/grpc", "grpc-encoding", "gzip"]);
const OK_TRAILERS = headerBlock(null, ["grpc-status", "0"]);
const CANCELED = 1;
/** A response up to this size needs no more memory than an error. It may confirm a write, which the client would otherwise retry. */
const SHORT_REPLY_BYTES = 1024;
/** Each connection may buffer this many bytes of short responses, even if the shared budget is exhausted. */
const SHORT_REPLIES_BYTES_MAX = 16 * 1024;

export class GrpcCall implements Requester, Credentials, ReplySink, StreamHandler {
  /** Deadline by the monotonic clock, in milliseconds; Infinity if there is none. */
  deadlineMs = Number.POSITIVE_INFINITY;
  /** Whether the call fails when there is no leader. */
  needsLeader = false;
  /** Index in the connection's list of calls. Only `CallList` changes it. */
  index = -1;
  readonly #stream: Http2Stream;
  readonly #host: CallHost;
  readonly #onEnded: (code: number) => void;
  #reader: MessageReader | null = null;
  #handler: CallHandler | null = null;
  readonly #messages: MessageCounts | null;
  /** Remaining bytes of the message that is being sent, according to its prefix. */
  #unsent = 0;
  #hasSentHeaders = false;
  /** The call has ended, with a status or because the client disconnected. */
  #over = false;
  #closed: (() => void) | null = null;
  /** Releases the permits of a large request. */
  #releasePermits: (() => void) | null = null;

  /**
   * @param onEnded called once with the status code, or with CANCELED if the client disconnected
   * @param messages counters of a streaming method; null for unary calls
   */
  constructor(stream: Http2Stream, host: CallHost, onEnded: (code: number) => void, messages: MessageCounts | null = null) {
    this.#messages = messages;
    this.#stream = stream;
    this.#host = host;
    this.#onEnded = onEnded;
    stream.handler = this;
  }

  get head(): RequestHead {
    return this.#stream.head;
  }

  get isOver(): boolean {
    return this.#over;
  }

  isGone(): boolean {
    return this.#over;
  }

  whenReading(): Promise<void> | undefined {
    return this.#host.whenReading(this);
  }

  /** etcd's clients send their token as `token`, others as `authorization`. */
  header(name: string): string | undefined {
    if (name === "host") return this.head.get(name) ?? this.head.authority;
    return (name === "authorization" ? this.head.get("token") : undefined) ?? this.head.get(name);
  }

  get isSecure(): boolean {
    return this.head.scheme === "https";
  }

  get certificateName(): string | undefined {
    return this.#host.certificateName;
  }

  get source(): RequestSource {
    const traceId = traceIdOf(this.header("traceparent"));
    return { from: this.#host.from, request: this.head.path, requestId: this.header(REQUEST_ID), traceId };
  }

  /** The budget for the request message while it is being handled. */
  get requestBudget(): MemoryBudget {
    return this.#host.heldBytes;
  }

  get longReplies(): Semaphore {
    return this.#host.longReplies;
  }

  // ---- requests

  /** Starts reading the request. */
  read(handler: CallHandler): void {
    this.#handler = handler;
    this.#stream.resume();
  }

  received(chunk: Buffer): void {
    if (this.#over) return;
    this.#host.traffic.received += chunk.length;
    try {
      this.#reader ??= new MessageReader(this.#host.messageBytesMax, this.header("grpc-encoding") ?? "", this.#host.heldBytes);
      const messages = this.#reader.read(chunk);
      if (this.#messages !== null) this.#messages.received += messages.length;
      if (messages.length === 1 && (this.#messages === null || this.#host.scheduler.tryRun("message"))) {
        const [message] = messages;
        const wait = this.#handle(message!);
        if (wait !== undefined) this.#pause(wait);
      } else if (messages.length > 0) this.#pause(this.#deliver(messages));
    } catch (error) {
      this.fail(error);
    }
  }

  async #deliver(messages: Messages): Promise<void> {
    const { scheduler } = this.#host;
    let count = 0;
    for (const message of messages) {
      // One stream takes at most half of the budget, so that its burst does not starve lease renewals on other streams.
      if (++count % (WORK_CLASSES.message.tasksMax / 2) === 0) await nextIteration();
      if (!scheduler.tryRun("message")) await scheduler.yield("message", this.#host);
      if (this.#over) return;
      const wait = this.#handle(message);
      if (wait !== undefined) await wait;
    }
  }

  #handle(message: Message): void | Promise<void> {
    if (message.length > SMALL_REQUEST_BYTES) return this.#handleLarge(message);
    const small = typeof message === "string" ? message : decompressUpTo(message, SMALL_REQUEST_BYTES);
    return small === null ? this.#handleLarge(message) : this.#handler!.message(small);
  }

  /** A queued message stays compressed, because it may expand a thousandfold. */
  async #handleLarge(message: Message): Promise<void> {
    const { heldBytes, http2, largeRequests, messageBytesMax } = this.#host;
    if (!heldBytes.fits(message.length)) throw errTooManyRequests();
    http2.countHeld(message.length); // applies backpressure to the client
    const bytes = typeof message === "string" ? message.length : Math.min(claimedSize(message), messageBytesMax);
    return new Promise((resolve, reject) =>
      largeRequests.run(http2.socket, Math.max(bytes, SMALL_REQUEST_BYTES), (end) => {
        this.#releasePermits?.();
        this.#releasePermits = end;
        http2.countHeld(-message.length);
        if (this.#over) return resolve(end());
        try {
          resolve(this.#handler!.message(typeof message === "string" ? message : decompress(message, messageBytesMax)));
        } catch (error) {
          reject(error as Error);
        }
        if (this.#messages !== null) end(); // a stream may never end
      }),
    );
  }

  #pause(wait: Promise<void>): void {
    this.#stream.pause();
    wait.then(
      () => this.#stream.resume(),
      (error: unknown) => this.fail(error),
    );
  }

  receivedAll(): void {
    if (this.#over) return;
    if (this.#reader !== null && !this.#reader.isBetweenMessages) this.finish(statusOf("internal", "unexpected EOF"));
    else this.#handler!.end();
  }

  streamOver(): void {
    this.#ends(CANCELED);
  }

  // ---- replies

  write(chunk: Bytes): boolean {
    if (this.#over) return false;
    this.#begin();
    this.#host.traffic.sent += chunk.length;
    if (this.#messages !== null) this.#count(chunk, this.#messages);
    return this.#stream.write(chunk);
  }

  /** Sends a message without copying it. @returns false if the client is slow: nothing may be written before `onDrain` */
  writeMemory(reply: MemoryReply): boolean {
    const { memory } = reply;
    const head = reply.protobufHead();
    if (this.#over) return false;
    this.write((grpcPrefix(head.length + memory.length) + head) as Bytes);
    this.#unsent = 0;
    this.#host.traffic.sent += memory.length;
    return this.#stream.writeMemory(memory);
  }

  /** A chunk has one message, several, or a part of one that is longer than its prefix. */
  #count(chunk: Bytes, messages: MessageCounts): void {
    let at = this.#unsent;
    for (; at < chunk.length; at += wholeLengthAt(chunk, at)) messages.sent++;
    this.#unsent = at - chunk.length;
  }

  onDrain(resume: () => void): void {
    this.#stream.onDrain(resume);
  }

  onClose(closed: () => void): void {
    if (this.#over) queueMicrotask(closed);
    else this.#closed = closed;
  }

  end(): void {
    this.finish(null);
  }

  /** Adds the prefix to a message, and compresses it if the client uses compression. */
  framed(message: Bytes): Bytes | Promise<Bytes> {
    if (!this.compresses) return grpcMessage(message);
    const { compressor, http2 } = this.#host;
    const compressed = compressor.compress(message, this);
    if (typeof compressed === "string") return compressed;
    http2.countUnsent(message.length); // so that further reads of this client wait
    return compressed.finally(() => http2.countUnsent(-message.length));
  }

  /** Whether replies are compressed. They are if the client compresses its own messages, as in gRPC for Go. */
  get compresses(): boolean {
    return this.head.get("grpc-encoding") === "gzip";
  }

  /** Sends the only reply of a call, and ends the call. @param message without its prefix */
  reply(message: Bytes): void {
    if (this.#over) return;
    const framed = this.framed(message);
    if (typeof framed === "string") this.#replyWith(framed);
    else framed.then((compressed) => this.#replyWith(compressed)).catch((error: unknown) => this.fail(error));
  }

  #replyWith(message: Bytes): void {
    const { http2, unsentBytes } = this.#host;
    const isShort = message.length <= SHORT_REPLY_BYTES && http2.unsent < SHORT_REPLIES_BYTES_MAX;
    if (!isShort && !unsentBytes.fits(message.length)) return this.fail(errTooManyRequests());
    this.write(message);
    this.finish(null);
  }

  /**
   * Sends a unary response in chunks, as fast as the client reads, and ends the call. It is not compressed, because its length has to be
   * sent first.
   * @param length of the whole message
   */
  async replyInChunks(length: number, chunks: AsyncIterable<Bytes>): Promise<void> {
    const writer = new SinkWriter(this);
    let prefix = grpcPrefix(length);
    for await (const chunk of chunks) {
      await writer.write((prefix + chunk) as Bytes);
      prefix = EMPTY;
      if (writer.isClosed) return;
    }
    writer.end();
  }

  /** Ends the call with a status. @param status null for success */
  finish(status: GrpcStatus | null): void {
    if (this.#over) return;
    this.#ends(status?.code ?? OK);
    if (status === null && this.#hasSentHeaders) return this.#stream.end(OK_TRAILERS);
    const { code, message } = status ?? { code: OK, message: "" };
    const fields = ["grpc-status", String(code), "grpc-message", encodeMessage(message)];
    if (this.#hasSentHeaders) this.#stream.end(headerBlock(null, fields));
    else this.#stream.respond((HEADERS + headerBlock(null, fields)) as Bytes, true);
  }

  /** Ends the call with an error. Unexpected errors are reported, and the client only learns that there was an internal error. */
  fail(error: unknown): void {
    if (this.#over && isQuorateError(error)) return;
    const { code, reason, message, details } = asQuorateError(error, this.#host.onInternalError, this);
    const isUnary = this.#messages === null;
    if (isUnary && details["isUnsent"] === true) return this.finish(NOT_SENT);
    this.finish(statusOf(reason === "notForLearner" && isUnary ? learnerCode((name) => this.head.get(name)) : code, message));
  }

  #begin(): void {
    if (this.#hasSentHeaders) return;
    this.#hasSentHeaders = true;
    this.#stream.respond(this.compresses ? GZIP_HEADERS : HEADERS, false);
  }

  #ends(code: number): void {
    if (this.#over) return;
    this.#over = true;
    this.#reader?.release();
    this.#releasePermits?.();
    this.#host.ended(this);
    this.#onEnded(code);
    this.#closed?.();
  }
}
