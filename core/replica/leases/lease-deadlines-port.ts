/**
 * Port: the expiry times of leases, on the leader's clock. `LeaseClock` keeps them in memory, and a new leader starts every lease afresh: a
 * change of leader can extend leases but never shorten them. Platforms on which the member sleeps between requests store them instead. Both
 * pass the same tests: test/support/contracts/lease-deadlines-port.ts.
 */
import type { LeaseId } from "../../store/command.ts";

/** When each lease expires. */
export interface LeaseDeadlines {
  /** Whether deadlines survive a restart. If so, a member that becomes leader keeps them instead of starting every lease afresh. */
  readonly areStored: boolean;
  /** Sets or renews the deadline of a lease. @param deadline on the leader's clock, in milliseconds */
  set(id: LeaseId, deadline: number): void;
  /** Resolves when all deadlines set so far are as durable as the leases. Returns undefined if they already are. */
  settled(): Promise<void> | undefined;
  delete(id: LeaseId): void;
  clear(): void;
  /** The deadline of a lease; undefined if it has none. */
  deadline(id: LeaseId): number | undefined;
  /** Removes and returns the lease that expired first, if any has expired by `now`. `set` adds it again. */
  takeExpired(now: number): LeaseId | undefined;
  /** When to check for expired leases next. This may be earlier than the first deadline; undefined if there are no leases. */
  earliest(): number | undefined;
  /** Every lease whose deadline is lost in a restart, with that deadline, in no particular order. They may change while this is read. */
  unstored(): Iterable<readonly [LeaseId, number]>;
}
