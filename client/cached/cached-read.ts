/**
 * A value from the store that the requests of a function share, and keep up to date. It needs no watch, and no timer between reads.
 *
 * - A request refreshes the value in the background shortly before it expires, so the requests of a busy instance do not wait.
 * - Requests that find it expired wait for one shared read.
 * - If that takes too long, they go on without it. The read continues, so that a slow store is followed too.
 */
import type { Host, RecipeContext } from "../../core/recipes/client-port.ts";
import { isUnavailable } from "../../core/recipes/retry.ts";
import { isTimeout, openScope } from "../../core/recipes/scope.ts";
import { isWorker } from "../transport/request-context.ts";
import { ATTEMPT_MS } from "../transport/retry-policy.ts";
import { type Moment, momentOf, msBetween } from "./moment.ts";
import { SharedRead } from "./shared-read.ts";

/** The parts of the maximum age between which a refresh begins. */
const EARLIEST_REFRESH = 0.5;
const LATEST_REFRESH = 0.8;
/** A read is expected to take at most this multiple of the previous one's time. */
const DURATION_MARGIN = 1.5;
/** With a shorter maximum age, the user has asked for requests that wait, so no store counts as slow. */
const BACKGROUND_AGE_MS_MIN = 2_000;
/** Where reads end with their requests, successive ones are awaited for these multiples of the usual time, until one succeeds. */
const WAIT_FACTORS = [1, 2, 5];

/** Where a value comes from. */
export interface CacheSource<T> {
  /** Reads the current value. */
  read(context: RecipeContext, previous: T | undefined, signal: AbortSignal): Promise<T>;
  /** Whether an error is the store's answer, such as a refused token, which the previous value must not hide. */
  isRefusal(error: unknown): boolean;
  /** Called with each value that is the newest so far. @param readAtMs when its read began, on the monotonic clock */
  onRead?(value: T, readAtMs: number): void;
}

/** What one request accepts. */
export interface CachePolicy {
  /** The age counts from the start of the read to the start of the request. */
  readonly maxAgeMs: number;
  /** The value must come from this read or a later one: see `CachedRead.nextRead`. */
  readonly minRead?: number;
  /** How long to wait for the store; undefined: until the read ends. */
  readonly waitMs: number | undefined;
  /** Whether the user has chosen that time, which is then not extended for a slow store. */
  readonly isWaitFixed?: boolean;
  /** For how long requests do not wait after the store was slow or has failed. 0 if they have nothing else to use. */
  readonly backoffMs: number;
}

/** Whether the value meets the policy. If not, `error` is that of the read, if it has ended. */
export interface Refreshed {
  readonly isCurrent: boolean;
  readonly error?: unknown;
}

/** One call of `refresh`. */
interface Caller {
  readonly context: RecipeContext;
  readonly policy: CachePolicy;
  readonly arrived: Moment;
}

/** What a request finds each time it looks at the read for which it waits. */
type WaitState =
  | "running"
  /** The value meets its policy. */
  | "current"
  /** The store has refused its own read. */
  | "refused"
  /** Its own read has failed, or another request's has found the store unavailable. */
  | "failed"
  /** The store was found to be slow or failing in the meantime. */
  | "backingOff"
  /** The host has dropped another request's read. */
  | "dropped"
  /** Another request's read has ended without a value for this one. Its error may concern only that request. */
  | "unusable";

const CURRENT: Refreshed = { isCurrent: true };
const STALE: Refreshed = { isCurrent: false };

/** One cached value. It keeps no client, so each request may bring its own. */
export class CachedRead<T> {
  /** The newest value, whatever its age. */
  value: T | undefined;
  readonly #source: CacheSource<T>;
  /** The read of `value`; undefined after a refusal. */
  #valueRead: SharedRead | undefined;
  #latestRead: SharedRead | undefined;
  /** Number of the newest read that the store has answered. A late response must not replace a newer one. */
  #answered = 0;
  /** How long the read of `value` took. */
  #durationMs = 0;
  /** Reads that the host has dropped since then. */
  #drops = 0;
  /** When the store was last found to be slow or failing. */
  #trouble: { readonly at: Moment; readonly isFailing: boolean } | undefined;
  #lastArrival: Moment | undefined;

