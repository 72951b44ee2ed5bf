/** How unlikely a result must be before the balancer acts on it. */

/** The negative logarithm of a probability: about once in 160,000 calls. */
export const EVIDENCE = 12;

/** How many of some calls had a result. */
export interface Rate {
  readonly count: number;
  readonly total: number;
}

export const partOf = ({ count, total }: Rate): number => (total === 0 ? 0 : count / total);

/** Whether a result has occurred more often in a row than its past rate explains. */
export function isUnlikelyRun(length: number, { count, total }: Rate): boolean {
  return length * Math.log((total + 2) / (count + 1)) >= EVIDENCE;
}

/** Whether the first rate is higher than the second, beyond chance. This is a G-test. */
export function isClearlyHigher(first: Rate, second: Rate): boolean {
  const both = { count: first.count + second.count, total: first.total + second.total };
  return partOf(first) > partOf(second) && logLikelihood(first) + logLikelihood(second) - logLikelihood(both) >= EVIDENCE;
}

function logLikelihood({ count, total }: Rate): number {
  const term = (part: number): number => (part === 0 ? 0 : part * Math.log(part / total));
  return term(count) + term(total - count);
}
