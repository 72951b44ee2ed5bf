/** Work on lists that can have tens of thousands of entries. A member does it in slices, and serves others in between. */
import type { Host } from "./client-port.ts";

/** Work that yields wherever it may be interrupted, usually after each entry. */
export type Sliced<T> = Generator<void, T, void>;

/** Does the work without a break. */
export function unsliced<T>(work: Sliced<T>): T {
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
  }
}

/** Does the work as the host prefers. @param entries how many it handles */
export const inSlices = async <T>(host: Host, entries: number, work: Sliced<T>): Promise<T> =>
  host.inTurns?.(entries, work) ?? unsliced(work);

/** Converts each item, and leaves out those that become undefined. */
export function* converted<T, U>(items: Iterable<T>, convert: (item: T) => U | undefined): Sliced<U[]> {
  const all: U[] = [];
  for (const item of items) {
    const one = convert(item);
    if (one !== undefined) all.push(one);
    yield;
  }
  return all;
}