  constructor(source: CacheSource<T>) {
    this.#source = source;
  }

  /** The number that the next read gets. */
  get nextRead(): number {
    return (this.#latestRead?.number ?? 0) + 1;
  }

  /** The number of the read that `value` comes from; 0 if there is none, or the store has refused a later one. */
  get valueRead(): number {
    return this.#valueRead?.number ?? 0;
  }

  /** Whether the latest attempt to reach the store has failed, or is overdue. */
  get isFailing(): boolean {
    return this.#trouble?.isFailing === true;
  }

  /** The age of `value`; Infinity if `valueRead` is 0. */
  ageMs(host: Host): number {
    return msBetween(this.#valueRead?.began, momentOf(host));
  }

  /** Brings `value` up to date, as far as the policy asks. @throws a refusal; the signal's reason */
  refresh(context: RecipeContext, policy: CachePolicy, signal?: AbortSignal): Refreshed | Promise<Refreshed> {
    const caller = { context, policy, arrived: momentOf(context.host) };
    const gapMs = msBetween(this.#lastArrival, caller.arrived);
    this.#lastArrival = caller.arrived;
    const isCurrent = suits(this.#valueRead, caller);
    if (!isCurrent && !this.#isBackingOff(caller)) return this.#waitForRead(caller, undefined, signal);
    if (this.#isDue(caller, gapMs)) {
      const read = this.#begin(caller);
      const endsWithRequest = this.#drops > 0 || (isWorker() && context.host.carriesOn !== true);
      if (endsWithRequest) return this.#waitForRead(caller, read, signal);
    }
    return isCurrent ? CURRENT : STALE;
  }

  #isBackingOff({ context, policy }: Caller): boolean {
    // A request that needs another value than the known one does wait for a store that is only slow.
    if (policy.minRead !== undefined && this.#trouble?.isFailing !== true) return false;
    return msBetween(this.#trouble?.at, momentOf(context.host)) < policy.backoffMs;
  }

  /** Whether a request that need not wait begins a read. @param gapMs time since the previous request */
  #isDue({ policy: { maxAgeMs, backoffMs }, arrived }: Caller, gapMs: number): boolean {
    if (this.#trouble?.isFailing) return msBetween(this.#trouble.at, arrived) >= LATEST_REFRESH * backoffMs;
    if (this.#latestRead?.isRunning(arrived)) return false;
    const ageMs = msBetween(this.#valueRead?.began, arrived);
    const isBusy = gapMs < EARLIEST_REFRESH * maxAgeMs;
    const isLastChance = isBusy && ageMs + gapMs + DURATION_MARGIN * this.#durationMs >= maxAgeMs;
    return ageMs >= (isLastChance ? EARLIEST_REFRESH : LATEST_REFRESH) * maxAgeMs;
  }

  /** @param ownRead a read that the caller has begun */
  async #waitForRead(caller: Caller, ownRead: SharedRead | undefined, signal: AbortSignal | undefined): Promise<Refreshed> {
    const { host } = caller.context;
    signal?.throwIfAborted();
    const beginOwnRead = (): SharedRead => (ownRead = this.#begin(caller));
    let read = ownRead ?? this.#readToShare(caller) ?? beginOwnRead();
    const scope = openScope(host, [signal], this.#waitMs(caller.policy));
    try {
      for (;;) {
        const isOwn = read === ownRead;
        await read.waitBriefly(host, isOwn, scope.signal);
        switch (isOwn ? this.#stateOfOwn(read, caller) : this.#stateOfShared(read, caller)) {
          case "current":
            return CURRENT;
          case "backingOff":
            return STALE;
          case "failed":
            return { isCurrent: false, error: read.outcome!.error };
          case "refused":
            throw read.outcome!.error;
          case "dropped":
            read = this.#readToShare(caller) ?? beginOwnRead();
            break;
          case "unusable":
            read = beginOwnRead();
            break;
          case "running":
            break;
        }
      }
    } catch (error) {
      // Any timeout shows that the read is slow. But only the policy's own allows a stale value; the caller's is an error.
      const isAnyTimeout = scope.signal.aborted && isTimeout(error);
      if (isAnyTimeout) this.#giveUp(host, read);
      if (!scope.timedOut()) throw error;
      return suits(this.#valueRead, caller) ? CURRENT : STALE;
    } finally {
      scope.close();
    }
  }

  #stateOfOwn({ outcome }: SharedRead, caller: Caller): WaitState {
    if (outcome === undefined) return "running";
    if (outcome.isOk) return "current";
    if (this.#source.isRefusal(outcome.error)) return "refused";
    return suits(this.#valueRead, caller) ? "current" : "failed";
  }

  #stateOfShared(read: SharedRead, caller: Caller): WaitState {
    if (suits(this.#valueRead, caller)) return "current";
    if (isUnavailable(read.outcome?.error)) return "failed";
    if (this.#isBackingOff(caller)) return "backingOff";
    if (read.outcome !== undefined) return "unusable";
    return read.isRunning(momentOf(caller.context.host)) ? "running" : "dropped";
  }

  #readToShare(caller: Caller): SharedRead | undefined {
    const read = this.#latestRead;
    const isRunning = read?.isRunning(momentOf(caller.context.host)) === true;
    return isRunning && suits(read, caller) ? read : undefined;
  }

  #waitMs({ waitMs, isWaitFixed }: CachePolicy): number | undefined {
    if (waitMs === undefined || isWaitFixed) return waitMs;
    const extendedMs = Math.max(DURATION_MARGIN * this.#durationMs, waitMs * WAIT_FACTORS[this.#drops % WAIT_FACTORS.length]!);
    return Math.min(extendedMs, ATTEMPT_MS);
  }

  #begin({ context, policy }: Caller): SharedRead {
    const now = momentOf(context.host);
    const previous = this.#latestRead;
    const wasDropped = previous !== undefined && previous.outcome === undefined && !previous.isRunning(now);
    if (wasDropped) this.#drops++;
    // While one request tests a failing store, the others still do not wait.
    const isStillFailing = this.#trouble?.isFailing === true && msBetween(this.#trouble.at, now) < policy.backoffMs;
    if (isStillFailing) this.#trouble = { at: now, isFailing: true };
    this.#latestRead = new SharedRead(context.host, this.nextRead, (read, signal) => this.#read(context, policy, read, signal));
    return this.#latestRead;
  }

  async #read(context: RecipeContext, { maxAgeMs }: CachePolicy, read: SharedRead, signal: AbortSignal): Promise<void> {
    const { host } = context;
    try {
      const value = await this.#source.read(context, this.value, signal);
      if (read.number < this.#answered) return;
      const now = momentOf(host);
      const isTimed = !read.wasSuspended && read.isRunning(now);
      if (isTimed) this.#durationMs = msBetween(read.began, now);
      // Then no refresh can arrive before the value expires.
      const isSlow = maxAgeMs >= BACKGROUND_AGE_MS_MIN && this.#durationMs > EARLIEST_REFRESH * maxAgeMs;
      // An overdue read may have waited for the end of an outage.
      const isTypical = isTimed && !read.isOverdue;
      this.#trouble = isSlow && isTypical ? { at: now, isFailing: false } : undefined;
      this.#drops = 0;
      this.#answered = read.number;
      this.#valueRead = read;
      this.value = value;
      this.#source.onRead?.(value, read.began.monotonicMs);
    } catch (error) {
      if (!signal.aborted && this.#source.isRefusal(error)) this.#refuse(read);
      else if (!read.wasSuspended) this.#giveUp(host, read);
      throw error;
    }
  }

  /** The next request reads for itself, and gets the error. */
  #refuse({ number }: SharedRead): void {
    if (number < this.#answered) return;
    this.#answered = number;
    this.#valueRead = undefined;
    this.#trouble = undefined;
  }

  #giveUp(host: Host, read: SharedRead): void {
    if (read.isOverdue || read.number <= this.#answered) return;
    read.isOverdue = true;
    this.#durationMs = 0;
    this.#trouble = { at: momentOf(host), isFailing: true };
  }
}

/** Whether a read is recent enough for a request. */
function suits(read: SharedRead | undefined, { policy: { maxAgeMs, minRead = 0 }, arrived }: Caller): boolean {
  return read !== undefined && read.number >= minRead && msBetween(read.began, arrived) < maxAgeMs;
}
