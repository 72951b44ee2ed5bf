/**
 * Measures how long the store takes to respond. While the event loop is blocked, the process can neither send a request nor read its response,
 * and an overdue timer fires before either. A plain timeout would then blame a healthy store.
 */
import type { Host } from "./client-port.ts";

/** A stall uses up at most one of these parts of a timeout. */
const PARTS = 4;
/** A timer that is later than this was held up by the process. */
const LATE_MS = 20;

/** Returns a timer for `openScope` and `within` that leaves out stalls. Without one, it takes as long as that of the host. */
export function responseTimer(host: Pick<Host, "sleep" | "monotonicMs">): Pick<Host, "sleep"> {
  return {
    async sleep(ms, signal) {
      const partMs = Math.ceil(ms / PARTS);
      let lateMs = 0;
      for (let leftMs = ms; leftMs > 0; leftMs -= partMs) {
        const stepMs = Math.min(leftMs, partMs);
        const dueMs = host.monotonicMs() + stepMs;
        await host.sleep(stepMs, signal);
        lateMs = host.monotonicMs() - dueMs;
      }
      // A response may have arrived during the last part.
      if (lateMs > LATE_MS) await host.sleep(partMs, signal);
    },
  };
}
