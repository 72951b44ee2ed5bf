/**
 * Regular work that may wait for the next tenth of a second. All of it is done in the same turn of the event loop: waking up costs a member
 * without requests more than the work itself.
 */
export const BEAT_MS = 100;

interface Work {
  readonly beats: number;
  readonly call: () => void;
}

const regular = new Set<Work>();
let timer: NodeJS.Timeout | undefined;
let beat = 0;

function work(): void {
  beat++;
  for (const { beats, call } of regular) if (beat % beats === 0) call();
}

/**
 * Calls a function regularly, without keeping the process alive.
 * @param intervalMs is rounded to whole beats @returns a function that stops it
 */
export function onBeat(intervalMs: number, call: () => void): () => void {
  const one = { beats: Math.max(1, Math.round(intervalMs / BEAT_MS)), call };
  regular.add(one);
  timer ??= setInterval(work, BEAT_MS).unref();
  return () => {
    regular.delete(one);
    if (regular.size > 0) return;
    clearInterval(timer);
    timer = undefined;
  };
}
