/**
 * Runs reads and computations in the scheduler's `read` class. Each takes milliseconds at most, but a client can request hundreds at once,
 * which would block the member for seconds and trigger an election. Light reads bypass the queue.
 */
import { errWaitCanceled } from "../errors.ts";
import type { Steps } from "../flow/steps.ts";
import type { KeyList } from "../store/command.ts";
import { FEW_BYTES } from "../store/mvcc/read-budget.ts";
import { hasLeft, type Requester, flowOf } from "./requester.ts";
import type { MemoryLimits } from "./memory-limits.ts";
import { type Scheduler, BUDGET_MS } from "../flow/scheduler.ts";

/** After a read this slow, reads back off until pending writes have had time to become durable. */
const HEAVY_MS = 15;
const HEAVY_BACKOFF_MS = 20;
/** A read that takes longer only looked light, such as a list with one large entry. */
const LIGHT_MS = 0.1;
/** Such reads bypass the queue until the class has been charged this much. Admitted reads alone stay below half of it. */
const BYPASS_MS_MAX = 4 * BUDGET_MS;
/** Approximate speed at which a response is encoded and sent after its read. */
const BYTES_PER_MS = 64 * 1024;
/** The overhead of a key in a response, besides its name and value. */
const KEY_BYTES = 100;
/** A response of this size spends the whole budget. Sliced responses are charged this much when they start. */
export const BUDGET_BYTES = BUDGET_MS * BYTES_PER_MS;

const SLICE_MS = 1;
/** Ends a time slice where the clock stands still during work. */
const SLICE_STEPS_MAX = 16_384;
/** Work on this many entries costs no more than any request, so its first slice is light. */
const FEW_ENTRIES = 32;

/** What `scheduleRead` depends on. */
export interface ReadHost {
  readonly scheduler: Scheduler;
  readonly memoryLimits?: Pick<MemoryLimits, "backlog"> | undefined;
}

/** A synchronous read. */
export interface Read<T> {
  readonly read: () => T;
  /** Whether its cost is negligible. Called only under load, or after a slow read. Default: no. */
  readonly isLight?: () => boolean;
  /** The size of its response. Default: 0. */
  readonly bytesOf?: (result: T) => number;
  readonly requester?: Requester | undefined;
  /** Whether it waits while the send buffers are backlogged, unless it is light. Never set for a write. */
  readonly heedsBacklog?: boolean;
  /** Whether it is part of a write, and so must not queue behind reads. */
  readonly isOfWrite?: boolean;
}

/** Runs a read now if the budget allows, and otherwise from the queue. @throws QuorateError waitCanceled, or the error of the read */
export function scheduleRead<T>(host: ReadHost, read: Read<T>): T | Promise<T> {
  const { scheduler } = host;
  if (backpressure(host, read) === undefined) {
    if (scheduler.tryRun("read", 0)) return runAndCharge(host, read, 0);
    if (scheduler.spentMs("read") < BYPASS_MS_MAX && read.isLight?.() === true) return runAndCharge(host, read, LIGHT_MS);
  }
  return enqueue(host, read);
}

function backpressure<T>({ memoryLimits }: ReadHost, { heedsBacklog, isLight }: Read<T>): Promise<void> | undefined {
  const drained = heedsBacklog === true ? memoryLimits?.backlog?.wait() : undefined;
  return drained === undefined || isLight?.() === true ? undefined : drained;
}

async function enqueue<T>(host: ReadHost, read: Read<T>): Promise<T> {
  const { requester, isOfWrite } = read;
  for (;;) {
    const attempt = await host.scheduler.runLater("read", flowOf(requester?.source, isOfWrite), () => {
      // The response to a write is produced as long as it might arrive.
      if (isOfWrite === true ? requester?.isGone?.() === true : hasLeft(requester)) throw errWaitCanceled();
      const blocked = requester?.whenReading?.() ?? backpressure(host, read);
      return blocked === undefined ? { result: runAndCharge(host, read, 0) } : { blocked };
    });
    if (attempt.blocked === undefined) return attempt.result;
    await attempt.blocked;
  }
}

/** @param freeMs a cost up to this is not charged */
function runAndCharge<T>({ scheduler, memoryLimits }: ReadHost, { read, isLight, bytesOf, heedsBacklog }: Read<T>, freeMs: number): T {
  const beganMs = scheduler.monotonicMs();
  let bytes = 0;
  try {
    const result = read();
    bytes = bytesOf?.(result) ?? 0;
    if (heedsBacklog === true && bytes > FEW_BYTES) memoryLimits?.backlog?.encoded(bytes);
    return result;
  } finally {
    const tookMs = scheduler.monotonicMs() - beganMs;
    const costMs = tookMs + bytes / BYTES_PER_MS;
    if (costMs > freeMs) scheduler.charge("read", Math.min(costMs, BUDGET_MS));
    // A light read is this slow only if the process was interrupted.
    if (tookMs >= HEAVY_MS && isLight?.() !== true) scheduler.backOff("read", HEAVY_BACKOFF_MS);
  }
}

/** Runs a computation in time slices, each of which is scheduled as a read. @param entries how many it handles */
export async function scheduleSteps<T>(scheduler: Scheduler, entries: number, steps: Steps<T>, isOfWrite = false): Promise<T> {
  let isLight = entries <= FEW_ENTRIES;
  const read = (): IteratorResult<unknown, T> => {
    for (let count = 1, endMs = scheduler.monotonicMs() + SLICE_MS; ; count++) {
      const step = steps.next();
      if (step.done === true) return step;
      if (count === SLICE_STEPS_MAX) scheduler.charge("read", SLICE_MS);
      else if (scheduler.monotonicMs() < endMs) continue;
      isLight = false;
      return step;
    }
  };
  for (;;) {
    const step = await scheduleRead({ scheduler }, { read, isLight: () => isLight, isOfWrite });
    if (step.done === true) return step.value;
  }
}

/** The approximate size of a response with these keys. */
export function replyBytes(lists: readonly KeyList[]): number {
  let bytes = 0;
  for (const list of lists) {
    if (!Array.isArray(list)) return BUDGET_BYTES;
    for (const { key, value } of list) bytes += KEY_BYTES + key.length + value.length;
  }
  return bytes;
}
