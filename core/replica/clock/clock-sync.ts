/**
 * Synchronises the store's clock (see store-clock.ts) across members and restarts. Followers poll the leader for the time, and report their
 * wall clocks to it. The leader follows the median of all wall clocks, so a minority of wrong ones has no effect, whichever member leads.
 * After a restart of all members, the time begins at the wall clocks, so reads and writes wait until the leader has compared them.
 */
import { errNotLeader } from "../../errors.ts";
import type { NodeId, Term } from "../../raft/types.ts";
import { type ClockCorrections, SLOW_RATE, timeOfDay } from "../../store/clock-corrections.ts";
import type { StateMachine } from "../../store/state-machine.ts";
import type { Clock } from "../clock-port.ts";
import { ClockRecorder, type ClockRecorderOptions } from "./clock-recorder.ts";
import { StoreClock } from "./store-clock.ts";

export interface ClockSyncOptions extends Pick<ClockRecorderOptions, "write"> {
  readonly clock: Clock;
  /** Whether the platform keeps the wall clock right. The time of the store then follows it, also while the member sleeps. */
  readonly isClockRight: boolean;
  readonly store: Pick<StateMachine, "clockMs" | "clockCorrections">;
  readonly term: () => Term;
  /** The term in which this member leads; null if it does not. */
  readonly leaderTerm: () => Term | null;
  /** Whether all entries of earlier terms are applied here. */
  readonly isCaughtUp: () => boolean;
  readonly memberCount: () => number;
  /** See `Leadership.call`. */
  readonly callLeader: (request: unknown, here: () => Promise<unknown>) => Promise<unknown>;
  readonly onNotice: (level: "info" | "warn", message: string, details?: Record<string, unknown>) => void;
}

/** The leader's answer to a poll. */
interface TimeAnswer {
  /** The timestamp. Both times are missing while the leader waits for the first reports. */
  readonly dueMs?: number;
  /** The time of day. A leader that omits it uses the timestamp as such. */
  readonly timeMs?: number;
  /** When it was sent: the leader's term, and its monotonic clock. */
  readonly term: Term;
  readonly at: number;
}

/** A follower's reaction to an answer. A poll can wait for a leader for seconds, so a reading that it carried would be of unknown age. */
interface Report extends Pick<TimeAnswer, "term" | "at"> {
  readonly wallMs: number;
}

/** The state of a leader in one term. */
interface Leading {
  readonly term: Term;
  /** On the monotonic clock. */
  readonly since: number;
  /** By follower: its wall clock, and when that was read, on the monotonic clock. */
  readonly reports: Map<NodeId, { readonly wallMs: number; readonly at: number }>;
  readonly recorder: ClockRecorder;
}

/** How often followers poll the leader for the time. */
const POLL_INTERVAL_MS = 10_000;
/** For how long a report counts, and a new leader waits for the first ones. */
const REPORT_MS = 2.5 * POLL_INTERVAL_MS;
/** A report counts if it arrives this soon after the answer. The leader prefers its own clock if that is as close as this to the median. */
const AGREEMENT_MS = 1_000;
/** A clock that is this close to the last command is trusted at a start, without waiting for the others. */
const TRUSTED_GAP_MS = 3_000;
/** For how long a leader that knows no time waits for the clocks of other members, which may be down. */
const START_MS = 2_000;
/** Skew between the store's time and the wall clock above which a warning is logged. */
const SKEW_MS_MAX = 60_000;

export class ClockSync {
  readonly #options: ClockSyncOptions;
  readonly #clock: StoreClock;
  /** Whether the clock continues the time of a leader. Otherwise every reading starts from the log and the wall clock. */
  #isRunning = false;
  #leading: Leading | undefined;
  #polledAt = -Infinity;
  /** The corrections as of the last poll. */
  #polledWith: ClockCorrections | undefined;
  #polledInTerm: Term = 0;
  /** Whether the current skew was logged. */
  #loggedSkew = false;

  constructor(options: ClockSyncOptions) {
    this.#options = options;
    this.#clock = new StoreClock(options.clock);
  }

  /** See `Member.time`. */
  now(): number {
    return this.#read().timeMs;
  }

  /** See `Member.aheadMs`. */
  aheadMs(): number {
    const { logMs, timeMs } = this.#read();
    return logMs - timeMs;
  }

  /** The timestamp for a command. It never goes back, so it also measures durations. */
  logMs(): number {
    return this.#read().logMs;
  }

