/** Making the page of metrics takes milliseconds. Those who ask at the same time get the same one, so that hundreds of them stop nobody. */
import { setImmediate as nextTurn } from "node:timers/promises";

/** @returns a function whose page is begun after its call, and never in the same turn of the event loop as another */
export function sharedPage(render: () => Promise<string>): () => Promise<string> {
  let last: Promise<unknown> = Promise.resolve();
  let next: Promise<string> | null = null;
  const make = async (before: Promise<unknown>): Promise<string> => {
    await before;
    await nextTurn();
    next = null;
    return render();
  };
  return () => {
    if (next === null) {
      next = make(last);
      last = next.catch(() => {}); // those who asked get the error
    }
    return next;
  };
}
