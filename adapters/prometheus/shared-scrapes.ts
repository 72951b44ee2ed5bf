/** Rendering the metrics takes milliseconds, so concurrent scrapes share one result. */
import { setImmediate as nextIteration } from "node:timers/promises";

/** @returns a function whose page is rendered after the call, and never in the same event-loop iteration as another */
export function sharedPage(render: () => Promise<string>): () => Promise<string> {
  let last: Promise<unknown> = Promise.resolve();
  let next: Promise<string> | null = null;
  const make = async (before: Promise<unknown>): Promise<string> => {
    await before;
    await nextIteration();
    next = null;
    return render();
  };
  return () => {
    if (next === null) {
      next = make(last);
      last = next.catch(() => {}); // the callers get the error
    }
    return next;
  };
}
