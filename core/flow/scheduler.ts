/**
 * Divides the event loop of one member among its work, so that no burst delays Raft heartbeats or other clients' writes for long.
 *
 * Each work class has a budget per event-loop iteration. Work within the budget runs at once. The rest is queued, and served round-robin
 * between flows. Every class gets its budget in every iteration, because strict priority would starve socket cleanup on a busy member.
 * Raft and applying entries never queue here.
 *
 * Budgets are charged with estimated costs, since much of a task's work follows an `await`, and a Worker's clock stands still during work.
 */
import { QueueMeter, type QueueMeters, queueMeters } from "./queue-meter.ts";
import { FairQueue, type Flow } from "./fair-queue.ts";

/** The budget of each class per iteration. A write needs about four iterations. */
export const BUDGET_MS = 4;
/** A class that took this long in one iteration backs off, so that a pending write gets all of its iterations. */
const OVERRUN_MS = 8;
const BACKOFF_MS = 4;
/** How long requests are held back at a time while connections are being accepted. */
const ACCEPT_MS_MAX = 2;
/** The same for a member's first connections. Its clients all connect at once, and unoptimized code accepts only a few in 2 ms. */
const COLD_ACCEPT_MS_MAX = 50;
const COLD_CONNECTIONS = 256;
/** Number of items that `forEach` handles in one task. */
export const BATCH_ITEMS = 32;

interface Policy {
  /** Tasks per iteration. By default, a task costs this fraction of the budget. */
  readonly tasksMax: number;
  /** Whether the budget also ends `BUDGET_MS` after the first task. This takes a clock read per task. */
  readonly hasDeadline?: boolean;
  /** Whether the class backs off after an overrun. */
  readonly backsOff?: boolean;
}

/** The classes of work, and how each is limited. */
export const WORK_CLASSES = {
  /** Parsing and starting requests. */
  request: { tasksMax: 128, hasDeadline: true },
  /** TLS handshakes, and closing connections. */
  connection: { tasksMax: 128, hasDeadline: true },
  /** Messages that clients send on open streams. */
  message: { tasksMax: 256 },
  /** Encoding events for v1 watchers. */
  watch: { tasksMax: 256 },
  /** Starting or waking a waiter for a lock or similar, which takes several writes. */
  waiter: { tasksMax: 8 },
  /** Reads and computations whose cost is measured as they run. */
  read: { tasksMax: 128, backsOff: true },
  /** Time slices of long responses. */
  bulk: { tasksMax: 1, backsOff: true },
  /** Time slices of the member's own work: lease expiry, watch notification, compaction, snapshots. */
  system: { tasksMax: 1, backsOff: true },
} as const satisfies Record<string, Policy>;

/** The name of a class of work. */
export type WorkClass = keyof typeof WORK_CLASSES;

/** Resolves when the next time slice of a long task may run. Code that needs nothing else of the scheduler takes this function. */
export type Pause = (flow?: Flow) => Promise<void>;

/** What the scheduler needs from a runtime. */
export interface EventLoop {
  readonly monotonicMs: () => number;
  /** Calls a function after pending I/O. Calls keep their order, and microtasks run between them. */
  readonly defer: (call: () => void) => unknown;
  readonly after: (ms: number, call: () => void) => unknown;
}

/** The queue and the budget of one class. */
class ClassState {
  readonly policy: Required<Policy>;
  readonly queue = new FairQueue<() => void>();
  spentMs = 0;
  /** Infinite before the first task of an iteration. */
  deadlineMs = Infinity;
  /** Callbacks that have been deferred to serve the queue in the next iteration. */
  callbacks = 0;
  isBackingOff = false;
  readonly meter: QueueMeter;

  constructor({ tasksMax, hasDeadline = false, backsOff = false }: Policy, nowMs: () => number) {
    this.meter = new QueueMeter(nowMs);
    this.policy = { tasksMax, hasDeadline, backsOff };
  }
}

