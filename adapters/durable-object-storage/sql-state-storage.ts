/**
 * The whole state of a namespace in the tables of a Durable Object. Only totals, recent changes and a cache are kept in memory. They are read
 * at startup, and again after a transaction was rolled back.
 */
import type { Alarm } from "../../core/store/command.ts";
import { NO_SUBJECTS } from "../../core/store/counters/subject-table.ts";
import { FIRST_STATE_VERSION, LATEST_STATE_VERSION } from "../../core/store/state-machine-version.ts";
import type { StateMetadata, StateStorage, SubjectTotals } from "../../core/store/state-storage-port.ts";
import { TOTALS } from "./entries.ts";
import { readMetadata, removeMetadata, writeMetadata } from "./metadata.ts";
import type { PagingLimits } from "./paged-entries.ts";
import { errUnknownVersion, markStateVersion } from "./schema.ts";
import type { SqlTransactions } from "./sql-database.ts";
import { type LeaseTotals, NO_LEASES, SqlLeaseTable } from "./sql-lease-table.ts";
import { NO_SESSIONS, type SessionTotals, SqlSessionTable } from "./sql-session-table.ts";
import { SqlSubjectTable } from "./sql-subject-table.ts";
import { NO_VERSIONS, SqlVersionStore, type VersionTotals } from "./sql-version-store.ts";
import { Tables } from "./tables.ts";

interface Totals {
  readonly appliedIndex: number;
  readonly clockMs: number;
  readonly versions: VersionTotals;
  readonly leases: LeaseTotals;
  readonly sessions: SessionTotals;
  /** Absent if there are none. */
  readonly subjects?: SubjectTotals;
  /** The state-machine version (core/store/state-machine-version.ts). Absent for version 1. */
  readonly rules?: number;
  /** The highest version that the writing release supports, and since when. Releases before 0.2 drop the field, revealing a downgrade. */
  readonly known?: SupportedVersion;
}

interface SupportedVersion {
  readonly rules: number;
  /** Milliseconds since 1970. */
  readonly since: number;
}

const EMPTY_TOTALS: Totals = { appliedIndex: 0, clockMs: 0, versions: NO_VERSIONS, leases: NO_LEASES, sessions: NO_SESSIONS };

export class SqlStateStorage implements StateStorage {
  readonly #db: SqlTransactions;
  readonly tables: Tables;
  readonly versions: SqlVersionStore;
  readonly leases: SqlLeaseTable;
  readonly sessions: SqlSessionTable;
  readonly subjects: SqlSubjectTable;
  #position = { appliedIndex: 0, clockMs: 0 };
  /** Alarms and users in their stored form. */
  #alarms = "[]";
  #auth: string | null = null;
  #version = FIRST_STATE_VERSION;
  #supported: SupportedVersion | undefined;

  /** @throws QuorateError unimplemented if a newer release has written the tables */
  constructor(db: SqlTransactions, limits?: PagingLimits) {
    this.#db = db;
    this.tables = new Tables(db, limits);
    this.versions = new SqlVersionStore(this.tables, (work) => this.#transact(work));
    this.leases = new SqlLeaseTable(this.tables);
    this.sessions = new SqlSessionTable(this.tables);
    this.subjects = new SqlSubjectTable(this.tables);
  }

  /** Runs `work` in a transaction that belongs to no command. */
  #transact<T>(work: () => T): T {
    try {
      return this.#db.transactionSync(() => {
        const result = work();
        this.#commit();
        return result;
      });
    } catch (error) {
      this.load();
      throw error;
    }
  }

  load(): StateMetadata {
    this.tables.load();
    const text = this.tables.get(TOTALS);
    const totals = text === undefined ? EMPTY_TOTALS : (JSON.parse(text) as Totals);
    const { appliedIndex, clockMs, versions, leases, sessions, subjects = NO_SUBJECTS, rules = FIRST_STATE_VERSION, known } = totals;
    if (rules > LATEST_STATE_VERSION) throw errUnknownVersion(rules);
    this.versions.setTotals(versions);
    this.leases.setTotals(leases);
    this.sessions.setTotals(sessions);
    this.subjects.totals = subjects;
    this.#position = { appliedIndex, clockMs };
    this.#version = rules;
    if (known?.rules === LATEST_STATE_VERSION) this.#supported = known; // otherwise keep one that is not stored yet
    this.#alarms = readMetadata(this.#db.sql, "alarms") ?? "[]";
    this.#auth = readMetadata(this.#db.sql, "auth") ?? null;
    return { appliedIndex, clockMs, alarms: JSON.parse(this.#alarms) as Alarm[], auth: this.#auth, rules };
  }

  /**
   * The time since which all writers have supported the latest state-machine version, in milliseconds since 1970.
   * @param now used if no time is recorded yet. Stored with the next write
   */
  versionSupportedSince(now: number): number {
    this.#supported ??= { rules: LATEST_STATE_VERSION, since: now };
    return this.#supported.since;
  }

  save({ appliedIndex, clockMs, alarms, auth, rules }: StateMetadata): void {
    this.#position = { appliedIndex, clockMs };
    if (rules !== this.#version) markStateVersion(this.#db.sql, (this.#version = rules));
    this.#commit();
    const raised = JSON.stringify(alarms);
    if (raised !== this.#alarms) writeMetadata(this.#db.sql, "alarms", (this.#alarms = raised));
    if (auth === this.#auth) return;
    if (auth === null) removeMetadata(this.#db.sql, "auth");
    else writeMetadata(this.#db.sql, "auth", auth);
    this.#auth = auth;
  }

  #commit(): void {
    const totals: Totals = {
      ...this.#position,
      versions: this.versions.totals(),
      leases: this.leases.totals(),
      sessions: this.sessions.totals(),
      ...(this.subjects.totals.size === 0 ? {} : { subjects: this.subjects.totals }),
      ...(this.#version === FIRST_STATE_VERSION ? {} : { rules: this.#version }),
      ...(this.#supported === undefined ? {} : { known: this.#supported }),
    };
    this.tables.set(TOTALS, JSON.stringify(totals));
    this.tables.commit();
  }
}
