/** Admission policy of a proposer. None of this is replicated behaviour, so it may differ between members and releases. */
import { isQuorateError, errTooManyRequests } from "../errors.ts";
import type { StoreCommand, CommandSession } from "./command.ts";
import { shardsOf } from "./counters/counters.ts";
import { deletionCost, deletionsOf } from "./deletions.ts";
import { writableBy } from "./invariants.ts";
import { checkTxnCost, txnCost } from "./mvcc/txn-cost.ts";
import { checkOldValues, oldValuesCost } from "./old-values.ts";
import type { StoreState } from "./store-state.ts";

/** Estimates and limits the work that a command causes in one store. */
export class CommandCost {
  readonly #state: StoreState;

  constructor(state: StoreState) {
    this.#state = state;
  }

  /** The cost of applying a command on each member, in keys scanned. */
  estimate(command: StoreCommand): number {
    const { auth, versions, context } = this.#state;
    if (command.kind === "auth") return auth.costOf(command.change);
    if (command.kind === "add") return versions.count(shardsOf(command.key));
    const scanned = command.kind === "txn" ? txnCost(command, versions) : 0;
    return scanned + deletionCost(command, context) + oldValuesCost(command, versions);
  }

  /** Refuses a command that would block every member for too long. @throws QuorateError tooManyKeys, requestTooLarge */
  check(command: StoreCommand, session?: CommandSession): void {
    if (command.kind !== "txn") return;
    try {
      checkTxnCost(command, true, this.#state.versions);
      checkOldValues(command, this.#state.versions);
    } catch (error) {
      // A retry is not executed again, and refusing it would claim that the first attempt had no effect.
      if (session === undefined || !this.#isRetry(session)) throw error;
    }
  }

  #isRetry(session: CommandSession): boolean {
    try {
      return this.#state.sessions.repeated(session) !== undefined;
    } catch (error) {
      if (isQuorateError(error)) return true; // applying the command reports this error, after checking permissions
      throw error;
    }
  }

  /** Applies backpressure while watchers on this member lag, see `WatchHub.admit`. @throws QuorateError tooManyRequests */
  admitForWatchers(command: StoreCommand): void {
    const { parent, hub } = this.#state;
    parent?.state.namespaces.change(parent.name); // the next flush releases the admission, even if the command is never applied
    if (!hub.admit(() => writableBy(command, () => []))) throw errTooManyRequests();
  }

  /** Steps that change no data, but make applying the command faster. */
  prepare(command: StoreCommand): Iterable<void> {
    const { versions, context } = this.#state;
    return versions.prepareDeletion?.(deletionsOf(command, context)) ?? [];
  }
}
