/** Counts the requests of all HTTP/2 connections by the memory that they take, so that one limit fits them all. */
import type { Http2Stream } from "../http2/http2-stream.ts";

/** A call takes about so much besides its headers, which it keeps. It counts once more for each so many bytes of these. */
const CALL_BYTES = 4 * 1024;
/** A request other than gRPC takes up to four times as much: a stream of events has a signal, timers and generators. */
export const OTHER_WEIGHT = 4;
/** With a body, it also has a stream for that, and the first bytes, which nothing else counts. */
export const BODY_WEIGHT = 6;

/** The current calls, within a limit. */
export class CallCount {
  readonly #callsMax: number;
  #calls = 0;
  #refused = 0;

  constructor(callsMax: number) {
    this.#callsMax = callsMax;
  }

  get calls(): number {
    return this.#calls;
  }

  /** Number of requests that were beyond the limit. */
  get refused(): number {
    return this.#refused;
  }

  /** Counts a request until its stream is over, which for an unread reply is long after its end. @returns false if it has to be refused */
  begin(stream: Http2Stream, weight: number): boolean {
    stream.weight = weight * (1 + Math.floor(stream.head.bytes / CALL_BYTES));
    this.#calls += stream.weight;
    if (this.#calls > this.#callsMax) this.#refused++;
    return this.#calls <= this.#callsMax;
  }

  end({ weight }: Http2Stream): void {
    this.#calls -= weight;
  }
}
