/** Limits the memory for what clients have begun to send, since the rest may never come, and for large requests that are being handled. */

/** The memory that clients share for this. */
export interface Room {
  /** @returns false if there is not so much; nothing is counted then */
  add(bytes: number): boolean;
  remove(bytes: number): void;
}

/** So much is never refused, so that small requests go on while others have filled the room. */
export const FREE_BYTES = 4 * 1024;

/** One body or message at a time that is not complete yet. */
export class Begun {
  readonly #room: Room | undefined;
  #bytes = 0;

  /** @param room undefined: there is no limit */
  constructor(room: Room | undefined) {
    this.#room = room;
  }

  /** How much has arrived. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Counts a further part. @returns false if there is no room for it */
  add(bytes: number): boolean {
    const more = counted(this.#bytes + bytes) - counted(this.#bytes);
    if (more > 0 && this.#room?.add(more) === false) return false;
    this.#bytes += bytes;
    return true;
  }

  /** It is complete, or given up. */
  end(): void {
    if (this.#bytes > FREE_BYTES) this.#room?.remove(counted(this.#bytes));
    this.#bytes = 0;
  }
}

/**
 * Counts a complete body until its work is done, which may be long after its client has left.
 * @returns undefined if there is no room; the work has not begun then
 */
export function withRoom<T>(room: Room | undefined, bytes: number, work: () => T | Promise<T>): T | Promise<T> | undefined {
  const body = new Begun(room);
  if (!body.add(bytes)) return undefined;
  let done: T | Promise<T> | undefined;
  try {
    done = work();
    return done instanceof Promise ? done.finally(() => body.end()) : done;
  } finally {
    if (!(done instanceof Promise)) body.end();
  }
}

const counted = (bytes: number): number => Math.max(0, bytes - FREE_BYTES);
