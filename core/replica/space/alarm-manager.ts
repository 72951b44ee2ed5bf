/**
 * Raises alarms automatically: NOSPACE when a write does not fit, and CORRUPT when a member's state differs from the leader's. Alarms are
 * replicated commands, so they survive a restart. An operator can disarm them at any time. A member disarms its own NOSPACE alarm once
 * enough space has been free for a while.
 */
import { HASH_CHECK_INTERVAL_MS, DISARM_DELAY_MS } from "../limits.ts";
import type { Term } from "../../raft/types.ts";
import type { Member } from "../member.ts";
import type { HashMismatch } from "../../store/hash-mark.ts";
import type { StateMachine } from "../../store/state-machine.ts";

export interface AlarmManagerOptions {
  readonly store: StateMachine;
  readonly memberId: () => string;
  readonly propose: Member["propose"];
  /** Runs a task in the background. Its errors are logged. */
  readonly background: (what: string, job: () => Promise<unknown>) => void;
  readonly onNotice: (level: "info" | "warn", message: string, details?: Record<string, unknown>) => void;
}

/** Raises this member's alarms in one keyspace. */
export class AlarmManager {
  readonly #options: AlarmManagerOptions;
  #raising = false;
  /** Whether this member raised its NOSPACE alarm itself, rather than a client on its behalf. */
  #isSelfRaised = false;
  /** Whether the alarm was active at the last check; null before the first. */
  #wasRaised: boolean | null = null;
  /** Since when enough space has been free, on the monotonic clock; null while the store is full. */
  #freeSince: number | null = null;
  #comparedAt = 0;

  constructor(options: AlarmManagerOptions) {
    this.#options = options;
    options.store.onHashMismatch((mismatch) => this.#raiseCorrupt(mismatch));
  }

  /** Raises the NOSPACE alarm after a write was refused for lack of space, unless it is raised already. */
  raiseNoSpace(why: string): void {
    const { store, memberId, propose, background, onNotice } = this.#options;
    if (this.#isRaised || this.#raising) return;
    this.#raising = true;
    this.#isSelfRaised = true;
    this.#freeSince = null;
    onNotice("warn", `${why}: writes are refused until space is freed`, {
      quotaBytes: store.quotaBytes,
      sizeBytes: store.sizeBytes(),
    });
    background("raising the alarm NOSPACE", async () => {
      try {
        await propose({ kind: "alarm", action: "activate", alarm: { memberId: memberId(), alarm: "nospace" } });
      } finally {
        this.#raising = false;
      }
    });
  }

  get #isRaised(): boolean {
    const { store, memberId } = this.#options;
    return store.alarms().some((alarm) => alarm.alarm === "nospace" && alarm.memberId === memberId());
  }

  /**
   * Disarms this member's NOSPACE alarm once space has been free for a while. Until then an operator can see and disarm it, as in etcd.
   * @param now time of the monotonic clock in milliseconds
   */
  disarmNoSpace(now: number, hasSpace: boolean): void {
    const { memberId, propose, background, onNotice } = this.#options;
    const isRaised = this.#isRaised;
    // An alarm from before a restart counts as its own: an operator may have freed space or raised the quota in the meantime.
    if (isRaised && (this.#wasRaised === null || (!this.#wasRaised && !hasSpace))) this.#isSelfRaised = true;
    this.#wasRaised = isRaised;
    if (!isRaised || !hasSpace || !this.#isSelfRaised) {
      this.#freeSince = null;
      return;
    }
    this.#freeSince ??= now;
    if (now - this.#freeSince < DISARM_DELAY_MS) return;
    this.#freeSince = null;
    onNotice("info", "space is available again: disarming the alarm NOSPACE");
    const alarm = { memberId: memberId(), alarm: "nospace" } as const;
    background("disarming the alarm NOSPACE", () => propose({ kind: "alarm", action: "deactivate", alarm }));
  }

  /** Disarms the NOSPACE alarms of removed members, which nobody else would. If the store is still full, the next write raises one again. */
  disarmRemoved(isRemoved: (memberId: string) => boolean): void {
    const { store, propose, background } = this.#options;
    for (const alarm of store.alarms()) {
      if (alarm.alarm !== "nospace" || !isRemoved(alarm.memberId)) continue;
      background("disarming the alarm of a removed member", () => propose({ kind: "alarm", action: "deactivate", alarm }));
    }
  }

  /**
   * Makes all members compare their states, once a minute. Called by the leader.
   *
   * This takes two commands. At the first, each member records the hash of its state; the second carries the leader's hash. Since the log
   * orders them, all members compare the state at the same index, and none has to wait for another.
   * @param now time of the monotonic clock in milliseconds
   */
  compareStates(term: Term, now: number): void {
    const { store, propose, background } = this.#options;
    if (now - this.#comparedAt < HASH_CHECK_INTERVAL_MS) return;
    if (store.alarms().some(({ alarm }) => alarm === "corrupt")) return; // the difference is known, and writes are refused
    this.#comparedAt = now;
    background("comparing the members' states", async () => {
      const { result } = await propose({ kind: "hashMark", term });
      if (result.index > 0) await propose({ kind: "hashVerify", index: result.index, hash: result.hash, term });
    });
  }

  /** Raises the CORRUPT alarm. As in etcd, it stops all writes until an operator has decided which state is right. */
  #raiseCorrupt({ index, expected, own }: HashMismatch): void {
    const { memberId, propose, background, onNotice } = this.#options;
    onNotice("warn", "the state of this member differs from the leader's: raising the alarm CORRUPT", { index, expected, own });
    const alarm = { memberId: memberId(), alarm: "corrupt" } as const;
    background("raising the alarm CORRUPT", () => propose({ kind: "alarm", action: "activate", alarm }));
  }
}
