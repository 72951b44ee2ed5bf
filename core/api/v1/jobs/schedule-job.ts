/**
 * Fires schedules, on the leader only: when a schedule is written, and when the next one is due. Running late, or on two members at once,
 * is harmless. While authentication is on, a schedule runs with its author's permissions. It stops when
 * the scoped token that wrote it is revoked, but not when that expires.
 *
 * The first run reads all schedules and remembers when each is due. Later runs read only those that are due, or that the history shows to
 * have been written. Without that memory or history, a run reads all again.
 */
import type { Bytes } from "../../../bytes/bytes.ts";
import { QuorateError, errPermissionDenied, isQuorateError } from "../../../errors.ts";
import type { RecipeContext } from "../../../recipes/client-port.ts";
import { readOf } from "../../../recipes/requests.ts";
import { type ScheduleState, fireSchedules, stopSchedules } from "../../../recipes/queues/schedule.ts";
import { ROOT } from "../../../store/auth/auth-store.ts";
import { isTokenRevoked } from "../../auth/revoked-tokens.ts";
import { SCHEDULES, couldMisuse } from "../../auth/schedule-author.ts";
import { TOKEN_REVOKED, contextAs } from "./job-context.ts";
import { changesAfter } from "../framework/recent-changes.ts";
import type { V1Services } from "../framework/services.ts";

export { SCHEDULES };
/** Delay before a failed run is retried. */
const RETRY_MS = 1_000;
/** Each single read waits for a read barrier. If more schedules are due, all are read in pages. */
const KEYS_READ_SINGLY_MAX = 100;
/** Interval between calls of `tick`, for all background jobs. */
export const JOB_TICK_MS = 200;
/** Tolerance where timers can be a minute late in normal operation: alarms of Durable Objects, and hidden pages. */
export const LATE_TIMER_TOLERANCE_MS = 90_000;

export class ScheduleJob {
  readonly #services: V1Services;
  readonly #context: RecipeContext;
  /** When the next schedule is due; null if nothing is due until a schedule is written. */
  #nextAtMs: number | null = 0;
  /** When each running schedule is due, by key; undefined if the next run has to read all. */
  #dueMs: Map<Bytes, number> | undefined;
  #isBusy = false;
  /** Revision up to which all schedules are known. */
  #seen = 0;
  /** Duration of the last run, if it succeeded. */
  #busyMs = 0;
  readonly #toleranceMs: number | undefined;

  /**
   * @param options.seen revision up to which schedules are known already, because an alarm covers them that outlives this process
   * @param options.toleranceMs see `FireOptions`
   */
  constructor(services: V1Services, { seen, toleranceMs }: { readonly seen?: number; readonly toleranceMs?: number } = {}) {
    this.#services = services;
    this.#toleranceMs = toleranceMs;
    if (seen !== undefined) {
      this.#seen = seen;
      this.#nextAtMs = null;
    }
    this.#context = contextAs(services, ROOT);
  }

  /** When the next schedule is due, as far as is known; null if nothing is due until a schedule is written. */
  get nextAtMs(): number | null {
    return this.#nextAtMs;
  }

  /** Whether there are schedules. */
  get hasAny(): boolean {
    return this.#services.member.store.range(readOf(SCHEDULES, { limit: 1, keysOnly: true, skipCount: true })).kvs.length > 0;
  }

  /** Makes the next tick look for due schedules, whatever `nextAtMs` is. */
  rescan(): void {
    this.#nextAtMs = 0;
  }

