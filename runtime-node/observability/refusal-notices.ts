/**
 * Limits how often refused connections are logged, so that a client that keeps connecting cannot fill the log: each address is logged at
 * most once per second, with the number of refusals that were not logged.
 */
const INTERVAL_MS = 1_000;
/** Number of addresses to remember. The one that was logged longest ago is dropped first. */
const REMOTES_MAX = 1_000;

export interface Refusal {
  /** The address, without the port. */
  readonly remote: string;
  readonly reason: string;
  /** ID of the member, if it identified itself. */
  readonly member?: string;
}

/**
 * @param tell logs a refusal; `leftOut` is the number of refusals from this address that were not logged
 * @param monotonicMs a clock with any origin
 */
export function refusalNotices(
  tell: (refusal: Refusal & { readonly leftOut?: number }) => void,
  monotonicMs: () => number,
): (refusal: Refusal) => void {
  /** Sorted by `namedAt`. */
  const remotes = new Map<string, { readonly namedAt: number; leftOut: number }>();
  return (refusal) => {
    const { remote } = refusal;
    const now = monotonicMs();
    const known = remotes.get(remote);
    if (known !== undefined && now - known.namedAt < INTERVAL_MS) {
      known.leftOut++;
      return;
    }
    const leftOut = known?.leftOut ?? 0;
    remotes.delete(remote);
    remotes.set(remote, { namedAt: now, leftOut: 0 });
    for (const oldest of remotes.keys()) {
      if (remotes.size <= REMOTES_MAX) break;
      remotes.delete(oldest);
    }
    tell(leftOut === 0 ? refusal : { ...refusal, leftOut });
  };
}
