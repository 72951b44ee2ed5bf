/**
 * Lets large requests take turns. Each needs milliseconds to be read, decoded and made durable, and a small write waits for all that are before
 * it in the log. So only about a megabyte is on their way at a time, and small requests pass the rest. Each address has a line of its own.
 */
import { Lines } from "../../core/api/lines.ts";
import type { Socket } from "node:net";

type Sender = Partial<Pick<Socket, "remoteAddress">>;

/** A request up to this size does not wait because of its size. */
export const SMALL_REQUEST_BYTES = 4 * 1024;
/** Requests begin together until they have so many bytes. */
export const TURN_REQUEST_BYTES = 1_000_000;
/** A request that takes longer is waiting for something else than this machine, such as a leader or room in a queue. Its turn ends. */
export const TURN_MS_MAX = 100;

/** A request that has many parts takes longer than its size says. One that takes so long to begin counts as a whole turn. */
export const TURN_MS = 16;

/** Work on a request. It must not throw. @param end to be called when the work is done. Further calls have no effect */
export type TurnWork = (end: () => void) => void;

interface Waiting {
  readonly bytes: number;
  readonly work: TurnWork;
}

export class LargeRequests {
  readonly #waiting = new Lines<Waiting>();
  readonly #resuming = new Lines<Waiting>();
  /** Size of the requests that have their turn. */
  #bytes = 0;
  /** The part of it whose work is done. Work that ends at once would otherwise leave no time for others. */
  #endedBytes = 0;

  /** Does work now, or in its turn. */
  run(from: Sender, bytes: number, work: TurnWork): void {
    this.#enter(this.#waiting, from, { bytes, work });
  }

  /** The same for a request that has had a turn in which it was read. It goes first, so that few bodies are in memory. */
  resume(from: Sender, bytes: number, work: TurnWork): void {
    this.#enter(this.#resuming, from, { bytes, work });
  }

  #enter(lines: Lines<Waiting>, { remoteAddress = "" }: Sender, one: Waiting): void {
    lines.join(remoteAddress, one);
    this.#startSome();
  }

  #startSome(): void {
    while (this.#bytes < TURN_REQUEST_BYTES) {
      const next = this.#resuming.next() ?? this.#waiting.next();
      if (next === undefined) return;
      this.#start(next);
    }
  }

  #start({ bytes, work }: Waiting): void {
    this.#bytes += bytes;
    let hasEnded = false;
    let counted = bytes;
    const end = (): void => {
      if (hasEnded) return;
      hasEnded = true;
      clearTimeout(overdue);
      if (this.#endedBytes === 0) setImmediate(this.#goOn);
      this.#endedBytes += counted;
    };
    const overdue = setTimeout(end, TURN_MS_MAX);
    const beganMs = performance.now();
    work(end);
    const more = Math.max(0, Math.ceil(((performance.now() - beganMs) / TURN_MS) * TURN_REQUEST_BYTES) - bytes);
    counted += more;
    this.#bytes += more;
    if (hasEnded) this.#endedBytes += more;
  }

  readonly #goOn = (): void => {
    this.#bytes -= this.#endedBytes;
    this.#endedBytes = 0;
    this.#startSome();
  };
}
