/**
 * Logs what clients can cause as often as they like, such as connections that were closed at once because there were too many: at most one
 * message a minute, with how often it has happened since the last one.
 */
const INTERVAL_MS = 60_000;

/**
 * @param tell logs a message. `count` includes what happened since the last message
 * @param monotonicMs a clock with any origin
 */
export function minuteNotices(tell: (reason: string, count: number) => void, monotonicMs: () => number): (reason: string) => void {
  let toldMs = Number.NEGATIVE_INFINITY;
  let count = 0;
  return (reason) => {
    count++;
    const now = monotonicMs();
    if (now - toldMs < INTERVAL_MS) return;
    toldMs = now;
    tell(reason, count);
    count = 0;
  };
}
