/** Turns what callers and instances have seen into the figures of one proxy in one case. */
import type { Sample } from "../rounds.ts";

export const FAILED = "failed";
export const REPEATED_WRITES = "repeated writes";
/** The beginning of each measure that is a share. */
export const SHARE = "% at";
const SLOW_MS = 1_000;
/** More instances than this are counted in groups. */
const SHARE_COUNT = 4;

export interface Call {
  readonly id: string;
  readonly isWrite: boolean;
  readonly path: string;
}

export interface CallResult extends Call {
  readonly isOk: boolean;
  readonly ms: number;
}

/** A call has reached the instance with this index. */
export interface Attempt {
  readonly id: string;
  readonly instance: number;
}

interface Observed {
  readonly results: readonly CallResult[];
  /** Those of other calls, such as the warm-up, are ignored. */
  readonly attempts: readonly Attempt[];
  readonly instanceCount: number;
  /** Failures of this route are not counted. */
  readonly failingPath: string | undefined;
}

/** A request is failed or slow, but never both. */
export function countsOf({ results, attempts, instanceCount, failingPath }: Observed): Sample {
  const byCall = new Map(results.map(({ id }): [string, Attempt[]] => [id, []]));
  for (const attempt of attempts) byCall.get(attempt.id)?.push(attempt);
  const attemptsOf = ({ id }: Call): Attempt[] => byCall.get(id)!;
  const failed = results.filter(({ isOk, path }) => !isOk && path !== failingPath);
  const arrived = results.flatMap(attemptsOf);
  const shares = Array.from({ length: SHARE_COUNT }, (_, group) => {
    const own = arrived.filter(({ instance }) => Math.floor((instance * SHARE_COUNT) / instanceCount) === group);
    return [`${SHARE} ${group + 1}`, Math.round((100 * own.length) / Math.max(1, arrived.length))] as const;
  });
  return {
    [FAILED]: failed.length,
    "failed writes": failed.filter(({ isWrite }) => isWrite).length,
    slow: results.filter(({ isOk, ms }) => isOk && ms > SLOW_MS).length,
    [REPEATED_WRITES]: results.filter((call) => call.isWrite && attemptsOf(call).length > 1).length,
    "extra attempts": results.flatMap((call) => attemptsOf(call).slice(1)).length,
    ...Object.fromEntries(shares),
  };
}
