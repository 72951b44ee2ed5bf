/** Periodic tasks share one timer, because on an idle member a wake-up costs more than the tasks. */
export const TICKER_MS = 100;

interface Work {
  readonly beats: number;
  readonly call: () => void;
}

const periodic = new Set<Work>();
let timer: NodeJS.Timeout | undefined;
let tick = 0;

function work(): void {
  tick++;
  for (const { beats, call } of periodic) if (tick % beats === 0) call();
}

/**
 * Calls a function periodically, without keeping the process alive.
 * @param intervalMs rounded to whole ticks @returns a function that stops it
 */
export function onTick(intervalMs: number, call: () => void): () => void {
  const one = { beats: Math.max(1, Math.round(intervalMs / TICKER_MS)), call };
  periodic.add(one);
  timer ??= setInterval(work, TICKER_MS).unref();
  return () => {
    periodic.delete(one);
    if (periodic.size > 0) return;
    clearInterval(timer);
    timer = undefined;
  };
}
