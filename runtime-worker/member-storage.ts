/** The tables of a namespace: opens and closes them, runs transactions, and reports the limits of the platform. */
import { ClosableDatabase } from "../adapters/durable-object-storage/closable-database.ts";
import { dropRestored } from "../adapters/durable-object-storage/restored-versions.ts";
import { hasTables } from "../adapters/durable-object-storage/schema.ts";
import { SqlStateStorage } from "../adapters/durable-object-storage/sql-state-storage.ts";
import { errNotStored, isQuorateError } from "../core/errors.ts";
import { ALWAYS } from "../core/replica/consensus/consensus-port.ts";
import { LATEST_STATE_VERSION } from "../core/store/state-machine-version.ts";
import { NEARLY_FULL, explainLimit, isNearlyFull } from "./platform-limits.ts";
import { clock } from "./host.ts";
import type { MemberLog } from "./member-options.ts";

/** Minimum interval of the log line about a limit of the platform, which refuses every write. */
const LIMIT_LOG_MS = 60_000;

export class MemberStorage {
  readonly #platform: DurableObjectStorage;
  readonly #log: MemberLog;
  /** Refuses all statements after `close`. */
  readonly tables: ClosableDatabase;
  readonly state: SqlStateStorage;
  #isClosed = false;
  #limitLoggedAtMs = -Infinity;
  #hasWarnedOfSize = false;

  /** @param firstRevision see `openState` @throws QuorateError unimplemented if a newer release has written the tables */
  constructor(platform: DurableObjectStorage, log: MemberLog, firstRevision: number | undefined) {
    this.#platform = platform;
    this.#log = log;
    this.tables = new ClosableDatabase({ sql: platform.sql, transactionSync: (work) => this.transaction(work), sync: () => this.sync() });
    this.state = openState(this.tables, firstRevision);
    dropRestored(platform.sql);
  }

  /** Runs a transaction, and names a limit of the platform that refuses it. That is logged too, because only a runner may have met it. */
  transaction<T>(work: () => T): T {
    try {
      return this.#platform.transactionSync(work);
    } catch (error) {
      const limit = isQuorateError(error) ? undefined : explainLimit(error);
      if (limit === undefined) throw error;
      const explained = errNotStored(new Error(limit, { cause: error }));
      if (clock.monotonicMs() - this.#limitLoggedAtMs >= LIMIT_LOG_MS) {
        this.#limitLoggedAtMs = clock.monotonicMs();
        this.#log.onError(explained, { what: "a write" });
      }
      throw explained;
    }
  }

  /** Resolves when all writes so far are durable. */
  sync(): Promise<void> {
    return this.#platform.sync();
  }

  /** An object that cannot write must still open, to serve reads. */
  shortenJournal(): void {
    try {
      this.state.tables.shortenJournal();
    } catch (error) {
      this.#log.onError(error, { what: "a checkpoint, which is tried again at the next wake-up" });
    }
  }

  /** Warns once if the object is close to the largest size that the platform allows. */
  warnOfSize(): void {
    if (this.#hasWarnedOfSize || !isNearlyFull(this.#platform.sql.databaseSize)) return;
    this.#hasWarnedOfSize = true;
    this.#log.onNotice("warn", NEARLY_FULL);
  }

  /** Whether the member has halted, so that no more work may begin. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  close(): void {
    this.#isClosed = true;
    this.state.tables.close();
    this.tables.close();
  }
}

/**
 * A new namespace starts at the newest state-machine version, like a new cluster.
 * @param revision at which it starts, if its name was used before
 */
function openState(db: ClosableDatabase, revision: number | undefined): SqlStateStorage {
  if (hasTables(db.sql)) return new SqlStateStorage(db);
  return db.transactionSync(() => {
    const state = new SqlStateStorage(db);
    const empty = state.load();
    state.versionSupportedSince(ALWAYS);
    if (revision !== undefined) state.versions.raiseRevision(revision);
    state.save({ ...empty, rules: LATEST_STATE_VERSION });
    return state;
  });
}
