/**
 * The single alarm of a Durable Object, which covers all scheduled work. It is only ever moved to an earlier time, because setting it
 * writes a row and renewing a lease must not. If it fires early, nothing is due and it is set again. Firing late or twice is harmless,
 * because the tables determine what is due.
 */
export interface AlarmStorage {
  getAlarm(): Promise<number | null>;
  setAlarm(atMs: number): Promise<void>;
}

/** Minimum delay after the alarm has fired, so that failed work is retried but not in a tight loop. */
const RETRY_MS = 100;

export class AlarmClock {
  readonly #storage: AlarmStorage;
  readonly #onError: (error: unknown) => void;
  /** Time of the alarm. null: none is set. */
  #at: number | null = null;
  #isRemoved = false;

  /** @param onError called if the platform could not set the alarm */
  constructor(storage: AlarmStorage, onError: (error: unknown) => void) {
    this.#storage = storage;
    this.#onError = onError;
  }

  /** Reads the alarm that a previous instance has set. */
  async load(): Promise<void> {
    this.#at = await this.#storage.getAlarm();
  }

  get at(): number | null {
    return this.#at;
  }

  /**
   * Moves the alarm to `atMs` if that is earlier. It commits with the other writes of this event-loop iteration.
   * @param atMs null or undefined: nothing is due
   */
  notLaterThan(atMs: number | null | undefined): void {
    if (this.#isRemoved || atMs === null || atMs === undefined || (this.#at !== null && this.#at <= atMs)) return;
    this.#at = atMs;
    this.#storage.setAlarm(atMs).catch(this.#onError);
  }

  /** Call this when the alarm is deleted together with the storage. Work that is still ending then sets no new one. */
  removed(): void {
    this.#isRemoved = true;
  }

  /** Call this when the alarm has fired. The platform has removed it. */
  fired(): void {
    this.#at = null;
  }

  /** Sets the alarm again after due work has been done. @param dueMs times of the remaining work */
  rearm(nowMs: number, ...dueMs: readonly (number | null | undefined)[]): void {
    for (const due of dueMs) if (due !== null && due !== undefined) this.notLaterThan(Math.max(due, nowMs + RETRY_MS));
  }
}
