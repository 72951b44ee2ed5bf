/**
 * Learns at how many open requests an instance sheds load, so that in an overload each request goes where there is room. Always choosing
 * the fewest open requests would do that too, but would override the weights whenever instances differ in speed.
 */

/** How long a result is evidence. Also how long a request counts as open, because on Workers its end may never be reported. */
const MEMORY_MS = 5_000;

/** A number of other open requests, and when it was seen on the monotonic clock. */
interface Observation {
  readonly others: number;
  readonly atMs: number;
}

const NONE: Observation = { others: 0, atMs: -Infinity };
const isRecent = ({ atMs }: Observation, nowMs: number): boolean => nowMs - atMs < MEMORY_MS;

/** The requests that wait for their headers at one instance. */
export class Concurrency {
  /** Oldest first. */
  readonly #open = new Set<Observation>();
  /** The highest at which it has accepted a request, and the lowest from there on at which it has answered 503. */
  #accepted = NONE;
  #refused = NONE;

  /** Whether it would probably refuse another request. */
  isFull(nowMs: number): boolean {
    return isRecent(this.#refused, nowMs) && this.#count(nowMs) >= this.#refused.others;
  }

  /**
   * Records a request.
   * @returns the function that records its end, with the status if there was a response, and tells whether the instance has shed it
   */
  begin(sentMs: number): (status: number | undefined, nowMs: number) => boolean {
    const request = { others: this.#count(sentMs), atMs: sentMs };
    this.#open.add(request);
    return (status, nowMs) => {
      this.#open.delete(request);
      return status !== undefined && this.#learn(status, { others: request.others, atMs: nowMs });
    };
  }

  /** @returns whether the request was refused for lack of room */
  #learn(status: number, seen: Observation): boolean {
    const accepted = isRecent(this.#accepted, seen.atMs) ? this.#accepted.others : 0;
    const refused = isRecent(this.#refused, seen.atMs) ? this.#refused.others : Infinity;
    // A response that is still on its way counts as open, so a request can seem to have been accepted at the limit.
    const isShed = status === 503 && seen.others >= Math.max(1, accepted);
    if (isShed && seen.others <= refused) this.#refused = seen;
    if (status >= 500) return isShed;
    if (seen.others >= accepted) this.#accepted = seen;
    if (seen.others >= refused) this.#refused = NONE;
    return false;
  }

  #count(nowMs: number): number {
    for (const request of this.#open) {
      if (isRecent(request, nowMs)) break;
      this.#open.delete(request);
    }
    return this.#open.size;
  }
}
