/** Lets the work of recipes on long lists take turns with reads. See core/recipes/slices.ts. */
import type { Sliced } from "../recipes/slices.ts";
import type { ReadTurns } from "./read-turns.ts";

const SLICE_MS = 1;
/** Work on no more entries usually takes as long as any request, so its first slice never waits. */
const FEW_ENTRIES = 32;

/** Returns `Host.inTurns`. */
export function workInTurns(turns: Pick<ReadTurns, "run">, monotonicMs: () => number) {
  return async <T>(entries: number, work: Sliced<T>): Promise<T> => {
    let isLight = entries <= FEW_ENTRIES;
    const read = (): IteratorResult<void, T> => {
      for (const endMs = monotonicMs() + SLICE_MS; ;) {
        const step = work.next();
        if (step.done === true) return step;
        if (monotonicMs() < endMs) continue;
        isLight = false;
        return step;
      }
    };
    for (;;) {
      const step = await turns.run({ read, isLight: () => isLight, bytesOf: () => 0 });
      if (step.done === true) return step.value;
    }
  };
}
