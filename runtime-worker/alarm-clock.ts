/**
 * The single alarm of a Durable Object, which covers all scheduled work. It is only ever moved to an earlier time, because setting it
 * writes a row and renewing a lease must not. If it fires early, nothing is due and it is set again. Firing late or twice is harmless,
 * because the tables determine what is due.
 *
 * If the object is reset while the handler runs, the platform repeats the alarm, but only if no new one has been set. A new alarm is
 * therefore stored only when the handler ends. Otherwise interrupted work would wait for it, perhaps for hours.
 */
export interface AlarmStorage {
  getAlarm(): Promise<number | null>;
  setAlarm(atMs: number): Promise<void>;
}

/** Minimum delay after the alarm has fired, so that failed work is retried but not in a tight loop. */
const RETRY_MS = 100;
/** The platform can fire an alarm a minute late. After twice that time, it is considered lost. */
const OVERDUE_MS = 120_000;

export class AlarmClock {
  readonly #storage: AlarmStorage;
  readonly #onError: (error: unknown) => void;
  /** Time of the alarm. null: none is set. */
  #at: number | null = null;
  /** Whether the platform has refused to store `#at`. */
  #isRefused = false;
  #isRemoved = false;
  #isHandlerRunning = false;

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

  get isHandlerRunning(): boolean {
    return this.#isHandlerRunning;
  }

  /**
   * Moves the alarm to `atMs` if that is earlier. Outside the handler, it commits with the other writes of this event-loop iteration.
   * @param atMs null or undefined: nothing is due
   */
  notLaterThan(atMs: number | null | undefined): void {
    if (this.#isRemoved || atMs === null || atMs === undefined || (this.#at !== null && this.#at <= atMs)) return;
    this.#at = atMs;
    this.#store();
  }

  /** Sets the alarm again if it was refused or seems lost. As the earliest one, it would keep all later alarms from being set. */
  renewIfOverdue(nowMs: number): void {
    const isOverdue = this.#at !== null && this.#at + OVERDUE_MS <= nowMs;
    if (isOverdue) this.#at = nowMs;
    if (isOverdue || this.#isRefused) this.#store();
  }

  #store(): void {
    if (this.#at === null || this.#isHandlerRunning || this.#isRemoved) return;
    this.#isRefused = false;
    this.#storage.setAlarm(this.#at).catch((error: unknown) => {
      this.#isRefused = true;
      this.#onError(error);
    });
  }

  /** Call this when the alarm is deleted together with the storage. Work that is still ending then sets no new one. */
  removed(): void {
    this.#isRemoved = true;
  }

  /** Call this when the handler begins, and `rearm` when it ends. */
  fired(): void {
    this.#at = null;
    this.#isHandlerRunning = true;
  }

  /** Sets the alarm again after due work has been done. @param dueMs times of the remaining work */
  rearm(nowMs: number, ...dueMs: readonly (number | null | undefined)[]): void {
    for (const due of dueMs) if (due !== null && due !== undefined) this.notLaterThan(Math.max(due, nowMs + RETRY_MS));
    this.#isHandlerRunning = false;
    this.#store();
  }
}
