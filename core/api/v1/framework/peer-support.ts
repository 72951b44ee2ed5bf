/** Tracks a capability of the other members that the state-machine version does not show, because log entries mean the same without it. */
import { TENANT_STATE_VERSION } from "../../../store/state-machine-version.ts";
import type { V1Services } from "./services.ts";

const REFRESH_INTERVAL_MS = 5_000;
/** The longest time for which a peer that does not respond delays a write. */
const REFRESH_WAIT_MS = 100;

/** A field of `MemberFacts`. */
type Capability = "fingerprintsHeaders" | "forwardsRequests" | "readsRecordOwners";

export class PeerSupport {
  readonly #services: V1Services;
  readonly #capability: Capability;
  readonly #isAssumed: boolean;
  /** By member ID, as last reported. */
  readonly #reported = new Map<string, boolean>();
  #refreshedAtMs = -Infinity;
  #refreshed: Promise<unknown> | undefined;

  /** @param isAssumed whether a member that has never responded counts as upgraded */
  constructor(services: V1Services, capability: Capability, isAssumed = true) {
    this.#isAssumed = isAssumed;
    this.#services = services;
    this.#capability = capability;
  }

  /** Whether all other members have the capability. Waits briefly for their reports if the last ones are old. */
  async current(): Promise<boolean> {
    const known = this.lastKnown();
    if (this.#refreshed === undefined) return known;
    await this.#refreshed;
    return this.lastKnown();
  }

  /** Like `current`, but new reports only count for later calls. */
  lastKnown(): boolean {
    const { member, host, factsOf } = this.#services;
    const peers = member.members().filter(({ id }) => id !== member.memberId);
    if (peers.length === 0) return true;
    if (member.store.rules < TENANT_STATE_VERSION) return false; // the oldest releases report no facts
    if (factsOf !== undefined && host.monotonicMs() - this.#refreshedAtMs >= REFRESH_INTERVAL_MS) {
      this.#refreshedAtMs = host.monotonicMs();
      const requests = peers.map(async ({ id }) => {
        const facts = await factsOf(id);
        if (facts !== undefined) this.#reported.set(id, facts[this.#capability] === true);
      });
      this.#refreshed = Promise.race([Promise.all(requests), host.sleep(REFRESH_WAIT_MS)]);
    }
    return peers.every(({ id }) => this.#reported.get(id) ?? this.#isAssumed);
  }
}
