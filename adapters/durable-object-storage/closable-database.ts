/**
 * A database handle that is closed when a member's tables are replaced. The member's cached state, such as totals and revisions, belongs to
 * the old tables, so it must neither read nor write the new ones.
 */
import { errStopped } from "../../core/errors.ts";
import type { SqlDatabase, SqlTransactions } from "./sql-database.ts";

export class ClosableDatabase implements SqlTransactions {
  readonly #db: SqlTransactions;
  readonly sql: SqlDatabase;
  #isClosed = false;

  constructor(db: SqlTransactions) {
    this.#db = db;
    this.sql = {
      exec: (query, ...bindings) => {
        if (this.#isClosed) throw errStopped();
        return db.sql.exec(query, ...bindings);
      },
      get databaseSize() {
        return db.sql.databaseSize;
      },
    };
  }

  /** From now on, each statement fails with the error `stopped`. */
  close(): void {
    this.#isClosed = true;
  }

  transactionSync<T>(work: () => T): T {
    return this.#db.transactionSync(work);
  }

  sync(): Promise<void> {
    return this.#db.sync();
  }
}