const byClass = <T>(create: (kind: WorkClass) => T): Record<WorkClass, T> =>
  Object.fromEntries(Object.keys(WORK_CLASSES).map((kind) => [kind, create(kind as WorkClass)])) as Record<WorkClass, T>;

/** One per member, shared by its listeners and namespaces. It holds no timer while idle, so it needs no cleanup. */
export class Scheduler {
  readonly monotonicMs: () => number;
  /** For the member's semaphores and memory budgets, whose queues are reported together with the scheduler's. */
  readonly meters: QueueMeters = queueMeters(() => this.monotonicMs());
  readonly #loop: EventLoop;
  readonly #classes = byClass((kind) => new ClassState(WORK_CLASSES[kind], () => this.monotonicMs()));
  readonly #states = Object.values(this.#classes);
  #isRefillPending = false;
  /** Until when requests may be held back for new connections; null while they are not. */
  #acceptUntilMs: number | null = null;
  #hasAccepted = false;
  #acceptedCount = 0;

  constructor(loop: EventLoop) {
    this.#loop = loop;
    this.monotonicMs = loop.monotonicMs;
  }

  /**
   * Admits work that is about to run.
   * @param tasks how many tasks it is charged as
   * @returns false if the caller has to `enqueue` it or `yield` instead
   */
  tryRun(kind: WorkClass, tasks = 1): boolean {
    const state = this.#classes[kind];
    return state.queue.size === 0 && this.#admit(state, tasks);
  }

  /** Queues a task, which must not throw. Callers bound the queue: a connection, for example, waits with one request at a time. */
  enqueue(kind: WorkClass, flow: Flow, task: () => void): void {
    const state = this.#classes[kind];
    state.meter.enter();
    state.queue.push(flow, task);
    this.#schedule(state);
  }

  /** Queues the caller. @param tasks how many tasks its work is charged as */
  yield(kind: WorkClass, flow: Flow = "", tasks = 1): Promise<void> {
    return new Promise((resolve) =>
      this.enqueue(kind, flow, () => {
        this.charge(kind, ((tasks - 1) * BUDGET_MS) / WORK_CLASSES[kind].tasksMax);
        resolve();
      }),
    );
  }

  /** Yields between the time slices of work for a client. */
  readonly pause: Pause = (flow) => this.yield("bulk", flow);

  /** Runs a task now if the budget allows, and otherwise from the queue. @throws what the task throws */
  run<T>(kind: WorkClass, flow: Flow, task: () => T): T | Promise<T> {
    return this.tryRun(kind) ? task() : this.runLater(kind, flow, task);
  }

  /** Runs a task from the queue. Unlike code after `yield`, it can `charge` its cost before the next task is admitted. */
  runLater<T>(kind: WorkClass, flow: Flow, task: () => T | Promise<T>): Promise<T> {
    const attempt = async (): Promise<T> => task();
    return new Promise((resolve) => this.enqueue(kind, flow, () => resolve(attempt())));
  }

  /**
   * Visits a list in order, in batches. A short list is usually finished when this returns.
   * @param visit must not throw
   * @param done called after the last item
   */
  forEach<T>(kind: WorkClass, flow: Flow, items: readonly T[], visit: (item: T) => void, done?: () => void): void {
    if (items.length === 0) done?.();
    for (let from = 0; from < items.length; from += BATCH_ITEMS) {
      const task = (): void => {
        for (const item of items.slice(from, from + BATCH_ITEMS)) visit(item);
        if (from + BATCH_ITEMS >= items.length) done?.();
      };
      if (from === 0 && this.tryRun(kind)) task();
      else this.enqueue(kind, flow, task);
    }
  }

