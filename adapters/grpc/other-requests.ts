/** Limits the requests other than gRPC that arrive over HTTP/2, and passes them on. */
import type { Socket } from "node:net";
import { CODE } from "../http2/frames.ts";
import type { RequestHead } from "../http2/header-field.ts";
import type { Http2Stream, StreamHandler } from "../http2/http2-stream.ts";
import { type CallCount, OTHER_WEIGHT, weightOf } from "./call-count.ts";

/** Who answers these requests. */
export interface OtherOptions {
  /** Handles requests other than gRPC. It has to set the handler of the stream before it returns. */
  readonly onOther: (stream: Http2Stream, socket: Socket) => void;
  /** Whether the body of such a request is endless. Any other body must be complete within `bodyMs`. */
  readonly isEndless: (head: RequestHead) => boolean;
  readonly bodyMs: number;
}

/** Limits for incomplete requests other than gRPC, for each connection and for all together. Each may hold a body of some megabytes. */
const BODIES_MAX = 128;
const ALL_BODIES_MAX = 512;

/** Those of all connections. */
export class OtherRequests {
  readonly #options: OtherOptions;
  readonly #calls: CallCount;
  /** Number of incomplete bodies, in all and on each connection. */
  #bodies = 0;
  readonly #bodiesOn = new WeakMap<Socket, number>();

  /** @param calls those of gRPC, among which these requests count */
  constructor(options: OtherOptions, calls: CallCount) {
    this.#options = options;
    this.#calls = calls;
  }

  /** Requests beyond the limits are refused in a way that lets the client repeat them (RFC 9113 section 8.7). */
  take(stream: Http2Stream, socket: Socket): void {
    const isHeld = !stream.hasAll && !this.#options.isEndless(stream.head);
    const isFull = isHeld && ((this.#bodiesOn.get(socket) ?? 0) >= BODIES_MAX || this.#bodies >= ALL_BODIES_MAX);
    if (isFull) return stream.reset(CODE.refusedStream);
    const weight = OTHER_WEIGHT * weightOf(stream.head);
    try {
      if (this.#calls.begin(weight)) this.#options.onOther(stream, socket);
      else stream.reset(CODE.refusedStream);
    } finally {
      if (stream.isOver) this.#calls.end(weight);
      else stream.handler = new Watched(stream.handler, { over: () => this.#calls.end(weight) });
    }
    if (isHeld && !stream.isOver) stream.handler = this.#holdBody(stream, socket);
  }

  /** Counts a body until it is complete, and resets its stream if that takes too long. */
  #holdBody(stream: Http2Stream, socket: Socket): StreamHandler {
    this.#countBody(socket, 1);
    const overdue = setTimeout(() => stream.reset(CODE.cancel), this.#options.bodyMs).unref();
    let isHeld = true;
    const release = (): void => {
      if (!isHeld) return;
      isHeld = false;
      clearTimeout(overdue);
      this.#countBody(socket, -1);
    };
    return new Watched(stream.handler, { all: release, over: release });
  }

  #countBody(socket: Socket, change: 1 | -1): void {
    this.#bodies += change;
    this.#bodiesOn.set(socket, (this.#bodiesOn.get(socket) ?? 0) + change);
  }
}

/** Tells somebody else when a request is complete and when its stream is over. */
class Watched implements StreamHandler {
  readonly #handler: StreamHandler;
  readonly #tell: { readonly all?: () => void; readonly over: () => void };

  constructor(handler: StreamHandler, tell: { readonly all?: () => void; readonly over: () => void }) {
    this.#handler = handler;
    this.#tell = tell;
  }

  received(chunk: Buffer): void {
    this.#handler.received(chunk);
  }

  receivedAll(): void {
    this.#tell.all?.();
    this.#handler.receivedAll();
  }

  streamOver(): void {
    this.#tell.over();
    this.#handler.streamOver();
  }
}
