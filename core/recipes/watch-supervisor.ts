/**
 * Supervises the background watch of a cache, and restarts it when it fails.
 *
 * The store can reject the watch, and the host can stop it silently: Workers do so when the request that started it ends, and other hosts
 * freeze a process for hours while its connections are closed. An overdue heartbeat timer detects this.
 */
import { REFUSED_MS, keepTrying } from "./background-work.ts";
import { callListener } from "./callbacks.ts";
import type { Host } from "./client-port.ts";
import { errUnanswered } from "./retry.ts";
import { seemsWrongAddress } from "./unlimited-wait.ts";

/** The timer fires soon at first, because a short request may have ended already. */
const FIRST_HEARTBEAT_MS = 50;
const HEARTBEAT_MS_MAX = 500;
/** After this many missed heartbeats, the work counts as stopped by the host. */
const MISSED_MAX = 4;
/** A longer gap between heartbeats is a freeze, and not just a busy event loop. */
const FROZEN_MS = 1_500;
/** How long to wait for the current state if an earlier one is available. */
const CURRENT_MS = 1_000;

/** Options for the watch of one attempt. */
export interface Attempt {
  readonly signal: AbortSignal;
  readonly onFollowing: (isFollowing: boolean) => void;
  readonly onInterrupted: () => void;
}

/** The option that all local copies have. */
export interface StaleOptions {
  /** Called with the new value each time that `stale` changes, until the copy is closed. */
  onStale?: ((isStale: boolean) => void) | undefined;
}

/** Runs a watch, and restarts it after failures and freezes. */
export class WatchSupervisor {
  readonly #host: Host;
  readonly #work: (attempt: Attempt) => Promise<void>;
  readonly #what: string | undefined;
  #over = new AbortController();
  /** The time of the last heartbeat, on the monotonic clock and on the wall clock. */
  #heartbeatAtMs = 0;
  #heartbeatAtWallMs = 0;
  /** This long after the last heartbeat, the next use restarts the work. Infinity: it was closed, or the host never stops it. */
  #timeoutMs = Infinity;
  /** Whether the timer has restarted the work, and has not been on time with a current state since. */
  #isRecovering = false;
  #isCurrent = false;
  /** Whether the last state had a value that its copy cannot use. */
  #isInvalid = false;
  #onStale: StaleOptions["onStale"];
  /** What `onStale` knows; undefined until there is a state or a failure. */
  #reportedStale: boolean | undefined;
  #hasState = false;
  #wasRestarted = false;
  /** Whether a failure before the first state has been logged. A program may never await `ready`. */
  #hasLoggedStart = false;
  #failure: { readonly error: unknown } | undefined;
  #waiting: (() => void)[] = [];