  /** False while the time would come from a wall clock that no other member has confirmed. If that is ahead, messages would be due early. */
  isKnown(): boolean {
    if (this.#isRunning) return true;
    this.#start();
    return this.#isRunning || this.#trustsOwnClock();
  }

  /**
   * Answers the poll of a follower.
   * @param poll unvalidated; may be a `Report`
   * @throws QuorateError notLeader if the log is not applied yet
   */
  answer(from: NodeId, poll: unknown): TimeAnswer {
    const term = this.#options.leaderTerm();
    if (term === null || !(this.#isRunning || this.#options.isCaughtUp())) throw errNotLeader();
    const now = Math.floor(this.#options.clock.monotonicMs());
    const report = (poll ?? {}) as Report;
    const roundTripMs = now - report.at;
    if (report.term === term && Number.isSafeInteger(report.wallMs) && roundTripMs >= 0 && roundTripMs <= AGREEMENT_MS)
      this.#leadingIn(term).reports.set(from, { wallMs: report.wallMs, at: now - roundTripMs / 2 });
    const { timeMs, logMs } = this.#read();
    return this.#isRunning ? { dueMs: logMs, timeMs, term, at: now } : { term, at: now };
  }

  /** Call this several times a second. */
  tick(): void {
    const { clock, isClockRight, leaderTerm, isCaughtUp } = this.#options;
    const term = leaderTerm();
    if (term === null) return isClockRight ? undefined : this.#pollLeader(clock.monotonicMs());
    if (!isCaughtUp()) return;
    const leading = this.#leadingIn(term);
    const read = this.#read();
    if (this.#isRunning) {
      leading.recorder.observe(read, this.#follow(leading));
      this.#compare(read.timeMs);
    } else if (isClockRight && read.logMs > read.timeMs) leading.recorder.observe(read, 0); // the state was restored from a store with a wrong clock
    leading.recorder.flush(clock.monotonicMs());
  }

  #read(): StoreClock {
    if (this.#isRunning) this.#clock.advance(this.#options.store.clockMs);
    else this.#start();
    return this.#clock;
  }

  /** No member has measured the time since the last command, so it comes from the wall clocks. */
  #start(): void {
    const { clock, store, isClockRight, leaderTerm, isCaughtUp } = this.#options;
    const [wallMs, logMs] = [clock.wallMs(), store.clockMs];
    if (isClockRight) {
      this.#clock.set({ timeMs: Math.max(wallMs, logMs), logMs });
      return void this.#clock.follow(wallMs);
    }
    const term = leaderTerm();
    const leading = term === null || !isCaughtUp() ? undefined : this.#leadingIn(term);
    const agreedMs = leading && this.#agreedStartMs(leading);
    const lastMs = timeOfDay(store.clockCorrections, logMs);
    const gapMs = Math.max(0, (agreedMs ?? wallMs) - lastMs);
    // A gap as large as the lead of the timestamps may be a clock that has moved forward again, which must not end durations.
    const outageMs = gapMs < SLOW_RATE * (logMs - lastMs) ? gapMs : 0;
    this.#clock.set({ timeMs: lastMs + gapMs, logMs: logMs + SLOW_RATE * outageMs });
    if (leading === undefined || agreedMs === undefined) return;
    this.#isRunning = true;
    leading.recorder.observe(this.#clock, gapMs + this.#follow(leading), { isAtStart: true });
  }

  #trustsOwnClock(): boolean {
    const { clock, store, isClockRight, isCaughtUp, memberCount } = this.#options;
    const isNewStore = store.clockMs === 0 && isCaughtUp();
    if (isClockRight || isNewStore || memberCount() === 1) return true;
    return Math.abs(clock.wallMs() - timeOfDay(store.clockCorrections, store.clockMs)) <= TRUSTED_GAP_MS;
  }

  /** The time of day at which a leader starts; undefined while it waits for reports. */
  #agreedStartMs(leading: Leading): number | undefined {
    const { clock, memberCount } = this.#options;
    const [ownMs, ...others] = this.#wallClocks(leading);
    const agreeing = 1 + others.filter((ms) => Math.abs(ms - ownMs) <= AGREEMENT_MS).length;
    if (2 * agreeing > memberCount() || this.#trustsOwnClock()) return ownMs;
    if (1 + others.length < memberCount() && clock.monotonicMs() - leading.since < START_MS) return undefined;
    // Of two in the middle, the earlier one, because what is delivered early cannot be taken back.
    return [ownMs, ...others].toSorted((a, b) => a - b)[others.length >> 1];
  }

  /** What the wall clocks show now: that of this member, and then those that were reported recently. */
  #wallClocks({ reports }: Leading): [number, ...number[]] {
    const { clock } = this.#options;
    const now = clock.monotonicMs();
    for (const [from, { at }] of reports) if (now - at > REPORT_MS) reports.delete(from);
    return [clock.wallMs(), ...[...reports.values()].map(({ wallMs, at }) => Math.floor(wallMs + now - at))];
  }

  #leadingIn(term: Term): Leading {
    if (this.#leading?.term === term) return this.#leading;
    const { clock, store, write } = this.#options;
    const recorder = new ClockRecorder({ stored: () => store.clockCorrections, write });
    return (this.#leading = { term, since: clock.monotonicMs(), reports: new Map(), recorder });
  }

  /** Follows the median of the wall clocks. @returns see `StoreClock.follow` */
  #follow(leading: Leading): number {
    const { clock, memberCount, onNotice } = this.#options;
    const times = this.#wallClocks(leading);
    const [[ownMs], { timeMs }] = [times, this.#clock];
    // Members that have not had time to report count as agreeing with the previous leader.
    while (clock.monotonicMs() - leading.since < REPORT_MS && times.length < memberCount()) times.push(timeMs);
    times.sort((a, b) => a - b);
    // Of two in the middle, the one that changes less.
    const [lowMs, highMs] = [times[(times.length - 1) >> 1]!, times[times.length >> 1]!];
    const medianMs = timeMs - lowMs < highMs - timeMs ? lowMs : highMs;
    const stepMs = this.#clock.follow(Math.abs(medianMs - ownMs) <= AGREEMENT_MS ? ownMs : medianMs);
    if (Math.abs(stepMs) >= SKEW_MS_MAX)
      onNotice("warn", `the clock of the cluster was set ${stepMs < 0 ? "back" : "forward"} by ${inWords(Math.abs(stepMs))}`, { stepMs });
    return stepMs;
  }

  /** Logs when the wall clock of this machine is far from the store's time, and when they agree again. */
  #compare(timeMs: number): void {
    const { clock, onNotice } = this.#options;
    const aheadMs = timeMs - clock.wallMs();
    const apartMs = Math.abs(aheadMs);
    // Hysteresis, so that a skew near the threshold is not logged repeatedly.
    if (apartMs >= SKEW_MS_MAX / (this.#loggedSkew ? 2 : 1) === this.#loggedSkew) return;
    this.#loggedSkew = !this.#loggedSkew;
    if (!this.#loggedSkew) return onNotice("info", "the clock of this machine and that of the cluster agree again");
    onNotice(
      "warn",
      `the clock of this machine is ${inWords(apartMs)} ${aheadMs > 0 ? "behind" : "ahead of"} that of the cluster, which follows the ` +
        "majority of its members. Correct the clocks that are wrong",
      { aheadMs },
    );
  }

  /** Adopts the leader's time, and reports the wall clock: regularly, and at once after a correction or an election. */
  #pollLeader(now: number): void {
    const { clock, store, callLeader, leaderTerm } = this.#options;
    const currentTerm = this.#options.term();
    if (now - this.#polledAt < POLL_INTERVAL_MS && store.clockCorrections === this.#polledWith && currentTerm === this.#polledInTerm)
      return;
    [this.#polledAt, this.#polledWith, this.#polledInTerm] = [now, store.clockCorrections, currentTerm];
    // If there is no leader now, the next poll tries again.
    const call = (time: true | Report): Promise<unknown> => callLeader({ time }, () => Promise.resolve({})).catch(() => ({}));
    void call(true).then((answer) => {
      const { dueMs, timeMs = dueMs, term, at } = (answer ?? {}) as Partial<TimeAnswer>;
      if (leaderTerm() !== null) return;
      if (term !== undefined && at !== undefined) {
        void call({ wallMs: Math.floor(clock.wallMs()), term, at });
        if (dueMs === undefined) this.#polledAt = -Infinity; // the leader waits for reports
      }
      if (!Number.isSafeInteger(dueMs) || !Number.isSafeInteger(timeMs)) return;
      this.#clock.set({ timeMs: timeMs!, logMs: dueMs! });
      this.#isRunning = true;
      this.#compare(timeMs!);
    });
  }
}

function inWords(ms: number): string {
  const minutes = Math.round(ms / 60_000);
  if (minutes < 120) return `${minutes} min`;
  return minutes < 48 * 60 ? `${Math.round(minutes / 60)} hours` : `${Math.round(minutes / 60 / 24)} days`;
}
