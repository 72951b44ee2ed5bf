/** Stages the subjects of a snapshot that is being restored, because they may not fit into the memory of an object. */
import { NO_SUBJECTS, withRow } from "../../core/store/counters/subject-table.ts";
import type { SubjectRow, SubjectSink } from "../../core/store/state-storage-port.ts";
import type { SqlDatabase } from "./sql-database.ts";

/** `dropRestored` drops it. */
export const RESTORED_SUBJECTS = "restored_subjects";
/** Subjects in one row, which stays below the platform's limit even with the longest. */
const BATCH_SUBJECTS = 250;

export class RestoredSubjects implements SubjectSink {
  totals = NO_SUBJECTS;
  readonly #sql: SqlDatabase;
  #batch: SubjectRow[] = [];
  #batches = 0;

  constructor(sql: SqlDatabase) {
    this.#sql = sql;
  }

  set(row: SubjectRow): void {
    this.totals = withRow(this.totals, row, 1);
    if (this.#batch.push(row) < BATCH_SUBJECTS) return;
    if (this.#batches === 0) this.#sql.exec(`CREATE TABLE ${RESTORED_SUBJECTS} (batch INTEGER PRIMARY KEY, body TEXT NOT NULL)`);
    this.#sql.exec(`INSERT INTO ${RESTORED_SUBJECTS} (batch, body) VALUES (?, ?)`, this.#batches++, JSON.stringify(this.#batch));
    this.#batch = [];
  }

  *rows(): Iterable<SubjectRow> {
    for (let batch = 0; batch < this.#batches; batch++) {
      const [row] = this.#sql.exec(`SELECT body FROM ${RESTORED_SUBJECTS} WHERE batch = ?`, batch).toArray();
      yield* JSON.parse(row!["body"] as string) as SubjectRow[];
    }
    yield* this.#batch;
  }
}
