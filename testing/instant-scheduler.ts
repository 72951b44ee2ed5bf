/** The scheduler of a member on virtual time. */
import { Scheduler } from "../core/flow/scheduler.ts";

/** Serves its queues in microtasks, so that queued work finishes without the test advancing time. */
export function instantScheduler(): Scheduler {
  const defer = (call: () => void): void => void Promise.resolve().then(call);
  return new Scheduler({ monotonicMs: () => 0, defer, after: (_ms, call) => defer(call) });
}
