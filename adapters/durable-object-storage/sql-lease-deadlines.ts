/**
 * Lease deadlines, stored in the tables and based on a clock that continues while the object sleeps. That of an expired lease remains until
 * the lease is revoked, so that a crash in between cannot make it permanent. Pending revocations are tracked only in memory.
 *
 * The platform charges for each written row. A renewal therefore stores a padded deadline, so that the next renewal needs no write. The
 * exact deadline is in memory. If the object sleeps before that deadline, the lease expires at the padded one.
 */
import { LeaseClock } from "../../core/replica/leases/lease-clock.ts";
import type { LeaseDeadlines } from "../../core/replica/leases/lease-deadlines-port.ts";
import type { LeaseId } from "../../core/store/command.ts";
import { DEADLINES, DUE, NUMBER_BYTES, endOf, numberAt, sortable, wholeSection } from "./entries.ts";
import type { Tables } from "./tables.ts";

/** Maximum padding of a stored deadline, as a fraction of the remaining time. Clients renew after a third of the TTL. */
const PADDING_RATIO = 0.5;

export class SqlLeaseDeadlines implements LeaseDeadlines {
  readonly areStored = true;
  readonly #tables: Tables;
  readonly #now: () => number;
  /** Expired leases that `takeExpired` has returned. */
  readonly #taken = new Set<LeaseId>();
  /** Exact deadlines of the leases whose stored deadline is padded. */
  readonly #exact = new LeaseClock();
  /** All entries of DUE below this key are taken. Valid until the tables are loaded again. */
  #untaken = { from: DUE, loads: 0 };

  /** @param now the clock of the deadlines. Without it, exact deadlines are stored */
  constructor(tables: Tables, now: () => number = () => Infinity) {
    this.#tables = tables;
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
    const due = dueKey(id, at);
    if (due < this.#untaken.from) this.#untaken.from = due;
    if (isCovered) return;
    if (stored !== undefined) this.#tables.delete(dueKey(id, stored));
    this.#tables.set(due, "");
    this.#tables.set(DEADLINES + id, String(at));
  }

  settled(): Promise<void> {
    return this.#tables.sync();
  }

  delete(id: LeaseId): void {
    this.#taken.delete(id);
    this.#exact.delete(id);
    const stored = this.#stored(id);
    if (stored === undefined) return;
    this.#tables.delete(dueKey(id, stored));
    this.#tables.delete(DEADLINES + id);
  }

  clear(): void {
    this.#taken.clear();
    this.#exact.clear();
    for (const section of [DUE, DEADLINES]) this.#tables.clear(wholeSection(section));
  }

  deadline(id: LeaseId): number | undefined {
    return this.#taken.has(id) ? undefined : (this.#exact.deadline(id) ?? this.#stored(id));
  }

  #stored(id: LeaseId): number | undefined {
    const at = this.#tables.get(DEADLINES + id);
    return at === undefined ? undefined : Number(at);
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

  /** The earliest stored deadline. If it is padded, the exact deadline also precedes all other stored ones. */
  #firstStored(): StoredDeadline | undefined {
    const { loads } = this.#tables;
    if (this.#untaken.loads !== loads) this.#untaken = { from: DUE, loads };
    for (;;) {
      const [key] = this.#tables.first({ from: this.#untaken.from, to: endOf(DUE) }) ?? [];
      if (key === undefined) return undefined;
      const id = key.slice(1 + NUMBER_BYTES);
      if (!this.#taken.has(id)) return { id, at: numberAt(key, 1) };
      this.#untaken.from = `${key}\0`;
    }
  }

  unstored(): Iterable<readonly [LeaseId, number]> {
    return []; // all deadlines are stored
  }
}

interface StoredDeadline {
  readonly id: LeaseId;
  readonly at: number;
}

const dueKey = (id: LeaseId, at: number): string => DUE + sortable(at) + id;

const expiredBy = (now: number, stored: StoredDeadline | undefined): LeaseId | undefined =>
  stored !== undefined && stored.at <= now ? stored.id : undefined;