  /**
   * @param what see `BackgroundOptions`
   * @param work calls `arrived` for each state until the signal fires
   */
  constructor(host: Host, what: string | undefined, work: (attempt: Attempt) => Promise<void>) {
    this.#host = host;
    this.#what = what;
    this.#work = work;
    const stopping = host.stopPrerendering?.();
    if (stopping === undefined) this.#begin();
    else host.background(this.#beginAfter(stopping));
  }

  /** Whether the state may be outdated. Restarts the work if the host has stopped it. */
  get isStale(): boolean {
    this.revive();
    return !this.#isCurrent || this.#isInvalid;
  }

  /** Sets the listener for later changes of `isStale`. */
  reportTo(onStale: StaleOptions["onStale"]): void {
    this.#onStale = onStale;
    if (this.#hasState) this.#reportedStale = this.isStale;
  }

  /** Why the last attempt has failed, until a later one succeeds. */
  get failure(): { readonly error: unknown } | undefined {
    return this.#failure;
  }

  /** Call it before each read of the state. Restarts the work if the host has stopped it. */
  revive(): void {
    this.#host.markDynamic?.();
    if (this.#sinceHeartbeatMs > this.#timeoutMs) this.#restart();
  }

  /** Records that the current state has arrived. @param isInvalid whether it has a value that the copy cannot use */
  arrived(isInvalid = false): void {
    this.#isCurrent = this.#hasState = true;
    this.#isInvalid = isInvalid;
    this.#wasRestarted = false;
    this.#failure = undefined;
    this.changed();
  }

  /** Wakes the callers of `untilChange`, and tells `onStale`. */
  changed(): void {
    this.#reportStale();
    for (const wake of this.#waiting.splice(0)) wake();
  }

  /** Waits for a change, or until the next liveness check is due. */
  async untilChange(): Promise<void> {
    const change = new Promise<void>((resolve) => this.#waiting.push(resolve));
    if (!this.#host.endsWork) return change;
    const waited = new AbortController();
    await Promise.race([change, this.#host.sleep(Math.min(this.#timeoutMs, CURRENT_MS), waited.signal).catch(() => {})]);
    waited.abort();
  }

  /**
   * Waits until a state is available. After a restart, also waits briefly for the current state.
   * @param hasState whether one is available; throws to end the wait
   * @throws QuorateError if the store has never responded. The watch keeps trying
   */
  untilAvailable(hasState: () => boolean): Promise<void> {
    const available = this.#untilAvailable(hasState);
    // Callers that await it still get the error.
    available.catch(() => {});
    return available;
  }

  async #untilAvailable(hasState: () => boolean): Promise<void> {
    const stopping = this.#host.stopPrerendering?.();
    if (stopping !== undefined) await stopping;
    const startedMs = this.#host.monotonicMs();
    const until = startedMs + CURRENT_MS;
    for (;;) {
      this.revive();
      if (hasState() && !(this.#wasRestarted && this.#host.monotonicMs() < until)) return;
      if (seemsWrongAddress(this.#host, startedMs)) throw errUnanswered(this.#host);
      await this.untilChange();
    }
  }

  /** Ends the work because the program has closed its copy. */
  close(): void {
    this.#onStale = undefined;
    this.end();
  }

  end(): void {
    this.#timeoutMs = Infinity;
    this.#wasRestarted = false;
    this.#setCurrent(false);
    try {
      this.#over.abort();
    } catch {
      // In a Worker, one request cannot abort the work of another.
    }
  }

  #setCurrent(isCurrent: boolean): void {
    this.#isCurrent = isCurrent;
    this.#reportStale();
  }

  /** Reports after the current step, so that the listener may use or close the copy. */
  #reportStale(): void {
    if (this.#onStale === undefined) return;
    void Promise.resolve().then(() => {
      const isStale = !this.#isCurrent || this.#isInvalid;
      if (isStale === this.#reportedStale) return;
      this.#reportedStale = isStale;
      callListener(this.#host, "onStale", () => this.#onStale?.(isStale));
    });
  }

  get #sinceHeartbeatMs(): number {
    return Math.max(this.#host.monotonicMs() - this.#heartbeatAtMs, (this.#host.wallMs?.() ?? 0) - this.#heartbeatAtWallMs);
  }

  #expectHeartbeat(timeoutMs: number): void {
    this.#heartbeatAtMs = this.#host.monotonicMs();
    this.#heartbeatAtWallMs = this.#host.wallMs?.() ?? 0;
    this.#timeoutMs = timeoutMs;
  }

  #restart(): void {
    this.end(); // after a freeze, the work is still there
    this.#wasRestarted = true;
    this.#failure = undefined;
    this.#begin();
  }

  /** A page that is being prerendered cannot run a watch, so the next use begins it. */
  async #beginAfter(stopping: Promise<void>): Promise<void> {
    const { signal } = this.#over;
    const isPrerendering = await stopping.then(
      () => false,
      () => true,
    );
    if (signal.aborted) return;
    if (isPrerendering) this.#timeoutMs = 0;
    else this.#begin();
  }

  #begin(): void {
    const { signal } = (this.#over = new AbortController());
    if (this.#host.endsWork) void this.#heartbeat(signal);
    this.#host.background(this.#run(signal));
  }

  async #run(signal: AbortSignal): Promise<void> {
    let onRecovered: (() => void) | undefined;
    const onFollowing = (isFollowing: boolean): void => {
      if (!signal.aborted) this.#setCurrent(isFollowing && this.#hasState && !this.#wasRestarted && this.#failure === undefined);
      if (isFollowing) onRecovered?.();
    };
    // A change makes the state current before `onFollowing` reports its connection, which may end before that.
    const onInterrupted = (): void => onFollowing(false);
    const attempt = async (onSuccess: () => void): Promise<void> => {
      onRecovered = onSuccess;
      try {
        await this.#work({ signal, onFollowing, onInterrupted });
      } catch (error) {
        if (signal.aborted) return;
        this.#isCurrent = false;
        this.#failure = { error };
        this.changed();
        throw error;
      }
    };
    try {
      await keepTrying(this.#host, { signal, what: this.#what, isAwaited: () => !this.#hasState }, attempt);
    } catch (error) {
      if (this.#what !== undefined && !this.#hasLoggedStart)
        this.#host.log?.("warn", `${this.#what} cannot start: ${(error as Error).message}`);
      this.#hasLoggedStart = true;
      // A program may drop a cache that never worked without closing it. Only its next use tries again, so that the program can exit.
      this.end();
      this.#expectHeartbeat(REFUSED_MS);
    }
  }

  async #heartbeat(signal: AbortSignal): Promise<void> {
    for (let intervalMs = FIRST_HEARTBEAT_MS; ; intervalMs = Math.min(2 * intervalMs, HEARTBEAT_MS_MAX)) {
      this.#expectHeartbeat(Math.min(MISSED_MAX * intervalMs, FROZEN_MS));
      await this.#host.sleep(intervalMs, signal).catch(() => {}); // the work is over
      if (signal.aborted) return;
      if (this.#sinceHeartbeatMs <= FROZEN_MS) this.#isRecovering &&= !this.#isCurrent;
      else if (!this.#isRecovering) {
        this.#isRecovering = true;
        return this.#restart();
      }
      // Loading the state may itself block this long, and must not restart forever. The timer stays overdue for the next use.
      else if (this.#isCurrent) return;
    }
  }
}
