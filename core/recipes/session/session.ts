/**
 * A session: a lease that is kept alive, and the time until which its owner can rely on it. The client chooses the lease ID, so that
 * granting it is idempotent.
 *
 * `validUntil` is counted from before the last renewal was sent, and ends somewhat before the TTL. The server starts counting later, so the
 * session expires in the client first, as long as clock drift is below 10 %. Detecting this needs no network. A lost session never comes
 * back.
 *
 * If the process is suspended, `validUntil` can pass unnoticed. A lease therefore does not make actions outside the store safe; fencing
 * tokens do.
 */
import { errBadField, errSessionLost, isQuorateError, isReason } from "../../errors.ts";
import type { LeaseId } from "../../store/command.ts";
import { CLEAN_UP, removeEventually } from "../clean-up.ts";
import type { CallOptions, RecipeContext } from "../client-port.ts";
import { type Duration, type LongestTtl, holdTtlSeconds } from "../durations.ts";
import type { QueuedCallOptions } from "../queueing.ts";
import { isOutOfSubrequests, isTransient, isUnknown, jittered, withRetries } from "../retry.ts";
import { whyNotRenewed } from "./late-renewal.ts";
import { randomLease } from "./random-lease.ts";
import { startTimer } from "../timers.ts";
import { abortQuietly, whenAborted } from "../when-aborted.ts";
import { refuseOptions } from "../unknown-options.ts";

export { randomLease };

const MARGIN_FRACTION = 0.1;
const MARGIN_MS_MIN = 500;
/** TTL that should remain at a renewal, so that some attempts can fail. */
const LEFT_MS = 15_000;
/** Jitter: this fraction of the renewal interval varies by ±50 %. */
const JITTER = 0.2;
/** Retry interval of a failed renewal, as a fraction of the TTL, and its maximum. */
const RETRY_FRACTION = 0.05;
const RETRY_MS_MAX = 1_000;

/** Options for opening a session. */
export interface SessionOptions extends CallOptions {
  /** Time without a renewal until it expires, 2 s to 1 h. Default 15 s. */
  ttl?: Duration | undefined;
  /**
   * Lease ID, a decimal number. It is from 1 to 2^63 − 1. Opening a session with the same ID again continues it. Default: a random one.
   */
  id?: LeaseId | undefined;
}

/** Everything that another process needs to continue a session. */
export interface SessionJson {
  /** ID of the lease. */
  lease: LeaseId;
  /** TTL of the lease, in seconds. */
  ttlSeconds: number;
}

/** A lease that the client keeps alive. Locks and other holds can share a session, and are lost together with it. */
export class Session {
  /** ID of the lease, a decimal number. */
  readonly id: LeaseId;
  /** TTL of the lease, in seconds. */
  readonly ttlSeconds: number;
  /** @internal Whether the caller has named the lease, so that it may have holds that this object does not know. */
  mayBeShared = false;
  /** @internal Whether nobody can open the same lease again, so that a late revocation is harmless. */
  hasRandomId = false;
  /** @internal Whether a transaction of this session has created the lease, see `deferred`. */
  isNew = false;
  /** @internal Whether the lease is still to be granted, see `deferred`. "unknown" after an attempt with an unknown outcome. */
  isDeferred: boolean | "unknown" = false;
  /** @internal Set while a request may revoke the lease on purpose. Renewals continue, but a missing lease does not count as lost. */
  mayBeEnding = false;
  /** @internal Number of calls of `putForSession` that may have written. */
  writes = 0;
  readonly #context: RecipeContext;
  readonly #lost = new AbortController();
  /** Fires when the session is no longer kept alive. */
  readonly #over = new AbortController();
  /** For each claimed key, the function that ends its latest claim. */
  readonly #claims = new Map<string, () => void>();
  /** See `adopt`. */
  #children: Set<Session> | undefined;
  #detachesWhenIdle = false;
  #validUntil = 0;
  /** The same as `#over.signal.aborted`, without creating the signal, which costs about as much as a write. */
  #isOver = false;
  #isObserved = false;
  /** Why the latest renewal has failed. */
  #failure: Error | undefined;

  private constructor(context: RecipeContext, id: LeaseId, ttlSeconds: number, sentMs: number, isDeferred = false) {
    this.#context = context;
    this.id = id;
    this.ttlSeconds = ttlSeconds;
    this.isDeferred = isDeferred;
    this.#renewed(sentMs);
    if (!isDeferred) this.#observe();
  }

