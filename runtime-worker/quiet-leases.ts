/** A shared lease costs three rows and an alarm. So an object that wakes up uses an existing one without renewing it. */
import { isReason } from "../core/errors.ts";
import type { LeasePolicy } from "../core/recipes/session/shared-lease.ts";
import type { Replica } from "../core/replica/replica.ts";
import type { LeaseId } from "../core/store/command.ts";

export class QuietLeases implements LeasePolicy {
  readonly #replica: Replica;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  async canReuse(id: LeaseId, ttlSeconds: number, neededMs: number): Promise<boolean> {
    if (this.#replica.store.lease(id)?.ttlSeconds !== ttlSeconds) return false;
    try {
      return (await this.#replica.leaseRemainingSeconds(id)) * 1_000 >= neededMs;
    } catch (error) {
      if (isReason(error, "leaseNotFound")) return false;
      throw error;
    }
  }
}
