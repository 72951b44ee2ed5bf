/**
 * Runs reads in the scheduler's `read` class. Each takes milliseconds at most, but a client can request hundreds at once, which would block
 * the member for seconds and trigger an election. A read takes the first path that applies:
 *
 * 1. While the send buffers are backlogged, it is queued until they drain. This spares light reads, and those without `heedsBacklog`.
 * 2. While the class has budget left and no queue, it runs at once.
 * 3. A light read bypasses the queue, up to `BYPASS_SPENT_MS_MAX`.
 * 4. It is queued.
 *
 * On every path, its cost is then charged to the class: the time that it took, and the estimated time to send its response.
 */
import { errWaitCanceled } from "../errors.ts";
import type { KeyList } from "../store/command.ts";
import { FEW_BYTES } from "../store/mvcc/read-budget.ts";
import { type Requester, awaitsResponse, flowOf } from "../access/requester.ts";
import type { MemoryLimits } from "./memory-limits.ts";
import { type Scheduler, BUDGET_MS } from "../flow/scheduler.ts";

/** A bypassing read is charged only if it costs more than this. It then only looked light, like a list with one large entry. */
const BYPASS_FREE_MS = 0.1;
/** Bypassing ends when the class has been charged this much. The reads of paths 2 and 4 alone stay below half of it. */
const BYPASS_SPENT_MS_MAX = 4 * BUDGET_MS;

/** After a read this slow, the class backs off until pending writes have had time to become durable. */
const SLOW_READ_MS = 15;
const SLOW_READ_BACKOFF_MS = 20;

/** Approximate speed at which a response is encoded and sent after its read. */
const BYTES_PER_MS = 64 * 1024;
/** The overhead of a key in a response, besides its name and value. */
const KEY_BYTES = 100;
/** A response of this size spends the whole budget. Sliced responses are charged this much when they start. */
export const BUDGET_BYTES = BUDGET_MS * BYTES_PER_MS;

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
  if (backlogWait(host, read) !== undefined) return enqueue(host, read);
  if (scheduler.tryRun("read", 0)) return runAndCharge(host, read);
  const mayBypass = scheduler.spentMs("read") < BYPASS_SPENT_MS_MAX && read.isLight?.() === true;
  return mayBypass ? runAndCharge(host, read, BYPASS_FREE_MS) : enqueue(host, read);
}

/** Resolves when the send buffers have drained. @returns undefined if this read need not wait for that */
function backlogWait<T>({ memoryLimits }: ReadHost, { heedsBacklog, isLight }: Read<T>): Promise<void> | undefined {
  const drained = heedsBacklog === true ? memoryLimits?.backlog?.wait() : undefined;
  return drained === undefined || isLight?.() === true ? undefined : drained;
}

/** A read that reaches the front while its response could not be sent waits outside the queue, and then joins it again. */
async function enqueue<T>(host: ReadHost, read: Read<T>): Promise<T> {
  const { requester, isOfWrite } = read;
  for (;;) {
    const attempt = await host.scheduler.runLater("read", flowOf(requester?.source, isOfWrite), () => {
      if (!awaitsResponse(requester, isOfWrite)) throw errWaitCanceled();
      const blocked = requester?.whenReading?.() ?? backlogWait(host, read);
      return blocked === undefined ? { result: runAndCharge(host, read) } : { blocked };
    });
    if (attempt.blocked === undefined) return attempt.result;
    await attempt.blocked;
  }
}

/** @param freeMs a cost up to this is not charged */
function runAndCharge<T>({ scheduler, memoryLimits }: ReadHost, { read, isLight, bytesOf, heedsBacklog }: Read<T>, freeMs = 0): T {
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
    if (tookMs >= SLOW_READ_MS && isLight?.() !== true) scheduler.backOff("read", SLOW_READ_BACKOFF_MS);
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
