/**
 * Manages leases. The leader knows when each lease expires: it renews leases, records the remaining time of long ones in the log, and
 * revokes those that have expired, all with ordinary commands. Other members forward their requests to it.
 *
 * The replicated part of a lease is in the store's `LeaseTable`; its deadline is in `LeaseDeadlines`.
 */
import { errLeaseNotFound, isQuorateError } from "../../errors.ts";
import type { Index, Term } from "../../raft/types.ts";
import type { CommandBody, LeaseId, StoreCommand } from "../../store/command.ts";
import { unsharedLeaseId } from "../../store/lease/shared-lease-ids.ts";
import type { LeaseTable, Lease } from "../../store/state-storage-port.ts";
import type { Clock } from "../clock-port.ts";
import type { LeaderCallOptions } from "../cluster/leadership.ts";
import type { CredentialCheck, ExpiryListener } from "../member.ts";
import type { LeaseDeadlines } from "./lease-deadlines-port.ts";
import { type LeaseDemand, type LeasedState, leaseDemandOf } from "./lease-demand.ts";
import type { LeaseLimit } from "./lease-limit.ts";
import {
  LEASE_CHECKPOINT_BATCH,
  LEASE_CHECKPOINT_SCAN_MS,
  LEASE_CHECKPOINT_MS,
  LEASE_SCAN_BATCH,
  LEASE_REVOKES_AT_ONCE,
  LEASE_REVOKES_PER_SECOND,
} from "../limits.ts";
import type { KeyspaceStats } from "../stats.ts";

export interface LessorOptions extends LeasedState {
  /** The limits that apply to this keyspace. */
  readonly limits: readonly LeaseLimit[];
  /** Whether a command may grant a lease beyond the limits. Default: none may. */
  readonly isExempt?: (command: StoreCommand) => boolean;
  readonly deadlines: LeaseDeadlines;
  readonly clock: Clock;
  readonly randomBytes: (count: number) => Uint8Array;
  /** The term in which this member leads; null if it does not. */
  readonly leaderTerm: () => Term | null;
  readonly propose: (command: CommandBody) => Promise<unknown>;
  readonly readBarrier: () => Promise<void> | undefined;
  /** Sends a request to the leader, or calls `here` if this member leads. `here` resolves to undefined if it turns out not to lead. */
  readonly callLeader: (request: unknown, here: () => Promise<unknown>, options?: LeaderCallOptions) => Promise<unknown>;
  /** Yields to the event loop. */
  readonly pause: () => Promise<void>;
  /** Runs a task in the background. Its errors are logged. */
  readonly background: (what: string, job: () => Promise<unknown>) => void;
  readonly stats: Pick<KeyspaceStats, "leasesExpired" | "leasesGranted" | "leasesRevoked" | "leasesRenewed" | "leasesRefused">;
  readonly onNotice: (level: "info" | "warn", message: string, details?: Record<string, unknown>) => void;
}

/** A request about a lease, by its id, from another member to the leader. */
export interface LeasePeerRequest {
  readonly keepAlive?: unknown;
  readonly leaseRemaining?: unknown;
}

/** Errors of the leader's own commands after it has lost leadership. */
const LEADERSHIP_LOST = new Set(["notLeader", "leaderChanged"]);

/** Delay before revoking an expired lease is tried again. */
const REVOKE_RETRY_MS = 1_000;

/** Deadlines deleted per slice. Small, because writes that queued behind the deletion of the keys also wait for several slices. */
const DEADLINE_DELETE_BATCH = 500;

/** Checkpoints that are removed together. */
interface RenewalBatch {
  readonly term: Term;
  readonly remainingMs: [LeaseId, number][];
  readonly done: Promise<unknown>;
}

/** Grants ids, renews, checkpoints and revokes leases. */
export class Lessor {
  readonly #options: LessorOptions;
  readonly #table: LeaseTable;
  readonly #deadlines: LeaseDeadlines;
  readonly #expiryListeners = new Set<ExpiryListener>();
  #revokeCredit = LEASE_REVOKES_AT_ONCE;
  /** The term in which this member leads and has applied everything that earlier leaders have committed. */
  #caughtUpTerm: Term | null = null;
  #isCatchingUp = false;
  /** Whether every lease has a deadline, unless it is being revoked. Until then, a new leader sets deadlines on demand. */
  #areStarted = true;
  /** When the last checkpoint scan began, and its iterator, which is null between scans. */
  #scanStartedAt = 0;
  #scan: Iterator<readonly [LeaseId, number]> | null = null;
  /** The leases in each checkpoint that is not applied yet. */
  readonly #pendingCheckpoints = new Set<ReadonlySet<LeaseId>>();
  /** The next batch of renewals, which waits for the previous batch; null if there is none. */
  #renewalBatch: RenewalBatch | null = null;
  #lastRenewal: Promise<unknown> = Promise.resolve();

