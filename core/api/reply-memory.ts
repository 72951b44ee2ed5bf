/**
 * Limits the memory of replies that have to keep something of each key: sorted ranges, listings of v2 directories, and lists of leases or their
 * keys. A few dozen of them at once would fill the heap. They ask for memory slice by slice, and wait when it is used up. None is refused while
 * the heap has room, since it may be the answer to a write. But nobody waits for a client that does not read: its reply is broken off.
 */
import { ListReads } from "./list-reads.ts";
import { type Backlog, PieceLine } from "./piece-line.ts";

/** Default of the limit. Enough for two listings of 200,000 keys. */
export const REPLY_MEMORY_BYTES = 64 * 1024 * 1024;
/** A reply may always keep so much, as a connection may. */
const FREE_BYTES = 256 * 1024;

/** The memory of one reply. */
export interface Claim {
  /** @param bytes negative to give some back @returns a promise if they are not there yet */
  add(bytes: number): Promise<void> | undefined;
  /** The reply needs no more, and only waits for its client. */
  complete(): void;
  /** Says whether the client of a complete reply takes so long that others should not wait for it. */
  setLate(isLate: boolean): void;
  /** Gives all back. */
  end(): void;
}

interface Holder {
  bytes: number;
  wake: (() => void) | null;
  readonly breakOff: () => void;
}

export class ReplyMemory {
  readonly bytesMax: number;
  readonly backlog: Backlog | undefined;
  /** For the pieces of all long replies and events, which may take as much again. */
  readonly pieces: PieceLine;
  /** The same for the long lists that recipes read, whose piece is all that was read so far. */
  readonly lists: PieceLine;
  /** Limits how many recipes read the same list at a time. */
  readonly listReads: ListReads;
  /** Those that may need more, the oldest first. */
  readonly #growing = new Set<Holder>();
  readonly #late = new Set<Holder>();
  /** Breaks off each reply that is made in slices, whether or not it has a claim. */
  readonly #open = new Set<() => void>();
  #bytes = 0;
  /** The part of those that are complete. */
  #completeBytes = 0;

  constructor(bytesMax = REPLY_MEMORY_BYTES, backlog?: Backlog) {
    this.bytesMax = bytesMax;
    this.backlog = backlog;
    this.pieces = new PieceLine(bytesMax, backlog);
    this.lists = new PieceLine(bytesMax);
    this.listReads = new ListReads(this.pieces);
  }

  /** What all replies keep now. It can exceed the limit by about two of them. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Makes a reply known to `shed`. @returns a function to call at its end */
  opened(breakOff: () => void): () => void {
    this.#open.add(breakOff);
    return () => void this.#open.delete(breakOff);
  }

  /** Breaks off all replies that are made in slices, because the heap is nearly used up. @returns their number */
  shed(): number {
    const all = [...this.#open];
    for (const breakOff of all) breakOff();
    return all.length;
  }

  /** Begins the account of a reply. @param breakOff must let go of all that the reply keeps */
  claim(breakOff: () => void): Claim {
    const holder: Holder = { bytes: 0, wake: null, breakOff };
    this.#growing.add(holder);
    return {
      add: (bytes) => {
        holder.bytes += bytes;
        this.#bytes += bytes;
        const room = bytes > 0 && !this.#mayGoOn(holder) ? new Promise<void>((resolve) => (holder.wake = resolve)) : undefined;
        if (bytes < 0 || room !== undefined) this.#wake();
        return room;
      },
      complete: () => {
        this.#complete(holder);
        this.#wake();
      },
      setLate: (isLate) => {
        if (!isLate) return void this.#late.delete(holder);
        this.#late.add(holder);
        this.#wake();
      },
      end: () => {
        holder.wake?.();
        this.#remove(holder);
        this.#wake();
      },
    };
  }

  #complete(holder: Holder): void {
    if (this.#growing.delete(holder)) this.#completeBytes += holder.bytes;
  }

  #remove(holder: Holder): void {
    this.#complete(holder);
    this.#late.delete(holder);
    this.#completeBytes -= holder.bytes;
    this.#bytes -= holder.bytes;
    holder.bytes = 0;
  }

  /** The oldest one goes beyond the limit, since all would otherwise wait for each other. Unless complete replies have all the memory. */
  #mayGoOn(holder: Holder): boolean {
    if (holder.bytes <= FREE_BYTES || this.#bytes <= this.bytesMax) return true;
    const [oldest] = this.#growing;
    return holder === oldest && this.#completeBytes <= this.bytesMax;
  }

  #wake(): void {
    const [oldest] = this.#growing;
    for (const late of this.#late) {
      if (oldest === undefined || oldest.wake === null || this.#mayGoOn(oldest)) break;
      this.#remove(late);
      late.breakOff();
    }
    for (const holder of this.#growing) {
      if (holder.wake === null || !this.#mayGoOn(holder)) continue;
      holder.wake();
      holder.wake = null;
    }
  }
}
