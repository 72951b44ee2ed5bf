/**
 * Keeps a member that has missed a revocation from writing with the revoked credentials.
 *
 * A call to the leader names the log index at which its credentials were checked. The leader refuses it if a later entry may have changed
 * access. The sender then applies that entry, checks again, and repeats the call. All other calls need no additional round trip.
 *
 * The leader need not confirm that it still leads: if a newer one has committed a revocation, it can commit nothing more in its term.
 */
import { QuorateError, errNoLeader, isReason } from "../errors.ts";
import type { Index, Term } from "../raft/types.ts";
import type { ConsensusStatus } from "./consensus/consensus-port.ts";
import type { CredentialCheck } from "./member.ts";

/** When the credentials of a call were checked. See docs/formats/peer.md. */
export interface CheckedAt {
  /** The last entry that the sender had applied. */
  readonly index: Index;
  /**
   * The term whose leader has already refused this call. It does not do so again: further changes are newer than the call, and frequent
   * revocations would otherwise block all writes.
   */
  readonly term?: Term;
}

export interface AccessChecksOptions {
  readonly status: () => Pick<ConsensusStatus, "term" | "applied" | "accessIndex">;
  /** See `Proposals.untilApplied`. */
  readonly untilApplied: (index: Index) => Promise<void>;
}

/** Both ends of these checks on one member. */
export class AccessChecks {
  readonly #options: AccessChecksOptions;

  constructor(options: AccessChecksOptions) {
    this.#options = options;
  }

  /** On the leader: whether it has applied every change of access that can have been confirmed to a client. */
  get isCurrent(): boolean {
    const { applied, accessIndex = 0 } = this.#options.status();
    return applied >= accessIndex;
  }

  /** On the leader: refuses a call whose credentials may have been revoked since they were checked. @throws QuorateError behind */
  admit(checked: CheckedAt): void {
    const { term, accessIndex = 0 } = this.#options.status();
    if (checked.index >= accessIndex || checked.term === term) return;
    throw new QuorateError("unavailable", "behind", "access has changed since the credentials were checked", { accessIndex, term });
  }

  /**
   * Checks credentials and sends a call, until the leader admits it.
   * @throws QuorateError the error of the check or the call; noLeader if this member does not catch up in time
   */
  async send<T>(check: CredentialCheck, call: (checked: CheckedAt) => Promise<T>): Promise<T> {
    const { status, untilApplied } = this.#options;
    let refusal: Pick<CheckedAt, "term"> = {};
    for (;;) {
      check();
      try {
        return await call({ ...refusal, index: status().applied });
      } catch (error) {
        if (!isReason(error, "behind")) throw error;
        const { accessIndex, term } = error.details;
        if (typeof accessIndex !== "number" || typeof term !== "number") throw error;
        await untilApplied(accessIndex);
        if (status().applied < accessIndex) throw errNoLeader();
        refusal = { term };
      }
    }
  }
}
