/**
 * Fires schedules, on the leader only: when a schedule is written, and when the next one is due. Running late, or on two members at once,
 * is harmless. While authentication is on, a schedule runs with its author's permissions. It stops when
 * the scoped token that wrote it is revoked, but not when that expires.
 *
 * The first run reads all schedules and remembers when each is due. Later runs read only those that are due, or that the history shows to
 * have been written. Without that memory or history, a run reads all again. A schedule whose queue is full has no deadline: a write to
 * that queue makes it due. So does a dead letter, which is recorded as the outcome of its run.
 *
 * The runner is in one of these states:
 *
 *     unloaded  `#dueMs` is undefined, so the next run reads all schedules. `reset` returns here, after an error or a loss of leadership.
 *     waiting   `#dueMs` has the deadlines as of the revision `#seen`, and `#nextAtMs` is not after any of them. A write sets one to 0.
 *     firing    `isBusy`. The due schedules have left `#dueMs`, and return with their next deadline. Writes are read afterwards.
 */
import type { Bytes } from "../bytes/bytes.ts";
import { QuorateError, errPermissionDenied } from "../errors.ts";
import { assert, verify } from "../invariant.ts";
import type { RecipeContext } from "../recipes/client-port.ts";
import { isName, nameOfKey } from "../recipes/names.ts";
import { PART, isDeadKey, isScheduledMessage, itemIn } from "../recipes/queues/queue-keys.ts";
import { keysUnder } from "../recipes/requests.ts";
import { type ScheduleState, scheduleKey, stateIn } from "../recipes/queues/schedule.ts";
import { type FireOptions, fireSchedules, stopSchedules } from "../recipes/queues/schedule-firing.ts";
import { ROOT } from "../store/auth/auth-store.ts";
import { type ClockCorrections, NO_CORRECTIONS } from "../store/clock-corrections.ts";
import type { KeyValue } from "../store/command.ts";
import { isInRange } from "../store/mvcc/key-range.ts";
import type { RevisionRecord } from "../store/version-store-port.ts";
import { isTokenRevoked } from "../access/revoked-tokens.ts";
import { SCHEDULES, couldMisuse } from "../access/schedule-author.ts";
import { hasKeys, readKey } from "../replica/read-keys.ts";
import { TOKEN_REVOKED, contextAs } from "./runner-context.ts";
import { Runner, earliest } from "./runner.ts";
import { isDeadLetter, isQueueFull, problemOfRuns, readMaxLength } from "./schedule-state.ts";
import { changesAfter } from "../replica/recent-changes.ts";
import type { LeaderServices } from "./services.ts";

const QUEUES = keysUnder("/quorate/queues/" as Bytes);
/** A database is searched this far back for dead letters. One that is not noticed is recorded with the next run of its schedule. */
const REVISIONS_SEARCHED_MAX = 1_000;
/** Each single read waits for a read barrier. If more schedules are due, all are read in pages. */
const KEYS_READ_SINGLY_MAX = 100;
/** Tolerance where timers can be a minute late in normal operation: alarms of Durable Objects, and hidden pages. */
export const LATE_TIMER_TOLERANCE_MS = 90_000;

export class ScheduleRunner extends Runner {
  readonly #services: LeaderServices;
  readonly #context: RecipeContext;
  /** When the next schedule is due; null if nothing is due until a schedule is written. */
  #nextAtMs: number | null = 0;
  /** When each running schedule is due, by key; undefined if the next run has to read all. */
  #dueMs: Map<Bytes, number> | undefined;
  /** The queue of each schedule, by name. */
  readonly #queues = new Map<string, string>();
  /** Queues for which a schedule waits. */
  readonly #full = new Set<string>();
  /** Keys of dead letters of schedules that have changed since the last `#catchUp`, and whether each was added in that time. */
  readonly #deadKeys = new Map<Bytes, boolean>();
  /** IDs of dead letters, until they are recorded. A failure callback may delete one sooner. */
  readonly #deadIds = new Set<string>();
  /** Revision up to which all schedules are known. */
  #seen = 0;
  /** Duration of the last run, if it succeeded. */
  #busyMs = 0;
  /** The corrections of the clock with which all schedules were compared since the last reset. */
  #rewoundWith: ClockCorrections | undefined;
  readonly #toleranceMs: number | undefined;

