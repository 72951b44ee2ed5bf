/**
 * Writes the entries and the hard state of each Ready to the log, in order. Several writes may be in progress. Messages that depend on a
 * write are released when it and all earlier ones are durable.
 */
import type { Message } from "../../raft/messages.ts";
import type { Ready } from "../../raft/ready.ts";
import type { LogStorage } from "../log-storage-port.ts";

export interface LogWriterOptions {
  readonly storage: LogStorage;
  /** Called when this Ready and all earlier ones are durable, so that `after` can be sent. */
  readonly onDurable: (seq: number, after: readonly Message[]) => void;
  readonly onFailed: (error: unknown) => void;
}

interface Write {
  readonly seq: number;
  /** Tick at which the write began. */
  readonly since: number;
  durable: boolean;
  readonly after: readonly Message[];
}

/** Connects the Readys of the Raft core to the log storage. */
export class LogWriter {
  readonly #options: LogWriterOptions;
  /** Unfinished writes, oldest first. */
  #writes: Write[] = [];
  #idle: (() => void)[] = [];

  constructor(options: LogWriterOptions) {
    this.#options = options;
  }

  /** Tick at which the oldest unfinished write began; null if there is none. */
  get waitingSince(): number | null {
    return this.#writes[0]?.since ?? null;
  }

  /** Starts to write a Ready. @param tick the current tick */
  write({ seq, hard, entries, mustSync, sendAfterPersist: after }: Ready, tick: number): void {
    const { storage, onDurable, onFailed } = this.#options;
    const batch = hard === undefined ? { entries } : { hard, entries };
    if (mustSync) {
      const write = { seq, since: tick, durable: false, after };
      this.#writes.push(write);
      const written = storage.append(batch, true).then(() => {
        write.durable = true;
        this.#release();
      });
      written.catch(onFailed); // also if what became durable contradicts the state
      return;
    }
    // The commit index is a hint, so nothing waits for this write.
    if (hard !== undefined) storage.append(batch, false).catch(onFailed);
    if (after.length === 0) return;
    if (this.#writes.length > 0) this.#writes.push({ seq, since: tick, durable: true, after });
    else onDurable(seq, after);
  }

  /** Resolves when no write is in progress, or when the device has failed. */
  async idle(): Promise<void> {
    if (this.#writes.length > 0) await new Promise<void>((resolve) => this.#idle.push(resolve));
  }

  /** Forgets all writes in progress after a failure. */
  abandon(): void {
    this.#writes = [];
    this.#wake();
  }

  /** Reports Readys as durable in order, so that no message is sent before the state that it depends on is durable. */
  #release(): void {
    let last: number | null = null;
    const after: Message[] = [];
    while (this.#writes[0]?.durable === true) {
      const write = this.#writes.shift()!;
      last = write.seq;
      after.push(...write.after);
    }
    if (last !== null) this.#options.onDurable(last, after);
    if (this.#writes.length === 0) this.#wake();
  }

  #wake(): void {
    for (const resolve of this.#idle.splice(0)) resolve();
  }
}
