/**
 * Measures how long the store takes to respond. While the event loop is blocked, the process can neither send a request nor read its response,
 * and an overdue timer fires before either. A plain timeout would then blame a healthy store.
 */
import type { Host } from "./client-port.ts";
import { type TimerSource, startTimer } from "./timers.ts";

/** A stall uses up at most one of these parts of a timeout. */
const PARTS = 4;
/** A timer that is later than this was held up by the process. */
const LATE_MS = 20;

/** Returns a timer for `openScope` and `within` that leaves out stalls. Without one, it takes as long as that of the host. */
export function responseTimer(host: Pick<Host, "sleep" | "timer" | "monotonicMs">): TimerSource {
  return {
    timer(ms, task) {
      const partMs = Math.ceil(ms / PARTS);
      let cancel: () => void;
      const wait = (leftMs: number): void => {
        const stepMs = Math.min(leftMs, partMs);
        const dueMs = host.monotonicMs() + stepMs;
        cancel = startTimer(host, stepMs, () => {
          if (leftMs > partMs) wait(leftMs - partMs);
          // A response may have arrived during the last part.
          else if (host.monotonicMs() - dueMs > LATE_MS) cancel = startTimer(host, partMs, task);
          else task();
        });
      };
      wait(ms);
      return () => cancel();
    },
  };
}