  /** Charges a class for measured or expected work. */
  charge(kind: WorkClass, ms: number): void {
    if ((this.#classes[kind].spentMs += ms) >= BUDGET_MS) this.#scheduleRefill();
  }

  /** What a class has been charged since its budget was last refilled. */
  spentMs(kind: WorkClass): number {
    return this.#classes[kind].spentMs;
  }

  /** Suspends a class until `ms` after the current task and its microtasks have ended. */
  backOff(kind: WorkClass, ms: number): void {
    this.#backOff(this.#classes[kind], ms);
  }

  /**
   * Holds requests back briefly while connections keep arriving. Node accepts one connection per iteration, so with iterations of several
   * milliseconds, the last of a thousand new clients would wait for seconds.
   */
  connectionAccepted(): void {
    this.#hasAccepted = true;
    const isCold = ++this.#acceptedCount <= COLD_CONNECTIONS;
    this.#acceptUntilMs ??= this.monotonicMs() + (isCold ? COLD_ACCEPT_MS_MAX : ACCEPT_MS_MAX);
    this.#scheduleRefill();
  }

  /** Queue length and waiting time by class. */
  stats(): Record<WorkClass, QueueMeter> {
    return byClass((kind) => this.#classes[kind].meter);
  }

  #admit(state: ClassState, tasks: number): boolean {
    if (state.spentMs >= BUDGET_MS || state.isBackingOff) return false;
    if (this.#acceptUntilMs !== null && state === this.#classes.request) return false;
    const { tasksMax, hasDeadline } = state.policy;
    if (hasDeadline) {
      const nowMs = this.monotonicMs();
      if (nowMs >= state.deadlineMs) return false;
      state.deadlineMs = Math.min(state.deadlineMs, nowMs + BUDGET_MS);
    }
    state.spentMs += (tasks * BUDGET_MS) / tasksMax;
    // Without a deadline, the refill can wait until the budget is spent. That saves a Worker one timer per request.
    if (hasDeadline || state.spentMs >= BUDGET_MS) this.#scheduleRefill();
    return true;
  }

  #scheduleRefill(): void {
    if (this.#isRefillPending) return;
    this.#isRefillPending = true;
    this.#loop.defer(this.#refill);
  }

  /** Runs first in an iteration, before the callbacks that serve the queues. */
  readonly #refill = (): void => {
    this.#isRefillPending = false;
    if (this.#hasAccepted && this.monotonicMs() < this.#acceptUntilMs!) this.#scheduleRefill();
    else this.#acceptUntilMs = null;
    this.#hasAccepted = false;
    for (const state of this.#states) {
      state.spentMs = state.callbacks = 0;
      state.deadlineMs = Infinity;
      this.#schedule(state);
    }
  };

  /** Arranges for a queue to be served in the next iteration. */
  #schedule(state: ClassState): void {
    if (state.queue.size === 0 || state.isBackingOff) return;
    this.#scheduleRefill();
    const { tasksMax, hasDeadline, backsOff } = state.policy;
    // With a deadline, each task gets its own callback, so that its microtasks have run when the clock is read for the next one.
    for (const wanted = hasDeadline ? Math.min(state.queue.size, tasksMax) : 1; state.callbacks < wanted; state.callbacks++) {
      let beganMs = Infinity;
      this.#loop.defer(() => (beganMs = this.#serve(state)));
      if (!backsOff) continue;
      this.#loop.defer(() => {
        if (state.queue.size > 0 && this.monotonicMs() - beganMs >= OVERRUN_MS) this.#backOff(state, BACKOFF_MS);
      });
    }
  }

  /** @returns when the first task began; infinite if none did, or if the class never backs off */
  #serve(state: ClassState): number {
    let beganMs = Infinity;
    while (state.queue.size > 0 && this.#admit(state, 1)) {
      if (beganMs === Infinity && state.policy.backsOff) beganMs = this.monotonicMs();
      state.meter.leave();
      state.queue.shift()!();
      if (state.policy.hasDeadline) break;
    }
    return beganMs;
  }

  #backOff(state: ClassState, ms: number): void {
    if (state.isBackingOff) return;
    state.isBackingOff = true;
    this.#loop.defer(() =>
      this.#loop.after(ms, () => {
        state.isBackingOff = false;
        this.#schedule(state);
      }),
    );
  }
}
