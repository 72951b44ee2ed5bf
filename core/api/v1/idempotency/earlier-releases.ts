/** Deduplication in clusters with members of earlier releases, and at the state-machine versions that record no replies. */
import { errTimeout, isReason } from "../../../errors.ts";
import { DEDUP_PREFIX } from "../../../recipes/dedup.ts";
import { keysUnder, txnOf } from "../../../recipes/requests.ts";
import type { CommandSession } from "../../../store/command.ts";
import { TENANT_STATE_VERSION } from "../../../store/state-machine-version.ts";
import { type Caller, nameOf } from "../../auth/caller.ts";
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

const REFRESH_INTERVAL_MS = 5_000;
/** The longest time for which a peer that does not respond delays a write. */
const REFRESH_WAIT_MS = 100;

/**
 * Tracks whether the other members know fingerprints that include headers. One that does not would refuse a retry as a different request.
 * The state-machine version does not show this, because log entries mean the same with either fingerprint.
 */
export class FingerprintSupport {
  readonly #services: V1Services;
  /** By member ID, as last reported. A member that has never responded counts as upgraded. */
  readonly #reported = new Map<string, boolean>();
  #refreshedAtMs = -Infinity;
  #refreshed: Promise<unknown> | undefined;

  constructor(services: V1Services) {
    this.#services = services;
  }

  /** Whether new records may have fingerprints that include headers. */
  async includesHeaders(): Promise<boolean> {
    const { member, host, factsOf } = this.#services;
    const peers = member.members().filter(({ id }) => id !== member.memberId);
    if (peers.length === 0) return true;
    if (member.store.rules < TENANT_STATE_VERSION) return false; // the oldest releases report no facts
    if (factsOf !== undefined && host.monotonicMs() - this.#refreshedAtMs >= REFRESH_INTERVAL_MS) {
      this.#refreshedAtMs = host.monotonicMs();
      const requests = peers.map(async ({ id }) => {
        const facts = await factsOf(id);
        if (facts !== undefined) this.#reported.set(id, facts.fingerprintsHeaders === true);
      });
      this.#refreshed = Promise.race([Promise.all(requests), host.sleep(REFRESH_WAIT_MS)]);
    }
    await this.#refreshed;
    return peers.every(({ id }) => this.#reported.get(id) !== false);
  }
}
