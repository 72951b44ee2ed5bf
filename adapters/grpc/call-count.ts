/** Counts the requests of all HTTP/2 connections by the memory that they take, so that one limit fits them all. */
import type { RequestHead } from "../http2/header-field.ts";

/** A call takes about so much besides its headers, which it keeps until its end. */
const CALL_BYTES = 4 * 1024;
/** A request other than gRPC takes four times as much, with the objects of the Fetch API. */
export const OTHER_WEIGHT = 4;

/** As how many calls one with these headers counts. */
export const weightOf = ({ bytes }: RequestHead): number => 1 + Math.floor(bytes / CALL_BYTES);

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

  /** Counts a request until `end` is called for it. @returns false if it has to be refused, which ends it too */
  begin(weight: number): boolean {
    this.#calls += weight;
    if (this.#calls > this.#callsMax) this.#refused++;
    return this.#calls <= this.#callsMax;
  }

  end(weight: number): void {
    this.#calls -= weight;
  }
}
