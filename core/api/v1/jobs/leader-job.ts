/** Background work of one store that follows its writes, in the two forms in which runtimes drive it. */
import type { RevisionRecord } from "../../../store/version-store-port.ts";

/** A job that runs on the leader only. Its state is in the store, so it can be dropped and created again at any time. */
export interface LeaderJob {
  /**
   * For long-lived processes, which call this several times a second. Starts the job while this member leads, and stops it otherwise. Between
   * ticks, the job reacts to writes by itself. Never throws, and costs almost nothing if the store has no work of this kind.
   */
  tick(): void;
  /** Abandons all work and timers, when the member shuts down. */
  stop(): void;
  /** For runtimes that sleep: whether a revision may give the job work, so that an alarm has to be set. Synchronous and cheap. */
  isConcernedBy(record: RevisionRecord): boolean;
  /** For runtimes that sleep: whether the store has anything that this job looks after. Reads at most one key. */
  readonly hasAny: boolean;
  /**
   * For runtimes that sleep, instead of `tick`: does the work that is due, including what becomes due while other work is in progress.
   * Resolves when nothing is in progress, and leaves no timer. Never rejects.
   * @param signal stops it from beginning more work; what has begun is finished
   * @returns when work is due next, by the store's clock; null if only a write can cause any
   */
  runDue(signal: AbortSignal): Promise<number | null>;
}
