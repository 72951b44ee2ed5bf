/**
 * Synchronises the store's clock (see store-clock.ts) across members and restarts. The leader stamps all commands, and followers poll it
 * for the time, so the next leader continues from there regardless of its own clock.
 * After a restart of all members, the time is that of the wall clock, or that of the last command if it is later.
 */
import { errNotLeader } from "../errors.ts";
import type { Term } from "../raft/types.ts";
import type { StateMachine } from "../store/state-machine.ts";
import type { Clock } from "./clock-port.ts";
import { StoreClock } from "./store-clock.ts";

export interface ClockSyncOptions {
  readonly clock: Clock;
  /** Whether the platform keeps the wall clock right. The time of the store then follows it, also while the member sleeps. */
  readonly isClockRight: boolean;
  readonly store: Pick<StateMachine, "clockMs">;
  /** The term in which this member leads; null if it does not. */
  readonly leaderTerm: () => Term | null;
  /** Whether all entries of earlier terms are applied here. */
  readonly isCaughtUp: () => boolean;
  /** See `Leadership.call`. */
  readonly callLeader: (request: unknown, here: () => Promise<unknown>) => Promise<unknown>;
  readonly onNotice: (level: "info" | "warn", message: string, details?: Record<string, unknown>) => void;
}

/** The leader's answer to a poll. Both fields are the store's time. A member of 0.10 needs both, and may answer an earlier `commandMs`. */
interface TimeAnswer {
  readonly commandMs: number;
  readonly dueMs: number;
}

/** How often followers poll the leader for the time. */
const POLL_INTERVAL_MS = 10_000;
/** Skew between the store's time and the wall clock above which a warning is logged. */
const SKEW_MS_MAX = 60_000;

export class ClockSync {
  readonly #options: ClockSyncOptions;
  readonly #clock: StoreClock;
  /** Whether the clock continues the time of a leader. Otherwise every reading starts from the log and the wall clock. */
  #isRunning = false;
  #polledAt = -Infinity;
  /** Whether the current skew was logged. */
  #loggedSkew = false;

  constructor(options: ClockSyncOptions) {
    this.#options = options;
    this.#clock = new StoreClock(options.clock);
  }

  /** See `Member.time`. */
  now(): number {
    const { clock, store, isClockRight, leaderTerm, isCaughtUp } = this.#options;
    if (!this.#isRunning) {
      // No member measured the time since the last command, so fall back to the wall clock.
      this.#clock.set(clock.wallMs());
      this.#isRunning = leaderTerm() !== null && isCaughtUp() && !isClockRight;
    }
    return this.#clock.read(store.clockMs);
  }

  /** Returns the leader's time for a follower. @throws QuorateError notLeader if it is not known yet */
  answer(): TimeAnswer {
    const nowMs = this.now();
    if (!this.#isRunning) throw errNotLeader();
    return { commandMs: nowMs, dueMs: nowMs };
  }

  /** Call this several times a second. */
  tick(): void {
    const { clock, isClockRight, leaderTerm } = this.#options;
    if (isClockRight) return;
    if (leaderTerm() === null) return this.#pollLeader(clock.monotonicMs());
    this.#clock.followWall();
    const nowMs = this.now();
    if (this.#isRunning) this.#compare(nowMs);
  }

  /**
   * Logs when the wall clock of this machine is far from the store's time, and when they agree again. One of them is wrong then, and only an
   * operator can know which: the time that the store took from the clock of its first leader is kept for ever.
   */
  #compare(nowMs: number): void {
    const { clock, onNotice } = this.#options;
    const aheadMs = nowMs - clock.wallMs();
    const apartMs = Math.abs(aheadMs);
    // Hysteresis, so that a skew near the threshold is not logged repeatedly.
    if (apartMs >= SKEW_MS_MAX / (this.#loggedSkew ? 2 : 1) === this.#loggedSkew) return;
    this.#loggedSkew = !this.#loggedSkew;
    if (!this.#loggedSkew) return onNotice("info", "the clock of this machine and that of the cluster agree again");
    const remedy = "If the clock of a machine is wrong, correct it";
    onNotice(
      "warn",
      aheadMs > 0
        ? `the clock of the cluster is ${inWords(apartMs)} ahead of this machine's. It is never set back, but runs a tenth slower until they ` +
            `agree, and schedules follow it: they come at the wrong time of day. ${remedy}. If all are right, the first one was wrong when ` +
            "the cluster began: copy the keys to a new cluster, and write the schedules again"
        : `the clock of this machine is ${inWords(apartMs)} ahead of that of the cluster, which follows its leader's. ${remedy}`,
      { aheadMs },
    );
  }

  /** Fetches and adopts the leader's time. */
  #pollLeader(now: number): void {
    if (now - this.#polledAt < POLL_INTERVAL_MS) return;
    this.#polledAt = now;
    this.#options
      .callLeader({ time: true }, () => Promise.resolve(this.answer()))
      .then(
        (answer) => {
          const { dueMs } = (answer ?? {}) as Partial<TimeAnswer>;
          if (this.#options.leaderTerm() !== null || !Number.isSafeInteger(dueMs)) return;
          this.#clock.set(dueMs!);
          this.#isRunning = true;
          this.#compare(dueMs!);
        },
        () => {}, // there is no leader now, or it has the first release
      );
  }
}

function inWords(ms: number): string {
  const minutes = Math.round(ms / 60_000);
  if (minutes < 120) return `${minutes} min`;
  return minutes < 48 * 60 ? `${Math.round(minutes / 60)} hours` : `${Math.round(minutes / 60 / 24)} days`;
}
