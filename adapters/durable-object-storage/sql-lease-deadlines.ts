/**
 * Lease deadlines, stored in rows and based on a clock that continues while the object sleeps. The row of an expired lease remains until
 * the lease is revoked, so that a crash in between cannot make it permanent. Pending revocations are tracked only in memory.
 *
 * The platform charges for each written row. A renewal therefore stores a padded deadline, so that the next renewal needs no write. The
 * exact deadline is in memory. If the object sleeps before that deadline, the lease expires at the padded one.
 */
import { LeaseClock } from "../../core/replica/lease-clock.ts";
import type { LeaseDeadlines } from "../../core/replica/lease-deadlines-port.ts";
import type { LeaseId } from "../../core/store/command.ts";
import type { SqlTransactions } from "./sql-database.ts";

/** Maximum padding of a stored deadline, as a fraction of the remaining time. Clients renew after a third of the TTL. */
const PADDING_RATIO = 0.5;

export class SqlLeaseDeadlines implements LeaseDeadlines {
  readonly areStored = true;
  readonly #db: SqlTransactions;
  readonly #now: () => number;
  /** Expired leases that `takeExpired` has returned. */
  readonly #taken = new Set<LeaseId>();
  /** Exact deadlines of the leases whose stored deadline is padded. */
  readonly #exact = new LeaseClock();

  /**
   * The tables must have been created by `SqlStateStorage`.
   * @param now the clock of the deadlines. Without it, every row has the exact deadline
   */
  constructor(db: SqlTransactions, now: () => number = () => Infinity) {
    this.#db = db;
    this.#now = now;
  }

  set(id: LeaseId, exactly: number): void {
    const deadline = Math.ceil(exactly);
    this.#taken.delete(id);
    const stored = this.#stored(id);
    const padding = Math.max(0, Math.floor((deadline - this.#now()) * PADDING_RATIO));
    const isCovered = stored !== undefined && stored >= deadline && stored <= deadline + padding;
    const at = isCovered ? stored : stored !== undefined && stored < deadline ? deadline + padding : deadline;
    if (at > deadline) this.#exact.set(id, deadline);
    else this.#exact.delete(id);
    if (isCovered) return;
    const query = "INSERT INTO deadlines (lease, at) VALUES (?, ?) ON CONFLICT (lease) DO UPDATE SET at = excluded.at";
    this.#db.sql.exec(query, id, at);
  }

  settled(): Promise<void> {
    return this.#db.sync();
  }

  delete(id: LeaseId): void {
    this.#taken.delete(id);
    this.#exact.delete(id);
    this.#db.sql.exec("DELETE FROM deadlines WHERE lease = ?", id);
  }

  clear(): void {
    this.#taken.clear();
    this.#exact.clear();
    this.#db.sql.exec("DELETE FROM deadlines");
  }

  deadline(id: LeaseId): number | undefined {
    return this.#taken.has(id) ? undefined : (this.#exact.deadline(id) ?? this.#stored(id));
  }

  #stored(id: LeaseId): number | undefined {
    const [row] = this.#db.sql.exec("SELECT at FROM deadlines WHERE lease = ?", id).toArray();
    return row === undefined ? undefined : Number(row["at"]);
  }

  takeExpired(now: number): LeaseId | undefined {
    const stored = this.#firstStored();
    const exactAt = this.#exact.earliest() ?? Infinity;
    const id = (stored === undefined || exactAt < stored.at ? this.#exact.takeExpired(now) : undefined) ?? expiredBy(now, stored);
    if (id === undefined) return undefined;
    this.#taken.add(id);
    this.#exact.delete(id);
    return id;
  }

  earliest(): number | undefined {
    const first = Math.min(this.#exact.earliest() ?? Infinity, this.#firstStored()?.at ?? Infinity);
    return first === Infinity ? undefined : first;
  }

  /** The earliest stored deadline. If it is padded, the exact deadline also precedes all other rows. */
  #firstStored(): StoredDeadline | undefined {
    // Leases that are being revoked come first, so at most that many rows have to be skipped.
    const rows = this.#db.sql.exec("SELECT lease, at FROM deadlines ORDER BY at LIMIT ?", this.#taken.size + 1).toArray();
    const row = rows.find(({ lease }) => !this.#taken.has(String(lease)));
    return row === undefined ? undefined : { id: String(row["lease"]), at: Number(row["at"]) };
  }

  unstored(): Iterable<readonly [LeaseId, number]> {
    return []; // all deadlines are stored
  }
}

interface StoredDeadline {
  readonly id: LeaseId;
  readonly at: number;
}

const expiredBy = (now: number, stored: StoredDeadline | undefined): LeaseId | undefined =>
  stored !== undefined && stored.at <= now ? stored.id : undefined;