  /**
   * Call this several times a second. Never throws.
   * @returns a promise that resolves when all due schedules have run; undefined if none is due
   */
  tick(): Promise<void> | undefined {
    const { member, host } = this.#services;
    if (this.#isBusy || member.status().leaderId !== member.memberId) return undefined;
    this.#catchUp();
    if (this.#nextAtMs === null || this.#nextAtMs > host.clockMs()) return undefined;
    this.#isBusy = true;
    const startedMs = host.monotonicMs();
    const keys = this.#takeDue();
    const dueMs = this.#dueMs ?? new Map<Bytes, number>();
    const options = {
      keys,
      onNext: (key: Bytes, atMs: number) => void dueMs.set(key, atMs),
      toleranceMs: this.#toleranceMs,
      busyMs: this.#busyMs,
      writtenAtMs: (schedule: ScheduleState) => this.#writtenAtMs(schedule),
      contextOf: (schedule: ScheduleState) => this.#contextOf(schedule),
      onRefused: ({ name, by }: ScheduleState, error: Error) =>
        this.#services.onJobRefused?.({ job: "schedule", subject: name, user: by, error }),
    };
    return fireSchedules(this.#context, this.#services.nextTick, options)
      .then(
        () => {
          this.#dueMs = dueMs;
          this.#nextAtMs = earliest(dueMs.values());
          this.#busyMs = host.monotonicMs() - startedMs;
        },
        (error: unknown) => {
          // Without a leader or a quorum, nothing can be written. The member reports that itself.
          if (!isQuorateError(error)) this.#services.onInternalError(error);
          this.#nextAtMs = host.clockMs() + RETRY_MS;
          this.#dueMs = undefined;
          this.#busyMs = 0;
        },
      )
      .finally(() => void (this.#isBusy = false));
  }

  /** undefined if the revision is compacted, or was imported without a time. */
  #writtenAtMs({ modRevision }: ScheduleState): number | undefined {
    const { store } = this.#services.member;
    return (modRevision > store.compactedRevision && store.origin(modRevision).time) || undefined;
  }

  /** @throws QuorateError permissionDenied, invalidAuthToken */
  #contextOf(schedule: ScheduleState): RecipeContext {
    const { name, queue, by, token } = schedule;
    const services = this.#services;
    const isCurrent = (): boolean => !hasRevokedToken(services, schedule);
    if (!isCurrent()) throw errTokenRevoked();
    // Written before authentication was enabled, or by a member of an earlier release.
    if (by === undefined && couldMisuse(services.member.store.auth, name, queue)) throw errPermissionDenied();
    // Each run rewrites the schedule, which records the token of its writer.
    if (token !== undefined) return contextAs(services, by ?? ROOT, { tokenId: token.id, isCurrent });
    return by === undefined ? this.#context : contextAs(services, by);
  }

  /** Makes the schedules due that were written since the last call, and forgets those that were deleted. */
  #catchUp(): void {
    const { store } = this.#services.member;
    const [after, dueMs] = [this.#seen, this.#dueMs];
    if (store.revision === after) return;
    this.#seen = store.revision;
    const changes = dueMs?.size ? changesAfter(store, SCHEDULES, { after, keyCount: dueMs.size }) : undefined;
    if (changes === undefined) {
      const newer = readOf(SCHEDULES, { limit: 1, keysOnly: true, skipCount: true, minModRevision: after + 1 });
      if (store.range(newer).kvs.length > 0) [this.#dueMs, this.#nextAtMs] = [undefined, 0];
      return;
    }
    for (const { type, kv } of changes) {
      if (type === "delete") dueMs!.delete(kv.key);
      else dueMs!.set(kv.key, (this.#nextAtMs = 0));
    }
  }

  /** Removes the keys of the due schedules from `#dueMs`. @returns undefined if all schedules have to be read */
  #takeDue(): Bytes[] | undefined {
    const nowMs = this.#services.host.clockMs();
    const keys: Bytes[] = [];
    this.#dueMs?.forEach((atMs, key) => atMs <= nowMs && keys.push(key));
    if (keys.length > KEYS_READ_SINGLY_MAX) this.#dueMs = undefined;
    if (this.#dueMs === undefined) return undefined;
    for (const key of keys) this.#dueMs.delete(key);
    return keys;
  }
}

/**
 * Stops the schedules of revoked tokens. Call this after each revocation: its entry in the list may have expired by their next run. One that
 * is written at the same time is stopped by the job, which looks at every schedule that changes.
 */
export function stopRevokedSchedules(services: V1Services): Promise<void> {
  return stopSchedules(contextAs(services, ROOT), {
    problemOf: (schedule) => (hasRevokedToken(services, schedule) ? TOKEN_REVOKED : undefined),
    onStopped: ({ name, by }) => services.onJobRefused?.({ job: "schedule", subject: name, user: by, error: errTokenRevoked() }),
  });
}

function hasRevokedToken({ member }: V1Services, { token }: ScheduleState): boolean {
  return token !== undefined && isTokenRevoked(member.store, token.id, token.kid);
}

const errTokenRevoked = (): QuorateError => new QuorateError("unauthenticated", "invalidAuthToken", TOKEN_REVOKED);

function earliest(times: Iterable<number>): number | null {
  let first = Infinity;
  for (const atMs of times) if (atMs < first) first = atMs;
  return first === Infinity ? null : first;
}
