/** Host functions for core in a Durable Object. Timers keep the object awake, so they are used only while a request is waiting. */
import type { Clock } from "../core/replica/clock-port.ts";

/**
 * The wall clock also serves as the monotonic clock, because lease deadlines are stored and must continue while the object sleeps. The
 * platform's clock stands still while code runs, and advances with each event.
 */
export const clock: Clock = { wallMs: () => Date.now(), monotonicMs: () => Date.now() };

export { after, every, randomBytes, randomId } from "../adapters/web-platform/host.ts";
