/**
 * Limits the bytes of large requests in progress. Each takes milliseconds to read, decode and persist, and a small write waits for all
 * entries before it in the log. Small requests bypass the limit. Each client address is a flow.
 */
import type { QueueMeter } from "../../core/flow/queue-meter.ts";
import { Semaphore } from "../../core/flow/semaphore.ts";

/** A request up to this size needs no permits. */
export const SMALL_REQUEST_BYTES = 4 * 1024;
/** The limit, with one permit per byte. */
export const LARGE_REQUEST_BYTES_MAX = 1_000_000;
/** A request that takes longer is waiting for something else, such as a leader or space in a queue, and loses its permits. */
export const PERMIT_MS_MAX = 100;
/** Size understates the cost of dense or compressed requests. One that blocks for this long is charged the whole limit. */
export const BLOCKING_MS_MAX = 16;

type Sender = { readonly remoteAddress?: string | undefined };
/** Must not throw. @param done call it when the request is handled; it is idempotent */
type Work = (done: () => void) => void;

export class LargeRequests {
  readonly #bytes: Semaphore;

  constructor(meter?: QueueMeter) {
    this.#bytes = new Semaphore(LARGE_REQUEST_BYTES_MAX, meter);
  }

  /** Starts work as soon as it has its permits, synchronously if possible. */
  run(from: Sender, bytes: number, work: Work): void {
    this.#bytes.whenAcquired({ weight: bytes, flow: from.remoteAddress }, () => this.#start(bytes, work));
  }

  /** Like `run`, for a request whose body was already read. It has priority, so that few bodies are in memory. */
  resume(from: Sender, bytes: number, work: Work): void {
    this.#bytes.whenAcquired({ weight: bytes, flow: from.remoteAddress, priority: "high" }, () => this.#start(bytes, work));
  }

  #start(bytes: number, work: Work): void {
    let releasing: NodeJS.Immediate | undefined;
    const done = (): void => {
      clearTimeout(timeout);
      // Deferred, or requests that complete synchronously would drain the queue without yielding.
      releasing ??= setImmediate(() => this.#bytes.release(bytes + surcharge));
    };
    const timeout = setTimeout(done, PERMIT_MS_MAX);
    const startMs = performance.now();
    work(done);
    const surcharge = Math.max(0, Math.ceil(((performance.now() - startMs) / BLOCKING_MS_MAX) * LARGE_REQUEST_BYTES_MAX) - bytes);
    this.#bytes.charge(surcharge);
  }
}
