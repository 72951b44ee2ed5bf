/**
 * Follows a state in the background for a cache, knows whether that works, and restarts it when it does not.
 *
 * The store can refuse the work, and the host can stop it without notice: Workers do so when the request ends in which it began, and other
 * hosts freeze a process for hours while its connections are closed. A timer that belongs to the work detects this by being overdue.
 */
import type { Host } from "./client-port.ts";
import { REFUSED_MS } from "./repeat.ts";

/** The timer fires soon at first, because a short request may have ended already. */
const FIRST_BEAT_MS = 50;
const BEAT_MS_MAX = 500;
/** After so many missing beats, the host has ended the work. */
const MISSING = 4;
/** A longer time between two beats is a freeze, and not just a busy event loop. */
const FROZEN_MS = 1_500;
/** How long to wait for the current state while an earlier one can be shown. */
const CURRENT_MS = 1_000;

/** Options for the watch of one attempt. */
export interface Attempt {
  readonly signal: AbortSignal;
  readonly onFollowing: (isFollowing: boolean) => void;
}

/** Follows a state, and restarts after failures and freezes. */
export class Lasting {
  readonly #host: Host;
  readonly #work: (attempt: Attempt) => Promise<void>;
  #over = new AbortController();
  /** The time of the last beat, on the monotonic clock and on the wall clock. */
  #beatAtMs = 0;
  #beatAtWallMs = 0;
  /** So long after the last beat, the next use restarts the work. Infinity: it was ended on purpose, or the host never stops it. */
  #timeoutMs = Infinity;
  /** Whether the timer has restarted the work, and has not been on time with a current state since. */
  #isRecovering = false;
  #isCurrent = false;
  #hasState = false;
  #wasRestarted = false;
  #failure: { readonly error: unknown } | undefined;
  #waiting: (() => void)[] = [];

  /** @param work calls `arrived` for each state until the signal fires */
  constructor(host: Host, work: (attempt: Attempt) => Promise<void>) {
    this.#host = host;
    this.#work = work;
    this.#begin();
  }

  /** Whether the state follows the store. Restarts the work if the host has stopped it. */
  get isCurrent(): boolean {
    this.revive();
    return this.#isCurrent;
  }

  /** Why the last attempt has failed, until a later one succeeds. */
  get failure(): { readonly error: unknown } | undefined {
    return this.#failure;
  }

  /** Restarts the work if the host has stopped it. */
  revive(): void {
    if (this.#sinceBeatMs > this.#timeoutMs) this.#restart();
  }

  /** Notes that the current state has arrived. */
  arrived(): void {
    this.#isCurrent = this.#hasState = true;
    this.#wasRestarted = false;
    this.#failure = undefined;
    this.changed();
  }

  /** Wakes those who wait for a change. */
  changed(): void {
    for (const wake of this.#waiting.splice(0)) wake();
  }

  /** Waits for a change, or until it is time to look again whether the work goes on. */
  async untilChange(): Promise<void> {
    const change = new Promise<void>((resolve) => this.#waiting.push(resolve));
    if (!this.#host.endsWork) return change;
    const waited = new AbortController();
    await Promise.race([change, this.#host.sleep(Math.min(this.#timeoutMs, CURRENT_MS), waited.signal).catch(() => {})]);
    waited.abort();
  }

  /**
   * Waits until there is a state to show. After a restart, also waits for the current state, but not long.
   * @param isShown whether there is one; throws if there is no point in waiting
   */
  async untilShown(isShown: () => boolean): Promise<void> {
    const until = this.#host.monotonicMs() + CURRENT_MS;
    for (;;) {
      this.revive();
      if (isShown() && !(this.#wasRestarted && this.#host.monotonicMs() < until)) return;
      await this.untilChange();
    }
  }

  end(): void {
    this.#timeoutMs = Infinity;
    this.#isCurrent = this.#wasRestarted = false;
    try {
      this.#over.abort();
    } catch {
      // A Worker does not let a request end what belongs to another one.
    }
  }

  get #sinceBeatMs(): number {
    return Math.max(this.#host.monotonicMs() - this.#beatAtMs, (this.#host.wallMs?.() ?? 0) - this.#beatAtWallMs);
  }

  #expectBeat(timeoutMs: number): void {
    this.#beatAtMs = this.#host.monotonicMs();
    this.#beatAtWallMs = this.#host.wallMs?.() ?? 0;
    this.#timeoutMs = timeoutMs;
  }

  #restart(): void {
    this.end(); // after a freeze, the work is still there
    this.#wasRestarted = true;
    this.#failure = undefined;
    this.#begin();
  }

  #begin(): void {
    const { signal } = (this.#over = new AbortController());
    if (this.#host.endsWork) void this.#beat(signal);
    this.#host.background(this.#run(signal));
  }

  async #run(signal: AbortSignal): Promise<void> {
    const onFollowing = (isFollowing: boolean): void => {
      if (!signal.aborted) this.#isCurrent = isFollowing && this.#hasState && !this.#wasRestarted && this.#failure === undefined;
    };
    while (!signal.aborted) {
      try {
        return await this.#work({ signal, onFollowing });
      } catch (error) {
        if (signal.aborted) return;
        this.#isCurrent = false;
        this.#failure = { error };
        this.changed();
      }
      if (this.#hasState) await this.#host.sleep(REFUSED_MS, signal).catch(() => {});
      else {
        // A program may drop a cache that never worked without closing it. Only its next use tries again, so that the program can exit.
        this.end();
        this.#expectBeat(REFUSED_MS);
      }
    }
  }

  async #beat(signal: AbortSignal): Promise<void> {
    for (let beatMs = FIRST_BEAT_MS; ; beatMs = Math.min(2 * beatMs, BEAT_MS_MAX)) {
      this.#expectBeat(Math.min(MISSING * beatMs, FROZEN_MS));
      await this.#host.sleep(beatMs, signal).catch(() => {}); // the work is over
      if (signal.aborted) return;
      if (this.#sinceBeatMs <= FROZEN_MS) this.#isRecovering &&= !this.#isCurrent;
      else if (!this.#isRecovering) {
        this.#isRecovering = true;
        return this.#restart();
      }
      // Loading the state may itself block for so long, and must not repeat forever. The timer stays overdue for the next use.
      else if (this.#isCurrent) return;
    }
  }
}
