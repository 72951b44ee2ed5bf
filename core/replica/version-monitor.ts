/**
 * Raises the rules of the state machine (core/store/state-machine-version.ts) after an upgrade. From then on, members of earlier releases can no longer read
 * the log, so it waits
 *
 * - until every member, learners included, has published that its release knows the newer rules, and still runs that start;
 * - and until that has been so for a while, so that the operator can return to the earlier release if the new one disappoints.
 *
 * That time is part of the cluster configuration (`MemberMeta.rulesSince`), so that neither restarts nor changes of leader begin it anew.
 * A member that returns to an earlier release does. A new cluster does not wait, because it has no earlier release to return to.
 */
import { FIRST_RULES } from "../store/state-machine-version.ts";
import type { StateMachine } from "../store/state-machine.ts";
import { ALWAYS, type Consensus, type ConsensusMember } from "./consensus-port.ts";

export interface RulesKeeperOptions {
  readonly consensus: Consensus;
  readonly store: Pick<StateMachine, "rules">;
  /** Time of the store in milliseconds. */
  readonly storeMs: () => number;
  /** The newest rules that may take effect. */
  readonly newest: number;
  /** Rules up to these take effect as soon as every member knows them. */
  readonly atOnce: number;
  /** See `ReplicaOptions.upgradeHoldMs`. */
  readonly holdMs: number;
  /** Proposes newer rules in the background. */
  readonly raise: (rules: number) => void;
  readonly onNotice: (level: "info" | "warn", message: string, details?: Record<string, unknown>) => void;
}

const CHECK_INTERVAL_MS = 1_000;
/** Time after which the newer rules are proposed again, if the proposal was lost. */
const AGAIN_MS = 10_000;

/** Decides when newer rules take effect, while this member leads. */
export class RulesKeeper {
  readonly #options: RulesKeeperOptions;
  /** The rules in force at the last look; null before the first. */
  #inForce: number | null = null;
  #checkedAt = -Infinity;
  #raisedAt = -Infinity;
  /** The announced rules, so that they are announced once. */
  #announced = FIRST_RULES;

  constructor(options: RulesKeeperOptions) {
    this.#options = options;
  }

  /** @param now time of the monotonic clock in milliseconds @param leading whether this member leads */
  tick(now: number, leading: boolean): void {
    // The first clients of a new cluster should get the newest rules already.
    const mayBeNew = leading && this.#options.store.rules === FIRST_RULES;
    if (!mayBeNew && now - this.#checkedAt < CHECK_INTERVAL_MS) return;
    this.#checkedAt = now;
    this.#noticeRaised();
    const { consensus, store, storeMs, newest, atOnce, holdMs, raise } = this.#options;
    const members = consensus.members();
    const since = Math.max(...members.map(({ meta }) => meta.rulesSince ?? Infinity));
    const leftMs = since + holdMs - storeMs();
    const known = Math.min(newest, ...members.map(({ meta }) => meta.rules ?? FIRST_RULES));
    const isUrgent = leftMs > 0 && store.rules < Math.min(known, atOnce);
    const next = isUrgent ? Math.min(known, atOnce) : known;
    if (!leading || next <= store.rules || now - this.#raisedAt < AGAIN_MS || !this.#areRunning(members)) return;
    if (leftMs > 0 && !(isUrgent && Number.isFinite(since))) return this.#announce(next, leftMs);
    this.#raisedAt = now;
    raise(next);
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

  #announce(rules: number, leftMs: number): void {
    if (this.#announced === rules || !Number.isFinite(leftMs)) return;
    this.#announced = rules;
    const hours = Math.ceil(leftMs / 3_600_000);
    this.#options.onNotice("info", `members can return to the earlier release for another ${hours} h`, { rules });
  }

  #noticeRaised(): void {
    const { consensus, store, onNotice } = this.#options;
    const before = this.#inForce;
    this.#inForce = store.rules;
    if (before === null || before === store.rules) return;
    if (consensus.members().every(({ meta }) => meta.rulesSince === ALWAYS)) return; // a new cluster
    onNotice("info", "the upgrade is complete: members can no longer return to the earlier release", { rules: store.rules });
  }
}
