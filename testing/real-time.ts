/** Virtual time would pass every timeout long before real I/O ends. These help to slow it down while that may be in progress. */
import type { VirtualTime } from "./virtual-time.ts";

/** Real milliseconds between two checks. */
export const POLL_MS = 5;
/** For how long work is assumed to do real I/O. After that, it is probably waiting for a timer of the store. */
export const REAL_IO_MS = 3_000;

/** Captured before a test can install fake timers. */
const { setTimeout: realTimeout } = globalThis;

/** Waits for `POLL_MS` of real time. */
export const poll = (): Promise<void> => new Promise((resolve) => realTimeout(resolve, POLL_MS));

/** Like `time.run`, but no faster than real time for the first `REAL_IO_MS`. */
export async function runWithRealIo<T>(time: VirtualTime, work: Promise<T>): Promise<T> {
  let isSettled = false;
  const mark = (): void => void (isSettled = true);
  work.then(mark, mark);
  await time.settle();
  for (let ms = 0; ms < REAL_IO_MS; ms += POLL_MS) {
    if (isSettled) break;
    await poll();
    await time.advance(POLL_MS);
  }
  return time.run(work);
}
