/** What a namespace does around its requests, because it has no timer while it is idle: lease expiry, compaction, and noticing a successor. */
import { readMetadata } from "../adapters/durable-object-storage/metadata.ts";
import type { Replica } from "../core/replica/replica.ts";
import type { StoredSolo } from "../core/replica/consensus/stored-solo.ts";
import type { AlarmClock } from "./alarm-clock.ts";
import { clock, every } from "./host.ts";
import type { Scheduler } from "../core/flow/scheduler.ts";
import type { MemberOptions } from "./member-options.ts";
import type { MemberStorage } from "./member-storage.ts";

/** Minimum interval of the maintenance that follows requests. */
const MAINTENANCE_MS = 1_000;
/** How long requests and streams wait at most before the object checks that it is still the current instance. Each check reads two rows. */
const CURRENT_CHECK_MS = 5_000;

export interface RequestUpkeepOptions {
  readonly alarm: AlarmClock;
  readonly storage: MemberStorage;
  readonly replica: Replica;
  readonly consensus: StoredSolo;
  readonly scheduler: Scheduler;
  readonly onFailed: MemberOptions["onFailed"];
}

export class RequestUpkeep {
  readonly #alarm: AlarmClock;
  readonly #storage: MemberStorage;
  readonly #replica: Replica;
  readonly #consensus: StoredSolo;
  readonly #scheduler: Scheduler;
  readonly #onFailed: MemberOptions["onFailed"];
  #maintainedAtMs = -Infinity;
  /** Requests without a response and open streams, and a function that cancels the timer that runs while there are any. */
  #waiting = 0;
  #cancelTimer: (() => void) | undefined;
  /** When the platform last confirmed that no other instance has replaced this one. */
  #wasCurrentAtMs = -Infinity;

  constructor(options: RequestUpkeepOptions) {
    this.#alarm = options.alarm;
    this.#storage = options.storage;
    this.#replica = options.replica;
    this.#consensus = options.consensus;
    this.#scheduler = options.scheduler;
    this.#onFailed = options.onFailed;
  }

  /** The alarm may be a minute late, so a request first ends the leases that have expired, and does so again while it waits. */
  async serve(respond: () => Promise<Response>): Promise<Response> {
    this.#wasCurrentAtMs = clock.monotonicMs();
    const endWaiting = this.beginWaiting();
    try {
      if (this.#expireLeases()) await this.#untilApplied();
      return await respond();
    } finally {
      endWaiting();
    }
  }

  /** The timer costs nothing, because a request or a stream keeps the object awake anyway. @returns a function to call once at its end */
  beginWaiting(): () => void {
    if (this.#waiting++ === 0) {
      this.#cancelTimer = every(MAINTENANCE_MS, () => {
        if (this.#confirmCurrent()) this.#expireLeases();
      });
    }
    return () => {
      if (--this.#waiting === 0) this.#cancelTimer?.();
    };
  }

  /**
   * Runs compaction and other maintenance after a request, because no alarm is set for it. What is due follows from the stored state, and
   * each instance checks after its first request.
   */
  runMaintenance(): void {
    const now = clock.monotonicMs();
    if (now - this.#maintainedAtMs < MAINTENANCE_MS) return;
    this.#maintainedAtMs = now;
    this.#alarm.renewIfOverdue(clock.wallMs());
    this.#replica.tick();
    this.#storage.warnOfSize();
  }

  /**
   * The platform checks that an instance is the only one when an event begins, and when it uses the storage. An idle watch does neither, so
   * on a replaced instance it would send pings and miss all changes.
   * Source: https://developers.cloudflare.com/durable-objects/platform/known-issues/#global-uniqueness
   * @returns false if this instance must do no more work
   */
  #confirmCurrent(): boolean {
    if (this.#storage.isClosed) return false;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#wasCurrentAtMs < CURRENT_CHECK_MS) return true;
    this.#wasCurrentAtMs = nowMs;
    try {
      readMetadata(this.#storage.tables.sql, "birth");
      return true;
    } catch (error) {
      this.#onFailed(error instanceof Error ? error : new Error(String(error)));
      return false;
    }
  }

  /** Proposes to revoke expired leases. @returns whether there are any */
  #expireLeases(): boolean {
    if (this.#storage.isClosed || (this.#replica.nextTickDueMs ?? Infinity) > clock.monotonicMs()) return false;
    this.#replica.tick();
    return true;
  }

  /** Resolves when the commands that were proposed so far are durable, or the member has stopped. */
  async #untilApplied(): Promise<void> {
    await this.#scheduler.pause();
    const { last } = this.#consensus.status();
    const isPending = ({ leading, applied } = this.#consensus.status()): boolean => leading && applied < last;
    while (isPending()) await this.#scheduler.pause();
  }
}
