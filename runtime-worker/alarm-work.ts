/** The background work of a namespace: lease expiry, runners, backups and migration. They share the single alarm of its object. */
import type { Replica } from "../core/replica/replica.ts";
import type { RevisionRecord } from "../core/store/version-store-port.ts";
import type { AlarmClock } from "./alarm-clock.ts";
import type { AlarmRunners } from "./alarm-runners.ts";
import type { Backups } from "./backups.ts";
import { clock, every } from "./host.ts";
import type { Scheduler } from "../core/flow/scheduler.ts";
import type { MemberLog } from "./member-options.ts";
import type { MemberStorage } from "./member-storage.ts";

/** Interval of runners during a backup. */
const BACKUP_TICK_MS = 500;
/** Steps of a migration per alarm. Leases and schedules are served between alarms. */
const MIGRATION_STEPS = 10;

export interface AlarmWorkOptions {
  readonly alarm: AlarmClock;
  readonly storage: MemberStorage;
  readonly replica: Replica;
  readonly runners: AlarmRunners;
  readonly backups: Backups | undefined;
  readonly scheduler: Scheduler;
  readonly onError: MemberLog["onError"];
}

/** Keeps the alarm set for the earliest work, and does that work when it fires. */
export class AlarmWork {
  readonly #alarm: AlarmClock;
  readonly #storage: MemberStorage;
  readonly #replica: Replica;
  readonly #runners: AlarmRunners;
  readonly #backups: Backups | undefined;
  readonly #scheduler: Scheduler;
  readonly #onError: MemberLog["onError"];
  /** Revision of the users and roles that the runners know of; undefined until the member has started. */
  #authRevision: number | undefined;

  constructor(options: AlarmWorkOptions) {
    this.#alarm = options.alarm;
    this.#storage = options.storage;
    this.#replica = options.replica;
    this.#runners = options.runners;
    this.#backups = options.backups;
    this.#scheduler = options.scheduler;
    this.#onError = options.onError;
  }

  /** Call it once the replica has started. The platform drops an alarm after six failures, so due work may have none. */
  arm(): void {
    this.#authRevision = this.#replica.store.auth.revision;
    // Must come first: schedule times are not in the tables, so an existing alarm covers them, but one set below would not.
    if (this.#alarm.at === null && this.#runners.mayHaveWork) this.#alarm.notLaterThan(clock.wallMs());
    this.#advanceAlarm();
  }

  /** Call it before each sync, in the same event-loop iteration as the transaction, so that the alarm and the writes commit atomically. */
  beforeSync(): void {
    this.#followAuth();
    this.#advanceAlarm();
  }

  /** Call it with each revision. */
  committed(record: RevisionRecord): void {
    if (this.#runners.committed(record)) this.#alarm.notLaterThan(clock.wallMs());
  }

  /** Does all due work and sets the alarm for the next time. Failed work is retried then. */
  async run(): Promise<void> {
    this.#alarm.fired();
    try {
      this.#replica.tick();
      await Promise.all([this.#backUp(), this.#runners.run(() => this.#tickDuringAlarm())]);
      if (this.#storage.isClosed) return;
      for (let step = 0; step < MIGRATION_STEPS && this.#storage.state.tables.hasRows; step++) {
        this.#storage.state.tables.migrateStep();
        await this.#storage.sync();
      }
      while (this.#replica.pendingProposals > 0) await this.#scheduler.pause();
    } finally {
      this.#alarm.rearm(
        clock.wallMs(),
        this.#replica.nextTickDueMs,
        this.#runners.dueMs,
        this.#backups?.dueMs,
        this.#migrationDueMs,
        this.#storage.isClosed ? 0 : undefined, // only the next instance knows what is due
      );
    }
  }

  #advanceAlarm(): void {
    for (const dueMs of [this.#replica.nextTickDueMs, this.#backups?.dueMs, this.#migrationDueMs]) this.#alarm.notLaterThan(dueMs);
  }

  get #migrationDueMs(): number | undefined {
    return this.#storage.state.tables.hasRows ? clock.wallMs() : undefined;
  }

  #followAuth(): void {
    if (this.#authRevision === undefined || this.#authRevision === this.#replica.store.auth.revision) return;
    this.#authRevision = this.#replica.store.auth.revision;
    if (this.#runners.authChanged()) this.#alarm.notLaterThan(clock.wallMs());
  }

  /** No other alarm fires while one waits for a backup or a request, so it also expires leases and starts runners. */
  #tickDuringAlarm(): void {
    this.#replica.tick();
    this.#runners.startDue();
  }

  async #backUp(): Promise<void> {
    if ((this.#backups?.dueMs ?? Infinity) > clock.wallMs()) return;
    const endMeanwhile = every(BACKUP_TICK_MS, () => this.#tickDuringAlarm());
    try {
      await this.#backups!.tick();
    } catch (error) {
      this.#onError(error, { what: "a backup, which is tried again later" });
    } finally {
      endMeanwhile();
    }
  }
}
