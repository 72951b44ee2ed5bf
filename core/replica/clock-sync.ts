/**
 * Synchronises the store's clock (see store-clock.ts) across members and restarts. The leader stamps all commands, and followers poll it
 * for the time, so the next leader continues from there regardless of its own clock.
 *
 * After a restart of all members, the time continues from the log. While the due time is ahead of the command time, it is logged as the
 * sequence number of a reserved session, which every release can apply and which changes no key. That takes an entry every ten seconds,
 * until no session has been used for an hour and the command time can catch up.
 */
import { errNotLeader } from "../errors.ts";
import type { Term } from "../raft/types.ts";
import type { Command, CommandBody, CommandSession } from "../store/command.ts";
import { SESSION_IDLE_MS_MAX, isRequestSession } from "../store/sessions.ts";
import type { StateMachine } from "../store/state-machine.ts";
import type { Clock } from "./clock-port.ts";
import { StoreClock, type StoreTime } from "./store-clock.ts";

export interface ClockSyncOptions {
  readonly clock: Clock;
  /** Whether the platform keeps the wall clock right. The time of the store then follows it, also while the member sleeps. */
  readonly isClockRight: boolean;
  readonly store: Pick<StateMachine, "clockMs" | "sessions">;
  /** The term in which this member leads; null if it does not. */
  readonly leaderTerm: () => Term | null;
  /** Whether all entries of earlier terms are applied here. */
  readonly isCaughtUp: () => boolean;
  readonly propose: (command: CommandBody, session: CommandSession) => Promise<unknown>;
  /** See `Leadership.call`. */
  readonly callLeader: (request: unknown, here: () => Promise<unknown>) => Promise<unknown>;
  /** Runs a task in the background. Its errors are logged. */
  readonly background: (what: string, job: () => Promise<unknown>) => void;
  readonly onNotice: (level: "info" | "warn", message: string, details?: Record<string, unknown>) => void;
}

/** The session that contains the due time. Clients can only use printable characters. */
const DUE_TIME = "\u0001due time";
/** By how much the due time may go back if all members restart and their clocks were set back. */
const UNRECORDED_MS_MAX = 10_000;
/** How often followers poll the leader for the time. */
const POLL_INTERVAL_MS = 10_000;
/** Skew between the due time and the wall clock above which a warning is logged. */
const SKEW_MS_MAX = 60_000;

export class ClockSync {
  readonly #options: ClockSyncOptions;
  readonly #clock: StoreClock;
  /** Whether the clock continues the time of a leader. Otherwise every reading starts from the log and the wall clock. */
  #isRunning = false;
  /** The latest due time in the log. */
  #recordedMs = 0;
  /** Command time at which a client last used a session. */
  #sessionUsedMs = -Infinity;
  #polledAt = -Infinity;
  /** Whether the current skew was logged. */
  #loggedSkew = false;

  constructor(options: ClockSyncOptions) {
    this.#options = options;
    this.#clock = new StoreClock(options.clock);
  }

  /** See `Member.time`. */
  now(): StoreTime {
    const { clock, store, isClockRight, leaderTerm, isCaughtUp } = this.#options;
    const isLeader = leaderTerm() !== null && isCaughtUp();
    if (!this.#isRunning) {
      // No member measured the time since the last command, so fall back to the wall clock.
      this.#clock.set({ commandMs: 0, dueMs: clock.wallMs() });
      this.#isRunning = isLeader && !isClockRight;
    }
    this.#clock.atLeast({ commandMs: store.clockMs, dueMs: this.#recordedMs });
    const time = this.#clock.read();
    if (time.commandMs === time.dueMs) return time;
    if (!isClockRight && !(isLeader && time.commandMs - this.#sessionUsedMs > SESSION_IDLE_MS_MAX)) return time;
    this.#clock.catchUp();
    return this.#clock.read();
  }

  /** Whether the time for commands is known. A new leader may first have to apply what is in the log. */
  get isKnown(): boolean {
    return this.#isRunning || this.#options.store.clockMs > 0 || this.#options.isCaughtUp();
  }

  /** The time for a command that this member proposes as the leader. */
  stamp({ session }: { readonly session?: CommandSession | undefined }): number {
    const { commandMs } = this.now();
    if (session !== undefined) this.#sessionUsed(session, commandMs);
    return commandMs;
  }

  /** Called after each command that was applied here. */
  applied({ session }: Command): void {
    if (session !== undefined) this.#sessionUsed(session, this.#options.store.clockMs);
  }

  /** Called when the whole state was replaced. */
  restored(): void {
    for (const session of this.#options.store.sessions()) this.#sessionUsed(session, session.usedAt);
  }

  #sessionUsed({ client, sequence }: CommandSession, usedAt: number): void {
    if (client === DUE_TIME) this.#recordedMs = Math.max(this.#recordedMs, sequence);
    // Request IDs are always in use, and would keep the times of revisions behind for ever.
    else if (!isRequestSession(client)) this.#sessionUsedMs = Math.max(this.#sessionUsedMs, usedAt);
  }

  /** Returns the leader's time for a follower. @throws QuorateError notLeader if it is not known yet */
  answer(): StoreTime {
    const time = this.now();
    if (!this.#isRunning) throw errNotLeader();
    return time;
  }

  /** Call this several times a second. */
  tick(): void {
    const { clock, isClockRight, leaderTerm } = this.#options;
    if (isClockRight) return;
    const term = leaderTerm();
    if (term === null) return this.#pollLeader(clock.monotonicMs());
    this.#clock.followWall();
    const { commandMs, dueMs } = this.now();
    if (this.#isRunning) this.#compare(dueMs);
    if (this.#isRunning && dueMs - Math.max(commandMs, this.#recordedMs) >= UNRECORDED_MS_MAX) this.#record(dueMs, term);
  }

  /**
   * Logs when the wall clock of this machine is far from the due time, and when they agree again. One of them is wrong then, and only an
   * operator can know which: the time that the store took from the clock of its first leader is kept for ever.
   */
  #compare(dueMs: number): void {
    const { clock, onNotice } = this.#options;
    const aheadMs = dueMs - clock.wallMs();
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

  #record(dueMs: number, term: Term): void {
    const nothing = { kind: "leaseCheckpoint", remainingMs: [], term } as const;
    this.#options.background("recording the time", () => this.#options.propose(nothing, { client: DUE_TIME, sequence: dueMs }));
  }

  /** Fetches and adopts the leader's time. */
  #pollLeader(now: number): void {
    if (now - this.#polledAt < POLL_INTERVAL_MS) return;
    this.#polledAt = now;
    this.#options
      .callLeader({ time: true }, () => Promise.resolve(this.answer()))
      .then(
        (answer) => {
          const { commandMs, dueMs } = (answer ?? {}) as Partial<StoreTime>;
          if (this.#options.leaderTerm() !== null || !Number.isSafeInteger(commandMs) || !Number.isSafeInteger(dueMs)) return;
          this.#clock.set({ commandMs: commandMs!, dueMs: dueMs! });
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