  constructor(options: LessorOptions) {
    this.#options = options;
    this.#table = options.table;
    this.#deadlines = options.deadlines;
    this.#table.listen({
      granted: (id) => {
        options.stats.leasesGranted++;
        if (options.leaderTerm() !== null) this.#startTtl(this.#table.get(id));
      },
      revoked: (id) => {
        options.stats.leasesRevoked++;
        this.#deadlines.delete(id);
      },
      revokedAll: (ids) => {
        options.stats.leasesRevoked += ids.length;
        if (options.leaderTerm() !== null) options.background("forgetting deadlines", () => this.#forget(ids));
      },
      checkpointed: () => {}, // only used by the next leader
      reset: () => this.#deadlines.clear(),
    });
  }

  /** Deletes the deadlines of leases that are gone, in slices. Each may be granted again in the meantime. */
  async #forget(ids: readonly LeaseId[]): Promise<void> {
    for (const [at, id] of ids.entries()) {
      if (at % DEADLINE_DELETE_BATCH === 0) await this.#options.pause();
      if (this.#table.get(id) === undefined) this.#deadlines.delete(id);
    }
  }

  /** When `lead` has to be called next, on the monotonic clock; undefined if there are no leases. */
  get nextTickDueMs(): number | undefined {
    return this.#areStarted || this.#table.size === 0 ? this.#deadlines.earliest() : 0;
  }

  /** A random id that no lease has: a positive int64, in decimal. */
  newId(): LeaseId {
    for (;;) {
      let id = 0n;
      for (const byte of this.#options.randomBytes(8)) id = (id << 8n) | BigInt(byte);
      const text = unsharedLeaseId(id & 0x7fff_ffff_ffff_ffffn);
      if (text !== "0" && this.#table.get(text) === undefined) return text;
    }
  }

  /**
   * Enforces the lease limit on the leader, which also sees the grants of other members. Also drops a queued expiry if its lease was
   * granted again meanwhile.
   * @throws QuorateError tooManyLeases, leaseNotFound
   */
  admit(command: StoreCommand): void {
    const { leaderTerm, limits, stats } = this.#options;
    if (command.kind === "leaseRevoke" && command.term !== 0 && !this.#isExpired(command.id)) throw errLeaseNotFound();
    const demand = leaderTerm() === null ? undefined : this.#demandOf(command);
    if (demand === undefined) return;
    for (const limit of limits) {
      const refusal = limit.refusalOf(demand);
      if (refusal === undefined) continue;
      stats.leasesRefused++;
      throw refusal;
    }
  }

  /** Records a proposed command, so that a burst of grants cannot exceed a limit. */
  proposed(index: Index, command: StoreCommand): void {
    const demand = this.#demandOf(command);
    if (demand !== undefined) for (const limit of this.#options.limits) limit.proposed(index, demand);
  }

  /** Whether a lease has expired, and is not revoked yet. */
  #isExpired(id: LeaseId): boolean {
    return this.#table.get(id) !== undefined && this.#deadlines.deadline(id) === undefined;
  }

  #demandOf(command: StoreCommand): LeaseDemand | undefined {
    const { isExempt } = this.#options;
    return isExempt?.(command) === true ? undefined : leaseDemandOf(command, this.#options);
  }

  /** Called when this member gains or loses leadership. A new leader starts every lease afresh; a former one forgets all deadlines. */
  leadershipChanged(): void {
    this.#caughtUpTerm = null;
    this.#scan = null;
    if (this.#deadlines.areStored) return;
    this.#deadlines.clear();
    this.#areStarted = this.#options.leaderTerm() === null;
  }

  /**
   * Starts every lease when everything that earlier leaders have committed is applied here. Until then, no lease expires: one of
   * these commands may prolong it, and the earlier leader may have confirmed that.
   */
  async #catchUp(term: Term): Promise<void> {
    this.#isCatchingUp = true;
    try {
      // Leases that are granted late also start late.
      if (this.#table.size > 0) await this.#options.readBarrier();
      const leases = this.#deadlines.areStored ? [] : this.#table.all();
      for (let at = 0; at < leases.length; at += LEASE_SCAN_BATCH) {
        if (at > 0) await this.#options.pause();
        if (this.#options.leaderTerm() !== term) return;
        const now = this.#options.clock.monotonicMs();
        // A lease may have been renewed or revoked since the previous slice.
        for (const { id } of leases.slice(at, at + LEASE_SCAN_BATCH)) this.#startTtl(this.#table.get(id), now);
      }
      if (this.#options.leaderTerm() !== term) return;
      this.#areStarted = true;
      this.#scanStartedAt = this.#options.clock.monotonicMs();
      this.#caughtUpTerm = term;
    } catch {
      // Without a quorum, nothing can be revoked anyway. The next call of `lead` tries again.
    } finally {
      this.#isCatchingUp = false;
    }
  }

  /**
   * Starts the time of a lease: its full TTL, or the remaining time if the log contains it from a checkpoint. The expiry time of a v2 TTL is
   * only shown to clients, because clocks may have jumped since.
   */
  #startTtl(lease: Lease | undefined, now?: number): void {
    if (this.#options.leaderTerm() === null || lease === undefined) return;
    this.#deadlines.set(lease.id, (now ?? this.#options.clock.monotonicMs()) + (lease.remainingMs ?? lease.ttlSeconds * 1000));
  }

  /** @returns undefined if the lease is being revoked */
  #deadlineOf(lease: Lease): number | undefined {
    if (!this.#areStarted && this.#deadlines.deadline(lease.id) === undefined) this.#startTtl(lease);
    return this.#deadlines.deadline(lease.id);
  }

  /** Renews a lease. @returns its TTL in seconds @throws QuorateError leaseNotFound */
  async keepAlive(id: LeaseId, signal?: AbortSignal, checkCredentials?: CredentialCheck): Promise<number> {
    const request: LeasePeerRequest = { keepAlive: id };
    const options = { signal, checkCredentials, isIdempotent: true };
    return (await this.#options.callLeader(request, () => this.#keepAliveHere(id), options)) as number;
  }

  /**
   * Afterwards, the lease and its keys are also known on this member, unless it was revoked meanwhile.
   * @returns the remaining time in whole seconds; 0 if the lease is being revoked
   * @throws QuorateError leaseNotFound
   */
  async remainingSeconds(id: LeaseId): Promise<number> {
    const { callLeader, readBarrier, leaderTerm } = this.#options;
    const request: LeasePeerRequest = { leaseRemaining: id };
    const remaining = (await callLeader(request, () => this.#remainingHere(id), { isIdempotent: true })) as number;
    if (leaderTerm() === null) await readBarrier();
    return remaining;
  }

  /**
   * Answers a request from another member.
   * @returns undefined if the request is not about a lease; a promise of undefined if this member does not lead
   */
  answer({ keepAlive, leaseRemaining }: LeasePeerRequest): Promise<number | undefined> | undefined {
    if (typeof keepAlive === "string") return this.#keepAliveHere(keepAlive);
    return typeof leaseRemaining === "string" ? this.#remainingHere(leaseRemaining) : undefined;
  }

  /**
   * Renews a lease on the leader.
   *
   * A quorum must confirm that this member still leads before its knowledge of leases counts. A deposed leader that has not noticed yet
   * would report leases as missing that were granted since, or whose deadlines it has dropped.
   * @returns undefined if this member does not lead
   */
  async #keepAliveHere(id: LeaseId): Promise<number | undefined> {
    const { leaderTerm, readBarrier, clock } = this.#options;
    await readBarrier();
    const term = leaderTerm();
    if (term === null) return undefined;
    const leaseHere = (): Lease => {
      const lease = this.#table.get(id);
      if (lease === undefined || lease.v2 || this.#deadlineOf(lease) === undefined) throw errLeaseNotFound();
      return lease;
    };
    let lease = leaseHere();
    // Remove the checkpoint before confirming the renewal, or a new leader would continue with the old remaining time. Loop, because
    // another checkpoint may be written meanwhile.
    while (lease.remainingMs !== null || [...this.#pendingCheckpoints].some((ids) => ids.has(id))) {
      try {
        await this.#clearCheckpoint(id, lease.ttlSeconds * 1000, term);
      } catch (error) {
        if (isQuorateError(error) && LEADERSHIP_LOST.has(error.reason)) return undefined;
        throw error;
      }
      if (leaderTerm() !== term) return undefined;
      lease = leaseHere();
    }
    this.#deadlines.set(id, clock.monotonicMs() + lease.ttlSeconds * 1000);
    const settling = this.#deadlines.settled();
    if (settling !== undefined) await settling;
    this.#options.stats.leasesRenewed++;
    return lease.ttlSeconds;
  }

  /**
   * Removes the checkpoint of a lease. All renewals that arrive while such a command is under way share the next one, so that a thousand
   * clients that renew at the same time cost two entries of the log.
   */
  #clearCheckpoint(id: LeaseId, ttlMs: number, term: Term): Promise<unknown> {
    let batch = this.#renewalBatch;
    if (batch === null || batch.term !== term || batch.remainingMs.length === LEASE_CHECKPOINT_BATCH) {
      const remainingMs: [LeaseId, number][] = [];
      const send = (): Promise<unknown> => {
        if (this.#renewalBatch?.remainingMs === remainingMs) this.#renewalBatch = null;
        return this.#options.propose({ kind: "leaseCheckpoint", remainingMs, term });
      };
      batch = { term, remainingMs, done: this.#lastRenewal.then(send, send) };
      this.#renewalBatch = batch;
      this.#lastRenewal = batch.done;
    }
    batch.remainingMs.push([id, ttlMs]);
    return batch.done;
  }

  /** @returns undefined if this member does not lead */
  async #remainingHere(id: LeaseId): Promise<number | undefined> {
    await this.#options.readBarrier();
    if (this.#options.leaderTerm() === null) return undefined;
    const lease = this.#table.get(id);
    if (lease === undefined) throw errLeaseNotFound();
    const deadline = this.#deadlineOf(lease);
    return deadline === undefined ? 0 : Math.max(0, Math.floor((deadline - this.#options.clock.monotonicMs()) / 1000));
  }

  /**
   * Expires and checkpoints leases. Called regularly on the leader.
   * @param now time of the monotonic clock in milliseconds
   * @param elapsed milliseconds since the last call
   */
  lead(term: Term, now: number, elapsed: number): void {
    if (this.#caughtUpTerm !== term) {
      if (!this.#isCatchingUp) void this.#catchUp(term);
      if (!this.#deadlines.areStored) return;
    }
    this.#expire(term, now, elapsed);
    this.#checkpoint(term, now);
  }

  /** See `Member.onExpiring`. */
  onExpiring(listener: ExpiryListener): () => void {
    this.#expiryListeners.add(listener);
    return () => void this.#expiryListeners.delete(listener);
  }

  /** Takes as many expired leases as the rate limit allows. */
  #takeExpired(now: number, elapsed: number): LeaseId[] {
    const ids: LeaseId[] = [];
    this.#revokeCredit = Math.min(LEASE_REVOKES_AT_ONCE, this.#revokeCredit + (elapsed * LEASE_REVOKES_PER_SECOND) / 1000);
    for (; this.#revokeCredit >= 1; this.#revokeCredit--) {
      const id = this.#deadlines.takeExpired(now);
      if (id === undefined) break;
      ids.push(id);
    }
    return ids;
  }

  #expire(term: Term, now: number, elapsed: number): void {
    const { propose, leaderTerm, clock, stats, onNotice } = this.#options;
    const onExpired = (): void => void stats.leasesExpired++;
    const ids = this.#takeExpired(now, elapsed);
    if (ids.length > 0) for (const listener of this.#expiryListeners) listener(ids);
    for (const id of ids) {
      propose({ kind: "leaseRevoke", id, term }).then(onExpired, (error: unknown) => {
        if (!this.#isExpired(id)) return;
        if (leaderTerm() !== null) this.#deadlines.set(id, clock.monotonicMs() + REVOKE_RETRY_MS);
        onNotice("warn", "revoking an expired lease failed and will be retried", { lease: id, error: String(error) });
      });
    }
  }

  /**
   * Records the remaining time of leases for the next leader, if it differs from the logged value. A lease that is renewed often needs no
   * checkpoint, so its renewals need no log entry. Each call scans one batch of leases.
   */
  #checkpoint(term: Term, now: number): void {
    if (this.#scan === null) {
      if (now - this.#scanStartedAt < LEASE_CHECKPOINT_SCAN_MS) return;
      this.#scanStartedAt = now;
      this.#scan = this.#deadlines.unstored()[Symbol.iterator]();
    }
    let batch: [LeaseId, number][] = [];
    const send = () => {
      const remainingMs = batch;
      const ids = new Set(remainingMs.map(([id]) => id));
      batch = [];
      this.#pendingCheckpoints.add(ids);
      this.#options.background("checkpointing leases", () =>
        this.#options.propose({ kind: "leaseCheckpoint", remainingMs, term }).finally(() => this.#pendingCheckpoints.delete(ids)),
      );
    };
    for (let scanned = 0; scanned < LEASE_SCAN_BATCH; scanned++) {
      const next = this.#scan.next();
      if (next.done === true) {
        this.#scan = null;
        break;
      }
      const [id, deadline] = next.value;
      const left = Math.max(0, deadline - now);
      const lease = this.#table.get(id);
      if (lease === undefined) continue;
      if ((lease.remainingMs ?? lease.ttlSeconds * 1000) - left < LEASE_CHECKPOINT_MS) continue;
      batch.push([id, Math.round(left)]);
      if (batch.length === LEASE_CHECKPOINT_BATCH) send();
    }
    if (batch.length > 0) send();
  }
}