  /** @param options.toleranceMs see `FireOptions` */
  constructor(services: LeaderServices, { toleranceMs }: { readonly toleranceMs?: number | undefined } = {}) {
    super(services, "schedule", SCHEDULES);
    this.#services = services;
    this.#toleranceMs = toleranceMs;
    this.#context = contextAs(services, ROOT);
  }

  isConcernedBy({ kvs, parts }: RevisionRecord): boolean {
    if (parts !== undefined) return this.hasAny;
    for (const kv of kvs) if (isDeadRun(kv.key)) this.#noteDeadLetter(kv);
    return kvs.some(({ key, version }) => {
      if (isInRange(key, SCHEDULES)) return version > 0 || this.problems.get(nameOfKey("schedules", key)!) !== undefined;
      if (!isInRange(key, QUEUES)) return false;
      if (this.#deadKeys.has(key)) return true;
      const isSettings = key.endsWith(`/${PART.settings}`);
      if (version > 0 && !isSettings) return false;
      const queue = nameOfKey("queues", key)!;
      if (this.#dueMs !== undefined) return this.#full.has(queue);
      // After a restart, it is not known which schedules wait.
      return this.hasAny && (isSettings || (isName(queue) && readMaxLength(this.#services.member.store, queue) !== null));
    });
  }

  protected get nextAtMs(): number | null {
    return this.isBusy ? null : this.#nextAtMs;
  }

  protected begin(): void {
    if (this.isBusy) return;
    this.#catchUp();
    verify(() => this.#check());
    if (this.#nextAtMs === null || this.#nextAtMs > this.#services.host.clockMs()) return;
    this.track(this.#fireDue().catch((error: unknown) => this.restartAfter(error)));
  }

  protected reset(): void {
    [this.#dueMs, this.#nextAtMs, this.#busyMs, this.#rewoundWith] = [undefined, 0, 0, undefined];
  }

  #check(): void {
    const firstMs = earliest(this.#dueMs?.values() ?? []) ?? Infinity;
    assert((this.#nextAtMs ?? Infinity) <= firstMs, () => `a schedule is due at ${firstMs}, but the runner waits until ${this.#nextAtMs}`);
  }

  async #fireDue(): Promise<void> {
    const { host } = this.#services;
    const startedMs = host.monotonicMs();
    const keys = this.#takeDue();
    const dueMs = this.#dueMs ?? new Map<Bytes, number>();
    const { store } = this.#services.member;
    const unseen = new Set(keys === undefined ? this.#queues.keys() : []);
    const corrections = this.#corrections;
    const options: FireOptions = {
      keys,
      rewinds: corrections !== this.#rewoundWith && corrections.some(({ stepMs }) => stepMs < 0),
      onFull: ({ queue }) => void this.#full.add(queue),
      hasFailed: (queue, run) => this.#deadIds.has(run.id ?? "") || isDeadLetter(store, queue, run),
      onChecked: ({ name }) => {
        unseen.delete(name);
        if (isName(name)) this.#review(name);
      },
      onNext: (key: Bytes, atMs: number) => void dueMs.set(key, atMs),
      toleranceMs: this.#toleranceMs,
      busyMs: this.#busyMs,
      writtenAtMs: (schedule: ScheduleState) => this.#writtenAtMs(schedule),
      contextOf: (schedule: ScheduleState) => this.#contextOf(schedule),
      onRefused: ({ name, by }: ScheduleState, error: Error) =>
        this.#services.onJobRefused?.({ job: "schedule", subject: name, user: by, error }),
    };
    await fireSchedules(this.#context, this.#services.nextTick, options);
    for (const name of unseen) this.#review(name);
    this.#dueMs = dueMs;
    this.#nextAtMs = earliest(dueMs.values());
    if ((this.#nextAtMs ?? Infinity) > host.clockMs()) this.#deadIds.clear();
    this.#busyMs = host.monotonicMs() - startedMs;
    this.#rewoundWith = corrections;
    if (corrections !== this.#corrections) this.reset();
    this.problems.recordSuccess(null);
  }

  /** A platform that sleeps keeps its clock right, and would pay for the read. */
  get #corrections(): ClockCorrections {
    return this.isLongLived ? this.#services.member.store.clockCorrections : NO_CORRECTIONS;
  }

  /** Notes the current queue and problem of a schedule, or that it is deleted. The push runner reports the problems of targets. */
  #review(name: string): void {
    const kv = readKey(this.#services.member.store, scheduleKey(name));
    if (kv === undefined) {
      this.#queues.delete(name);
      return this.problems.forget(name);
    }
    const schedule = stateIn(kv);
    this.#queues.set(name, schedule.queue);
    this.problems.report(name, problemOfRuns(this.#services, schedule));
  }

  #noteDeadLetter({ key, version }: KeyValue): void {
    this.#deadKeys.set(key, version > 0 || this.#deadKeys.get(key) === true);
  }

  /** Makes the schedules due whose queue is no longer full, or whose runs may have a new outcome. */
  #catchUpWithQueues(after: number): void {
    const { store } = this.#services.member;
    const changed = new Set([...this.#full].filter((queue) => !isQueueFull(store, queue)));
    for (const queue of changed) this.#full.delete(queue);
    // Any other change of a message only matters as the end of a problem.
    const active = new Set<string>();
    for (const { kv } of changesAfter(store, QUEUES, { after, keyCount: REVISIONS_SEARCHED_MAX }) ?? []) {
      if (isDeadRun(kv.key)) this.#noteDeadLetter(kv);
      else if (isScheduledMessage(kv.key)) active.add(nameOfKey("queues", kv.key)!);
    }
    for (const [key, wasAdded] of this.#deadKeys) {
      changed.add(nameOfKey("queues", key)!);
      // The deletion of a dead letter is no failure: it may have been retried.
      if (wasAdded) this.#deadIds.add(itemIn(key)!.id);
    }
    this.#deadKeys.clear();
    if (changed.size + active.size === 0) return;
    for (const [name, queue] of this.#queues) {
      if (!changed.has(queue) && !(active.has(queue) && this.problems.get(name) !== undefined)) continue;
      this.#dueMs?.set(scheduleKey(name), 0);
      this.#nextAtMs = 0;
    }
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
    // Written before authentication was enabled, or stored without an author.
    if (by === undefined && couldMisuse(services.member.store.auth, name, queue)) throw errPermissionDenied();
    // Each run rewrites the schedule, which records the token of its writer.
    if (token !== undefined) return contextAs(services, by ?? ROOT, { tokenId: token.id, derivation: token.derivation, isCurrent });
    return by === undefined ? this.#context : contextAs(services, by);
  }

  /** Makes the schedules due that were written since the last call, and forgets those that were deleted. */
  #catchUp(): void {
    const { store } = this.#services.member;
    const [after, dueMs] = [this.#seen, this.#dueMs];
    if (store.revision === after) return;
    this.#seen = store.revision;
    const keyCount = dueMs === undefined ? 0 : this.#queues.size;
    if (keyCount > 0 || this.#deadKeys.size > 0) this.#catchUpWithQueues(after);
    const changes = keyCount > 0 ? changesAfter(store, SCHEDULES, { after, keyCount }) : undefined;
    if (changes === undefined) {
      for (const { subject } of this.problems.list()) if (subject !== null) this.#review(subject);
      if (hasKeys(store, SCHEDULES, { minModRevision: after + 1 })) [this.#dueMs, this.#nextAtMs] = [undefined, 0];
      return;
    }
    for (const { type, kv } of changes) {
      const name = nameOfKey("schedules", kv.key)!;
      if (type === "delete" && this.#queues.has(name)) this.#review(name);
      if (type === "delete") dueMs!.delete(kv.key);
      else dueMs!.set(kv.key, 0);
      this.#nextAtMs = 0;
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
 * is written at the same time is stopped by the runner, which looks at every schedule that changes.
 */
export function stopRevokedSchedules(services: LeaderServices): Promise<void> {
  return stopSchedules(contextAs(services, ROOT), {
    problemOf: (schedule) => (hasRevokedToken(services, schedule) ? TOKEN_REVOKED : undefined),
    onStopped: ({ name, by }) => services.onJobRefused?.({ job: "schedule", subject: name, user: by, error: errTokenRevoked() }),
  });
}

const isDeadRun = (key: Bytes): boolean => isInRange(key, QUEUES) && isScheduledMessage(key) && isDeadKey(key);

function hasRevokedToken({ member }: LeaderServices, { token, by }: ScheduleState): boolean {
  return token !== undefined && isTokenRevoked(member.store, token, token.user ?? by);
}

const errTokenRevoked = (): QuorateError => new QuorateError("unauthenticated", "invalidAuthToken", TOKEN_REVOKED);
