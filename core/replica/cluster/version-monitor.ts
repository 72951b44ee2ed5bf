/**
 * Raises the state-machine version (core/store/state-machine-version.ts) after an upgrade. From then on, earlier releases cannot read the
 * log, so it waits
 *
 * - until every member, learners included, has published that it supports the newer version, and has not restarted since;
 * - and then for a hold time, during which the operator can still downgrade.
 *
 * The start of the hold time is in the cluster configuration (`MemberMeta.rulesSince`), so only a downgrade resets it, not a restart or a
 * change of leader. A new cluster does not wait, because it has no earlier release to return to.
 *
 * Nothing waits for `MINIMUM_STATE_VERSION`, because the transport admits no member that lacks it.
 */
import { FIRST_STATE_VERSION, MINIMUM_STATE_VERSION } from "../../store/state-machine-version.ts";
import type { StateMachine } from "../../store/state-machine.ts";
import { ALWAYS, type Consensus, type ConsensusMember } from "../consensus/consensus-port.ts";

export interface VersionMonitorOptions {
  readonly consensus: Consensus;
  readonly store: Pick<StateMachine, "rules">;
  /** Time of the store in milliseconds. */
  readonly storeMs: () => number;
  /** The newest version that may take effect. */
  readonly newest: number;
  /** See `ReplicaOptions.upgradeHoldMs`. */
  readonly holdMs: number;
  /** Proposes a newer version. */
  readonly raise: (rules: number) => Promise<unknown>;
  /** Runs a job that nobody waits for, and logs its failure. */
  readonly background: (what: string, job: () => Promise<unknown>) => void;
  readonly onNotice: (level: "info" | "warn", message: string, details?: Record<string, unknown>) => void;
}

const CHECK_INTERVAL_MS = 1_000;
/** Retry interval in case the proposal was lost. */
const RETRY_MS = 10_000;

/** How far the upgrade to a newer version has come. */
type Upgrade =
  /** The members do not all support a newer version. */
  | { readonly state: "none" }
  /** They do, but may still return to the earlier release. `endsAtMs` is by the store's clock, and infinite for an endless hold. */
  | { readonly state: "held"; readonly version: number; readonly endsAtMs: number }
  | { readonly state: "due"; readonly version: number };

/** Decides when a newer version takes effect, while this member leads. */
export class VersionMonitor {
  readonly #options: VersionMonitorOptions;
  /** The active version at the last check; null before the first. */
  #activeVersion: number | null = null;
  #checkedAt = -Infinity;
  #raisedAt = -Infinity;
  #raisingToMinimum: Promise<unknown> | undefined;
  /** The last version announced in the log, to announce each only once. */
  #announced = FIRST_STATE_VERSION;

  constructor(options: VersionMonitorOptions) {
    this.#options = options;
  }

  /** @param now time of the monotonic clock in milliseconds @param leading whether this member leads */
  tick(now: number, leading: boolean): void {
    // The first clients of a new cluster should already get the newest version.
    const mayBeNew = leading && this.#options.store.rules < this.#options.newest;
    if (!mayBeNew && now - this.#checkedAt < CHECK_INTERVAL_MS) return;
    this.#checkedAt = now;
    this.#logRaised();
    if (leading && now - this.#raisedAt >= RETRY_MS) this.#advance(now);
  }

  /** Proposes `MINIMUM_STATE_VERSION`, once for all who wait for it. Any member may do this. @throws QuorateError as a write does */
  raiseToMinimum(): Promise<unknown> {
    return (this.#raisingToMinimum ??= this.#options.raise(MINIMUM_STATE_VERSION).finally(() => (this.#raisingToMinimum = undefined)));
  }

  /** See `MemberStatus.upgradeHoldEndsAt`. */
  holdEndsAt(): number | undefined {
    const { consensus, store, newest, holdMs } = this.#options;
    if (store.rules >= newest || holdMs === Infinity) return undefined;
    const support = this.#newerSupport(consensus.members());
    const isNewCluster = support?.sinceMs === ALWAYS;
    return support === undefined || isNewCluster ? undefined : Math.ceil(support.sinceMs + holdMs);
  }

  #advance(now: number): void {
    const { consensus, store, raise } = this.#options;
    const members = consensus.members();
    const upgrade = this.#upgradeOf(members);
    const isReady = upgrade.state !== "none" && this.#areRunning(members);
    if (isReady && upgrade.state === "due") this.#start(now, () => raise(upgrade.version));
    else if (store.rules < MINIMUM_STATE_VERSION) this.#start(now, () => this.raiseToMinimum());
    else if (isReady && upgrade.state === "held") this.#announce(upgrade.version, upgrade.endsAtMs);
  }

  #start(now: number, raise: () => Promise<unknown>): void {
    this.#raisedAt = now;
    this.#options.background("raising the state-machine version", raise);
  }

  #upgradeOf(members: readonly ConsensusMember[]): Upgrade {
    const { storeMs, holdMs } = this.#options;
    const support = this.#newerSupport(members);
    if (support === undefined) return { state: "none" };
    const endsAtMs = support.sinceMs + holdMs;
    if (storeMs() >= endsAtMs) return { state: "due", version: support.version };
    return { state: "held", version: support.version, endsAtMs };
  }

  /** The newest version that all members support, and the time since which they do; undefined unless it is newer than the active one. */
  #newerSupport(members: readonly ConsensusMember[]): { readonly version: number; readonly sinceMs: number } | undefined {
    const { store, newest } = this.#options;
    const havePublished = members.length > 0 && members.every(({ meta }) => typeof meta.rulesSince === "number");
    const version = Math.min(newest, ...members.map(({ meta }) => meta.rules ?? FIRST_STATE_VERSION));
    if (!havePublished || version <= store.rules) return undefined;
    return { version, sinceMs: Math.max(...members.map(({ meta }) => meta.rulesSince!)) };
  }

  /** Whether the start that each member has published is the one that responds. It may have been restarted with an earlier release. */
  #areRunning(members: readonly ConsensusMember[]): boolean {
    const { consensus } = this.#options;
    const progress = consensus.raftStatus()?.progress ?? {};
    return members.every(({ id, meta }) => {
      const peer = progress[id];
      return id === consensus.identity.memberId || (peer?.active === true && peer.boot === meta.boot);
    });
  }

  #announce(rules: number, endsAtMs: number): void {
    if (this.#announced === rules || endsAtMs === Infinity) return;
    this.#announced = rules;
    const hours = Math.ceil((endsAtMs - this.#options.storeMs()) / 3_600_000);
    this.#options.onNotice("info", `members can return to the earlier release for another ${hours} h`, { rules });
  }

  #logRaised(): void {
    const { consensus, store, onNotice } = this.#options;
    const before = this.#activeVersion;
    this.#activeVersion = store.rules;
    if (before === null || before === store.rules) return;
    this.#raisedAt = -Infinity;
    if (store.rules <= MINIMUM_STATE_VERSION) return; // a hold may follow
    // In a new cluster, no member has run an earlier release, and one that joins has published nothing yet.
    if (consensus.members().every(({ meta }) => (meta.rulesSince ?? ALWAYS) === ALWAYS)) return;
    onNotice("info", "the upgrade is complete: members can no longer return to the earlier release", { rules: store.rules });
  }
}
