/** Deduplication at the state-machine versions that record no replies. */
import { errTimeout, isReason } from "../../../errors.ts";
import { DEDUP_PREFIX } from "../../../recipes/dedup.ts";
import { keysUnder, txnOf } from "../../../recipes/requests.ts";
import type { CommandSession } from "../../../store/command.ts";
import { type Caller, nameOf } from "../../../access/caller.ts";
import type { V1Services } from "../framework/services.ts";

/** Before version 6, request IDs need dedup keys too. A user who may not write them gets `refuseRepeat`. */
export function mayWriteDedupKeys({ member }: V1Services, caller: Caller): boolean {
  return member.store.auth.permits(nameOf(caller), "write", keysUnder(DEDUP_PREFIX));
}

/**
 * Detects a repeat that would double an effect, where no reply can be recorded.
 * @throws QuorateError timeout for every delivery but the first
 */
export async function refuseRepeat({ member, randomBytes }: V1Services, session: CommandSession): Promise<void> {
  // The store accepts only the first sequence number of the session.
  const sequence = 1 + randomBytes(6).reduce((number, byte) => number * 256 + byte, 0);
  try {
    await member.propose({ kind: "txn", ...txnOf([], []) }, { session: { ...session, sequence } });
  } catch (error) {
    throw isReason(error, "keyReused") ? errTimeout() : error;
  }
}
