/**
 * Restarts the background work of namespaces after the free plan's daily limits have been reset.
 *
 * Setting an alarm writes a row. Once the account's writes are used up, no object can set one, and a namespace whose alarm then fires would
 * sleep until its next request. So a namespace with an alarm asks the directory in advance to send it a request after the following reset.
 * That request replaces a lost alarm, as every request does.
 */
import { readMetadata, writeShortMetadata } from "../adapters/durable-object-storage/metadata.ts";
import { clock } from "./host.ts";

type Sql = DurableObjectStorage["sql"];

const DAY_MS = 86_400_000;
/** Time after 00:00 UTC, because Cloudflare does not say how promptly a reset takes effect. */
const AFTER_RESET_MS = 10 * 60_000;
/** Delay after a failure to ask for a wake-up, or to perform one. */
const RETRY_MS = 10 * 60_000;
/** The free plan allows an invocation 50 subrequests. */
const WAKE_UPS_PER_ALARM = 40;

/** The first 00:00 UTC after a time. */
const resetAfter = (ms: number): number => (Math.floor(ms / DAY_MS) + 1) * DAY_MS;

/** The part in a namespace. It asks at most once a day, unless its alarm moves to an earlier day. */
export class WakeUpRequest {
  readonly #sql: Sql;
  readonly #ask: (resetMs: number) => Promise<void>;
  /** The reset that the directory knows of; undefined until it has been read. */
  #resetMs: number | undefined;
  #mayAskAtMs = 0;

  /** @param ask resolves once the directory has stored the time */
  constructor(sql: Sql, ask: (resetMs: number) => Promise<void>) {
    this.#sql = sql;
    this.#ask = ask;
  }

  /** Call this after each request. @param alarmMs null: there is no background work */
  async cover(alarmMs: number | null): Promise<void> {
    const nowMs = clock.wallMs();
    if (alarmMs === null || nowMs < this.#mayAskAtMs) return;
    const wantedMs = resetAfter(Math.max(alarmMs, nowMs));
    this.#resetMs ??= Number(readMetadata(this.#sql, "wakeUp") ?? 0);
    // An earlier wake-up is enough, because it is a request, after which this is called again.
    const isCovered = nowMs < this.#resetMs && this.#resetMs <= wantedMs;
    if (isCovered) return;
    this.#mayAskAtMs = nowMs + RETRY_MS;
    await this.#ask(wantedMs);
    this.#resetMs = wantedMs;
    this.#mayAskAtMs = 0;
    writeShortMetadata(this.#sql, "wakeUp", String(wantedMs));
  }
}

/** The part in the directory. */
export class WakeUps {
  readonly #storage: DurableObjectStorage;
  /** The alarm that this instance has set. */
  #alarmMs: number | undefined;

  constructor(storage: DurableObjectStorage) {
    this.#storage = storage;
    storage.sql.exec("CREATE TABLE IF NOT EXISTS wake_ups (at INTEGER NOT NULL, name TEXT NOT NULL, PRIMARY KEY (at, name)) WITHOUT ROWID");
  }

  /** Wakes a namespace after a reset. */
  add(name: string, resetMs: number): Promise<void> {
    this.#insert(name, resetMs + AFTER_RESET_MS);
    return this.#setAlarm();
  }

  /** Handles the alarm. @param wake resolves with whether the namespace has responded */
  async run(wake: (name: string) => Promise<boolean>): Promise<void> {
    const { sql } = this.#storage;
    const due = sql.exec("SELECT at, name FROM wake_ups WHERE at <= ? ORDER BY at LIMIT ?", clock.wallMs(), WAKE_UPS_PER_ALARM).toArray();
    const wakeOne = async (name: string, atMs: number): Promise<void> => {
      if (!(await wake(name))) this.#insert(name, clock.wallMs() + RETRY_MS);
      sql.exec("DELETE FROM wake_ups WHERE at = ? AND name = ?", atMs, name);
    };
    await Promise.all(due.map(({ name, at }) => wakeOne(String(name), Number(at))));
    this.#alarmMs = undefined;
    await this.#setAlarm();
  }

  #insert(name: string, atMs: number): void {
    this.#storage.sql.exec("INSERT OR IGNORE INTO wake_ups (at, name) VALUES (?, ?)", atMs, name);
  }

  async #setAlarm(): Promise<void> {
    const [first] = this.#storage.sql.exec("SELECT at FROM wake_ups ORDER BY at LIMIT 1").toArray();
    if (first === undefined || first["at"] === this.#alarmMs) return;
    const atMs = Number(first["at"]);
    await this.#storage.setAlarm(atMs);
    this.#alarmMs = atMs;
  }
}
