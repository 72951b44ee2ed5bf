/**
 * Drives the runners from alarms. The runners run independently of each other. If their work outlasts an
 * alarm's time or subrequests, the alarm ends and the next one takes the running work over, so no runner waits for a slow request.
 */
import type { Runner } from "../core/leader/runner.ts";
import { PAUSED_KEY } from "../core/leader/restore-keys.ts";
import type { RevisionRecord } from "../core/store/version-store-port.ts";
import { after, clock } from "./host.ts";
import type { Subrequests } from "./subrequests.ts";

/** An alarm may take 15 minutes, but by default only 30 seconds of processor time. */
const ALARM_MS = 20_000;
/** Interval at which an alarm looks for due work while it waits. */
const POLL_MS = 100;

interface Driven {
  readonly runner: Omit<Runner, "tick">;
  dueMs: number;
  isRunning: boolean;
}

export class AlarmRunners {
  readonly #all: readonly Driven[];
  readonly #subrequests: Subrequests;
  readonly #stopping = new AbortController();
  /** Ends the current pause of an alarm. */
  #wake: (() => void) | undefined;

  constructor(runners: readonly Driven["runner"][], subrequests: Subrequests) {
    this.#all = runners.map((runner) => ({ runner, dueMs: Infinity, isRunning: false }));
    this.#subrequests = subrequests;
  }

  /** Whether the stored state may need an alarm. */
  get mayHaveWork(): boolean {
    return this.#all.some(({ runner }) => runner.mayHaveWork);
  }

  /** When the next alarm is needed; null if only a write can cause work. */
  get dueMs(): number | null {
    const first = Math.min(...this.#all.map(({ dueMs, isRunning }) => (isRunning ? 0 : dueMs)));
    return first === Infinity ? null : first;
  }

  /** Call this with each revision. @returns whether it needs an alarm. A running one serves it, and the platform repeats one that fails */
  committed(record: RevisionRecord): boolean {
    if (record.kvs.some(({ key }) => key === PAUSED_KEY)) return this.#makeDue(this.#all);
    return this.#makeDue(this.#all.filter(({ runner }) => runner.isConcernedBy(record)));
  }

  /** Call this when users or roles change, which creates no revision. @returns whether it needs an alarm */
  authChanged(): boolean {
    return this.#makeDue(this.#all.filter(({ runner }) => runner.hasAny));
  }

  #makeDue(concerned: readonly Driven[]): boolean {
    if (concerned.length === 0) return false;
    for (const one of concerned) {
      one.dueMs = 0;
      one.runner.wake();
    }
    this.#wake?.();
    return this.#wake === undefined;
  }

  /** Runs the runners for one alarm. All are asked, because an earlier instance may have set it. @param meanwhile called while it waits */
  async run(meanwhile: () => void): Promise<void> {
    const endMs = clock.wallMs() + ALARM_MS;
    this.#subrequests.renew();
    for (const one of this.#all) one.dueMs = 0;
    try {
      while (!this.#stopping.signal.aborted && clock.wallMs() < endMs && !this.#subrequests.isExhausted) {
        this.startDue();
        if (!this.#all.some(({ isRunning }) => isRunning)) return;
        await this.#pause(meanwhile);
      }
    } finally {
      this.#wake = undefined;
    }
  }

  /** Starts the runners that are due. Call it only during an alarm. */
  startDue(): void {
    if (this.#stopping.signal.aborted) return;
    for (const one of this.#all) if (!one.isRunning && one.dueMs <= clock.wallMs()) void this.#start(one);
  }

  async #pause(meanwhile: () => void): Promise<void> {
    const startedMs = clock.wallMs();
    let cancel = (): void => {};
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
      cancel = after(POLL_MS - (startedMs % POLL_MS), resolve);
    });
    cancel();
    const isNextInterval = Math.floor(clock.wallMs() / POLL_MS) > Math.floor(startedMs / POLL_MS);
    if (isNextInterval && !this.#stopping.signal.aborted) meanwhile();
  }

  async #start(one: Driven): Promise<void> {
    one.isRunning = true;
    one.dueMs = Infinity;
    const nextMs = (await one.runner.runDue(this.#stopping.signal)) ?? Infinity;
    // A runner that is due again at once must not run in a tight loop.
    one.dueMs = Math.min(one.dueMs, Math.max(nextMs, clock.wallMs() + 1));
    one.isRunning = false;
    this.#wake?.();
  }

  /** Abandons all work. */
  stop(): void {
    this.#stopping.abort();
    for (const { runner } of this.#all) runner.stop();
  }
}
