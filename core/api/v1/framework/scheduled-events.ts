/** Encodes events in the scheduler's `watch` class. One write can wake thousands of watchers, each of which may encode it separately. */
import { UNTHROTTLED } from "../../../local-store/chunk-throttle.ts";
import type { V1Deps } from "./services.ts";
import { type Scheduler, BUDGET_MS } from "../../../flow/scheduler.ts";

type Chunk = IteratorResult<string, string>;

/** Encoding and sending this many characters spends the whole budget. */
export const BUDGET_CHARS = 512 * 1024;

/** Encodes now or from the queue, and charges for the size of the result. @throws what `encode` throws */
export function scheduleEvent<T>(scheduler: Scheduler, encode: () => T, charsOf: (encoded: T) => number): T | Promise<T> {
  return scheduler.run("watch", "events", () => {
    const encoded = encode();
    scheduler.charge("watch", (BUDGET_MS * charsOf(encoded)) / BUDGET_CHARS);
    return encoded;
  });
}

/**
 * Schedules each chunk of an event. The iterator's return value is the last chunk.
 * @param isLarge whether there may be several chunks, or a large one
 * @returns a function that encodes the next chunk, after an optional wait
 */
export function scheduleChunks(
  { scheduler, memoryLimits }: Pick<V1Deps, "scheduler" | "memoryLimits">,
  chunks: Iterator<string, string, void>,
  isLarge: boolean,
): (wait?: () => Promise<void>) => Chunk | Promise<Chunk> {
  const encode = (): Chunk => chunks.next();
  const next = (): Chunk | Promise<Chunk> => scheduleEvent(scheduler, encode, ({ value }) => value.length);
  if (!isLarge) return next;
  const throttle = memoryLimits?.throttleChunks() ?? UNTHROTTLED;
  return async (wait) => {
    const chunk = await throttle.next(() => wait?.().then(next) ?? next());
    throttle.encoded(chunk.value.length);
    return chunk;
  };
}
