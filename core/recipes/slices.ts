/** Work on lists that can have tens of thousands of entries. A member does it in slices, and serves others in between. */
import type { Host } from "./client-port.ts";

/** Work that yields wherever it may be interrupted, usually after each entry. */
export type Sliced<T> = Generator<void, T, void>;

const SLICE_MS = 1;
/** Work on no more entries takes as long as any request, and never waits. */
const FEW_ENTRIES = 32;

/** Does the work without a break. */
export function unsliced<T>(work: Sliced<T>): T {
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
  }
}

/** Does the work in the turns that the host gives. @param entries how many it handles */
export async function inSlices<T>(host: Host, entries: number, work: Sliced<T>): Promise<T> {
  if (host.inTurn === undefined || entries <= FEW_ENTRIES) return unsliced(work);
  const slice = (): IteratorResult<void, T> => {
    const endMs = host.monotonicMs() + SLICE_MS;
    for (;;) {
      const step = work.next();
      if (step.done === true || host.monotonicMs() >= endMs) return step;
    }
  };
  for (;;) {
    const step = await host.inTurn(slice);
    if (step.done === true) return step.value;
  }
}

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
