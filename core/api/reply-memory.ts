/**
 * Limits the memory of replies that have to keep something of each key: sorted ranges, listings of v2 directories, and the keys of leases. A
 * few dozen of them at once would fill the heap. They ask for memory slice by slice, and wait when it is used up.
 */
import { errTooManyRequests } from "../errors.ts";

/** Default of the limit. Enough for two listings of 200,000 keys. */
export const REPLY_MEMORY_BYTES = 64 * 1024 * 1024;
/** A reply may always keep so much, as a connection may. */
const FREE_BYTES = 256 * 1024;

/** The memory of one reply. */
export interface Claim {
  /**
   * @param bytes negative to give some back
   * @returns a promise if they are not there yet. It is rejected with tooManyRequests by `giveUp` and `end`
   */
  add(bytes: number): Promise<void> | undefined;
  /** The reply needs no more, and only waits for its client. */
  complete(): void;
  /** Ends the wait for memory, if there is one. */
  giveUp(): void;
  /** Gives all back. */
  end(): void;
}

interface Holder {
  bytes: number;
  waiting: { readonly resolve: () => void; readonly reject: (error: unknown) => void } | null;
}

export class ReplyMemory {
  readonly #bytesMax: number;
  /** Those that may need more, the oldest first. */
  readonly #growing = new Set<Holder>();
  #bytes = 0;
  /** The part of those that do not. */
  #completeBytes = 0;

  constructor(bytesMax = REPLY_MEMORY_BYTES) {
    this.#bytesMax = bytesMax;
  }

  /** What all replies keep now. It can exceed the limit by about two of them. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Begins the account of a reply. */
  claim(): Claim {
    const holder: Holder = { bytes: 0, waiting: null };
    this.#growing.add(holder);
    const complete = (): void => {
      if (this.#growing.delete(holder)) this.#completeBytes += holder.bytes;
    };
    const giveUp = (): void => {
      holder.waiting?.reject(errTooManyRequests());
      holder.waiting = null;
    };
    return {
      add: (bytes) => {
        holder.bytes += bytes;
        this.#bytes += bytes;
        if (bytes < 0) this.#wake();
        if (bytes <= 0 || this.#mayGoOn(holder)) return undefined;
        return new Promise((resolve, reject) => (holder.waiting = { resolve, reject }));
      },
      complete: () => (complete(), this.#wake()),
      giveUp,
      end: () => {
        giveUp();
        complete();
        this.#completeBytes -= holder.bytes;
        this.#bytes -= holder.bytes;
        holder.bytes = 0;
        this.#wake();
      },
    };
  }

  /** The oldest one goes beyond the limit, since all would otherwise wait for each other. Unless the memory belongs to those who read slowly. */
  #mayGoOn(holder: Holder): boolean {
    if (holder.bytes <= FREE_BYTES || this.#bytes <= this.#bytesMax) return true;
    const [oldest] = this.#growing;
    return holder === oldest && this.#completeBytes <= this.#bytesMax;
  }

  #wake(): void {
    for (const holder of this.#growing) {
      if (holder.waiting === null || !this.#mayGoOn(holder)) continue;
      holder.waiting.resolve();
      holder.waiting = null;
    }
  }
}
