/** Limits the requests other than gRPC that arrive over HTTP/2, and passes them on. */
import type { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import { Reservation } from "../../core/flow/memory-budget.ts";
import type { ApiRequest } from "../../core/api/http/exchange.ts";
import { CODE } from "../http2/frames.ts";
import type { RequestHead } from "../http2/header-field.ts";
import type { Http2Stream, StreamHandler } from "../http2/http2-stream.ts";
import type { Connection } from "./grpc-connection.ts";

/** The backpressure and the memory budget of a request's connection. */
export type RequestLimits = Pick<ApiRequest, "whenReading" | "requestBudget">;

/** How non-gRPC requests are handled. */
export interface OtherOptions {
  /** Handles requests other than gRPC. It has to set the handler of the stream before it returns. */
  readonly onOther: (stream: Http2Stream, socket: Socket, limits: RequestLimits) => void;
  /** Whether the body of such a request is endless. Any other body must be complete within `bodyMs`. */
  readonly isEndless: (head: RequestHead) => boolean;
  readonly bodyMs: number;
}

/** The cost of one request in gRPC frames. It is estimated, since nearly all the work follows an `await` and is not timed. */
const REQUEST_FRAMES = 16;
/** This many bytes of headers or body cost as much as one more frame. */
const FRAME_WORTH_BYTES = 256;

/** Shared by all connections. Bodies are limited by bytes, not by number: a client may send many requests' headers before any body. */
export class OtherRequests {
  readonly #options: OtherOptions;

  constructor(options: OtherOptions) {
    this.#options = options;
  }

  /** Requests whose bodies do not fit are refused in a way that lets the client repeat them (RFC 9113 section 8.7). */
  take(stream: Http2Stream, connection: Connection): void {
    const isHeld = !stream.hasAll && !this.#options.isEndless(stream.head);
    const limits = { whenReading: () => connection.otherQueue.whenReading(stream), requestBudget: connection.heldBytes };
    connection.http2.countAs(REQUEST_FRAMES + stream.head.bytes / FRAME_WORTH_BYTES);
    this.#options.onOther(stream, connection.http2.socket, limits);
    if (isHeld && !stream.isOver) stream.handler = this.#holdBody(stream, connection);
  }

  /** Counts a body until it is complete, and resets its stream if that takes too long or too much memory. */
  #holdBody(stream: Http2Stream, connection: Connection): StreamHandler {
    const { handler } = stream;
    const overdue = setTimeout(() => stream.reset(CODE.cancel), this.#options.bodyMs).unref();
    const body = new Reservation(connection.heldBytes);
    let isHeld = true;
    let bytes = 0;
    const release = (): void => {
      if (!isHeld) return;
      isHeld = false;
      body.release();
      clearTimeout(overdue);
    };
    return {
      received: (chunk: Buffer) => {
        bytes += chunk.length;
        if (stream.hasAll || body.tryGrow(chunk.length)) handler.received(chunk);
        else stream.reset(CODE.refusedStream);
      },
      receivedAll: () => {
        release();
        // The handler starts now, and many bodies can end together.
        connection.http2.countAs(REQUEST_FRAMES + bytes / FRAME_WORTH_BYTES);
        handler.receivedAll();
      },
      streamOver: () => (release(), handler.streamOver()),
    };
  }
}
