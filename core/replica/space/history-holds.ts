/**
 * Keeps the history that etcd's clients need to resume their watches. They resume after the last event that they received, however old it
 * is, and many give up if that revision is compacted. Unrequested progress notifications are no alternative: they would reach programs
 * that expect an event in every response.
 */

/** Time for clients to reconnect. gRPC waits about two minutes between attempts at most. */
const RECONNECT_MS = 5 * 60_000;

/** What the members have reported to one leader. A hold lasts for one to two periods of `RECONNECT_MS`, unless it is repeated. */
export class HistoryHolds {
  #current = Infinity;
  /** A new leader does not know the holds of its predecessor, so it keeps everything for one period. */
  #previous = 0;
  #periodStart: number | undefined;

  /** Keeps the history from this revision on. */
  hold(revision: number): void {
    this.#current = Math.min(this.#current, revision);
  }

  /**
   * The oldest revision that is held; Infinity if none is. Call it regularly.
   * @param now on the monotonic clock, in milliseconds
   */
  oldest(now: number): number {
    this.#periodStart ??= now;
    if (now - this.#periodStart >= RECONNECT_MS) [this.#previous, this.#current, this.#periodStart] = [this.#current, Infinity, now];
    return Math.min(this.#previous, this.#current);
  }
}