  /** Starts the timer, and with it the signals. Most sessions end before their first renewal, so the loops begin only then. */
  #observe(): void {
    if (this.#isObserved) return;
    this.#isObserved = true;
    if (this.#isOver) return abortQuietly(this.#over);
    const { host } = this.#context;
    const leftMs = this.#validUntil - host.monotonicMs();
    if (leftMs <= 0) return this.#expire();
    const keptAlive = new Promise((resolve) => {
      const startLoops = (): void => resolve(Promise.all([this.#untilInvalid(), this.#keepAlive()]));
      const cancel = startTimer(host, Math.min(leftMs, this.#withJitter(this.#untilRenewalMs)), startLoops);
      whenAborted(this.#over.signal, () => resolve(cancel()));
    });
    host.background(keptAlive);
  }

  /**
   * Grants a lease and keeps it alive.
   * @param longest allows a longer TTL than a hold should have @throws QuorateError `badField`; `leaseExists` if it has another TTL
   */
  static async open(context: RecipeContext, { ttl, id, signal }: SessionOptions = {}, longest?: LongestTtl): Promise<Session> {
    const { lease, ttlSeconds } = leaseFor(context, { ttl, id }, longest);
    let sentMs = 0;
    const options: QueuedCallOptions = { signal, onDequeue: () => (sentMs = context.host.monotonicMs()) };
    const grant = (): Promise<void> => {
      sentMs = context.host.monotonicMs();
      return context.store.grant(lease, ttlSeconds, options);
    };
    try {
      await withRetries(context, grant, { signal });
    } catch (error) {
      if (id === undefined && isUnknown(error)) revokeLater(context, { lease, ttlSeconds });
      throw error;
    }
    const session = new Session(context, lease, ttlSeconds, sentMs);
    session.hasRandomId = id === undefined;
    return session;
  }

  /**
   * @internal Like `open`, for the store of a member: the first write of `putForSession` grants the lease. A server detaches most
   * sessions at once, so renewals begin only with the first use of `signal` or `over`.
   */
  static deferred(context: RecipeContext, options: SessionOptions, longest?: LongestTtl): Session {
    const { lease, ttlSeconds } = leaseFor(context, { ttl: options.ttl, id: options.id }, longest);
    return new Session(context, lease, ttlSeconds, context.host.monotonicMs(), true);
  }

  /** @internal Grants the lease of a deferred session by itself, or renews it if it exists. @throws QuorateError `leaseExists` */
  async grant(): Promise<void> {
    this.isDeferred = "unknown";
    await withRetries(this.#context, () => this.#context.store.grant(this.id, this.ttlSeconds));
    this.isDeferred = false;
  }

  /** @internal Continues a session that the store is known to have opened or renewed at `renewedAt` or later, on the host's monotonic clock. */
  static renewedAt(context: RecipeContext, { lease, ttlSeconds }: SessionJson, renewedAt: number): Session {
    return new Session(context, lease, ttlSeconds, renewedAt);
  }

  /** Continues a session of another process, and renews it. @throws QuorateError `sessionLost`, `badField` */
  static async resume(context: RecipeContext, lease: LeaseId, signal?: AbortSignal): Promise<Session> {
    refuseOptions("resumeSession", signal);
    let sentMs = 0;
    const ttlSeconds = await renewOnce(context, lease, signal, () => (sentMs = context.host.monotonicMs()));
    const session = new Session(context, lease, ttlSeconds, sentMs);
    session.mayBeShared = true;
    return session;
  }

  /** Fires when the session is lost. Its reason is that error. */
  get signal(): AbortSignal {
    this.#observe();
    // After a freeze, the owner's code may run before the overdue timer does.
    if (this.#context.host.monotonicMs() >= this.#validUntil) this.#expire();
    return this.#lost.signal;
  }

  /** Fires when it is no longer kept alive, for any reason. */
  get over(): AbortSignal {
    this.#observe();
    return this.#over.signal;
  }

  /** @internal Whether `over` has fired. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** Time until which the session is valid, in milliseconds on the host's monotonic clock. */
  get validUntil(): number {
    return this.#validUntil;
  }

  /** @internal When the last renewal was sent, on the host's monotonic clock. The lease lasts for its TTL from then on, or longer. */
  get renewedAt(): number {
    return this.#validUntil - this.#usableMs;
  }

  /** Throws unless the session is valid. @throws QuorateError `sessionLost`, also if it was ended */
  check(): void {
    this.signal.throwIfAborted();
    if (this.#isOver) throw errSessionLost("it has ended", { lease: this.id });
  }

  /** Renews the session now. It is also renewed automatically. @throws QuorateError `sessionLost` */
  async renew(): Promise<void> {
    refuseOptions("session.renew", arguments[0]);
    return this.renewBy(undefined);
  }

  /** @internal Like `renew`. @param send replaces the store's `keepAlive` */
  async renewBy(send: ((signal: AbortSignal) => Promise<unknown>) | undefined): Promise<void> {
    this.check();
    await withRetries(this.#context, () => this.#renew(send), { signal: this.signal, until: this.#validUntil });
  }

  /** Marks the session as lost, because what it holds no longer exists. */
  lose(why: string): void {
    if (this.#isOver) return;
    for (const child of this.#children ?? []) child.lose(why);
    this.#lost.abort(errSessionLost(why, { lease: this.id }));
    this.detach();
  }

  /**
   * @internal Marks a key as in use until its hold has been removed, or a prefix while a call joins or leaves its wait queue.
   * @returns a function that ends the claim, unless a later one has replaced it
   */
  claim(key: string): () => void {
    const unclaim = (): void => {
      if (this.#claims.get(key) === unclaim) this.#claims.delete(key);
      if (this.#detachesWhenIdle && this.#claims.size === 0) this.detach();
    };
    this.#claims.set(key, unclaim);
    return unclaim;
  }

  /** @internal Returns the claimed keys with a prefix. */
  listClaims(prefix = ""): string[] {
    return [...this.#claims.keys()].filter((key) => key.startsWith(prefix));
  }

  /** @internal Calls `detach` when the last claim ends. */
  detachWhenIdle(): void {
    this.#detachesWhenIdle = true;
  }

  /** @internal Makes another session end, detach and get lost together with this one. */
  adopt(child: Session): void {
    const children = (this.#children ??= new Set()).add(child);
    // After `detach`, `end` must still find the child.
    whenAborted(child.over, () => this.#isOver || children.delete(child));
  }

  /** Stops renewing the session. It expires after its TTL unless another process takes it over. */
  detach(): void {
    this.#isOver = true;
    for (const child of this.#children ?? []) child.detach();
    if (this.#isObserved) abortQuietly(this.#over);
  }

  /** Revokes the session's lease and deletes its keys. If the store does not respond, that is retried in the background. */
  async end(): Promise<void> {
    refuseOptions("session.end", arguments[0]);
    this.detach();
    if (this.#children !== undefined) await Promise.all([...this.#children].map((child) => child.end()));
    if (this.isDeferred === true) return;
    try {
      await withRetries(this.#context, () => this.#context.store.revoke(this.id, CLEAN_UP), { until: this.#validUntil });
    } catch (error) {
      const isLost = this.#lost.signal.aborted; // its signal has reported the cause, such as an expired token
      if (!isTransient(error) && !isOutOfSubrequests(error) && !isLost) throw error;
      if (isTransient(error) && this.hasRandomId) revokeLater(this.#context, this.toJSON());
    }
  }

  /** Like `end`, unless the session has ended or was detached. Does not wait if the host finishes background work. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.#isOver) await finished(this.#context, this.end());
  }

  /** What another process needs for `resume`. */
  toJSON(): SessionJson {
    return { lease: this.id, ttlSeconds: this.ttlSeconds };
  }

  /** Time after a renewal in which its owner relies on it. */
  get #usableMs(): number {
    const ttlMs = this.ttlSeconds * 1_000;
    return ttlMs - Math.max(ttlMs * MARGIN_FRACTION, MARGIN_MS_MIN);
  }

  #expire(): void {
    if (this.#isOver) return;
    const cause = whyNotRenewed(this.#context.host, "ttl", this.#failure);
    this.lose(`it was not renewed in time${cause ? `: ${cause}` : ""}`);
  }

  #renewed(sentMs: number): void {
    this.#failure = undefined;
    this.#validUntil = Math.max(this.#validUntil, sentMs + this.#usableMs);
  }

  async #renew(send?: (signal: AbortSignal) => Promise<unknown>): Promise<void> {
    const { store, host } = this.#context;
    const sentMs = host.monotonicMs();
    try {
      const { signal } = this.#over;
      await (send?.(signal) ?? store.keepAlive(this.id, { signal }));
      this.#renewed(sentMs);
    } catch (error) {
      if (isGone(error) && !this.mayBeEnding) this.lose("its lease expired or was revoked");
      if (isQuorateError(error)) this.#failure = error;
      // The request that waits with this session must end while its lease lasts, so that its client can continue with a new token.
      if (store.hasFixedToken && isReason(error, "invalidAuthToken")) {
        this.#lost.abort(error);
        this.detach();
      }
      this.#lost.signal.throwIfAborted();
      throw error;
    }
  }

  async #untilInvalid(): Promise<void> {
    const { host } = this.#context;
    for (;;) {
      const left = this.#validUntil - host.monotonicMs();
      if (left <= 0) return this.#expire();
      if (!(await this.#sleep(left))) return;
    }
  }

  /** Renews the session now, and from then on. */
  async #keepAlive(): Promise<void> {
    while (!this.#isOver) {
      const delayMs = await this.#renew().then(
        () => this.#untilRenewalMs,
        // Retried after any error, as long as the session is valid. If it is lost, the signal fires.
        () => this.#retryMs,
      );
      await this.#sleep(this.#withJitter(delayMs));
    }
  }

  get #retryMs(): number {
    return Math.min(this.ttlSeconds * 1_000 * RETRY_FRACTION, RETRY_MS_MAX);
  }

  /** Counted from the last renewal and not from its response, so that a slow response leaves as much time for a failover. */
  get #untilRenewalMs(): number {
    return Math.max(this.#retryMs, this.renewedAt + renewalMs(this.ttlSeconds * 1_000) - this.#context.host.monotonicMs());
  }

  #withJitter(ms: number): number {
    return jittered(this.#context.host, ms * JITTER) + ms * (1 - JITTER);
  }

  /** @returns false if the session is no longer kept alive */
  #sleep(ms: number): Promise<boolean> {
    const { signal } = this.#over;
    const slept = this.#context.host.sleep(ms, signal).catch(() => {}); // aborted
    return slept.then(() => !signal.aborted);
  }
}

/** Opens a session whose first key is written with `putForSession`. If the store can do that, the same log entry grants the lease. */
export function openSession(context: RecipeContext, options: SessionOptions, longest?: LongestTtl): Session | Promise<Session> {
  return context.store.isMember === true ? Session.deferred(context, options, longest) : Session.open(context, options, longest);
}

/** Revokes a lease that nobody uses again when the store is back. If that takes too long, it expires. */
export function revokeLater(context: RecipeContext, { lease, ttlSeconds }: SessionJson): void {
  const revoked = removeEventually(context, ttlSeconds, () => context.store.revoke(lease, CLEAN_UP));
  context.host.background(revoked.catch(() => {}));
}

/** Time between renewals: a third of the TTL, or up to half of a long one. Each costs the store as much as any other request. */
function renewalMs(ttlMs: number): number {
  return Math.max(ttlMs / 3, Math.min(ttlMs / 2, ttlMs - LEFT_MS));
}

/**
 * Renews the lease of a session that another process keeps alive.
 * @param sending is called before each attempt @returns its TTL in seconds @throws QuorateError `sessionLost`, `badField`
 */
export async function renewOnce(context: RecipeContext, lease: LeaseId, signal?: AbortSignal, sending?: () => void): Promise<number> {
  checkLease(lease);
  const renew = (): Promise<number> => {
    sending?.();
    return context.store.keepAlive(lease, { signal });
  };
  try {
    return await withRetries(context, renew, { signal });
  } catch (error) {
    throw isGone(error) ? errSessionLost("its lease expired or was revoked", { lease }) : error;
  }
}

function isGone(error: unknown): boolean {
  return isReason(error, "leaseNotFound");
}

/** Awaits a release, unless the host finishes background work. If the release fails, the lease expires. */
export async function finished({ host }: RecipeContext, end: Promise<void>): Promise<void> {
  if (!host.carriesOn) return end;
  host.background(end.catch(() => {}));
}

/** Returns the lease and the TTL of a session that is open, or of one that is to be opened. @throws QuorateError `badField` */
export function leaseFor(
  context: RecipeContext,
  { session, id, ttl }: SessionOptions & { readonly session?: Session | undefined },
  longest?: LongestTtl,
): SessionJson {
  if (session !== undefined) return session.toJSON();
  return { lease: id === undefined ? randomLease(context) : checkLease(id), ttlSeconds: holdTtlSeconds(ttl, longest) };
}

/** @throws QuorateError `badField` unless it is a decimal number from 1 to 2^63 − 1 */
export function checkLease(id: string): LeaseId {
  if (!/^[1-9]\d{0,18}$/.test(id) || BigInt(id) >> 63n) {
    throw errBadField("id", `id must be a decimal number from 1 to 2^63 - 1; it is ${JSON.stringify(id)}`);
  }
  return id;
}
