/** The three properties of the balancer. Each allows for chance, as `isWithinMargin` states. */
import { type Fleet, RECOVERY_MS } from "./draw.ts";
import type { Served } from "./run.ts";

/** Longer requests look like a hung instance to a process that has not seen one end. */
const UNKNOWN_WAIT_MS = 10_000;

/** 4.5 standard deviations, five requests, and those of two seconds, which is what one ejection by chance can move. */
function isWithinMargin({ perSecond }: Fleet, difference: number, variance: number): boolean {
  return difference <= 4.5 * Math.sqrt(variance) + 5 + 2 * perSecond;
}

/**
 * The kind of fleet whose shares are not checked. A process that has never had an answer to such a request cannot tell it from one at a
 * hung instance, and only processes that live for long learn that once and for all.
 */
function hasSlowRequestsInShortProcesses({ instances, requests, requestsPerProcess }: Fleet): boolean {
  const isSlow = instances.some(({ latencyMs }) => requests.some(({ route, size }) => latencyMs[route]! * size >= UNKNOWN_WAIT_MS));
  return isSlow && requestsPerProcess < Infinity;
}

/** @returns a line for each property that does not hold */
export function violationsOf(fleet: Fleet, ours: readonly Served[], baseline: readonly Served[]): string[] {
  const { instances, faults, requests } = fleet;
  if (hasSlowRequestsInShortProcesses(fleet)) return extraFailures(fleet, ours, baseline);
  const working = instances.map((_, at) => at).filter((at) => worksWithoutFaults(fleet, at));
  const steady = working.filter((at) => !faults.some((fault) => fault.instances.includes(at)));
  const recoveredMs = Math.max(0, ...faults.map(({ toMs }) => toMs)) + RECOVERY_MS;
  const afterRecovery = ours.filter((_, at) => requests[at]!.atMs >= recoveredMs);
  return [
    ...extraFailures(fleet, ours, baseline),
    ...wrongShares(fleet, steady, ours).map((line) => `among steady instances, ${line}`),
    ...wrongShares(fleet, working, afterRecovery).map((line) => `a minute after the faults, ${line}`),
  ];
}

/** Both gateways get the same requests, so only those count that fail with one of them. */
function extraFailures(fleet: Fleet, ours: readonly Served[], baseline: readonly Served[]): string[] {
  const lost = ours.filter(({ isOk }, at) => !isOk && baseline[at]!.isOk).length;
  const saved = ours.filter(({ isOk }, at) => isOk && !baseline[at]!.isOk).length;
  const isChance = isWithinMargin(fleet, lost - saved, lost + saved);
  return isChance ? [] : [`${lost} requests fail only with the balancer, and ${saved} only with the baseline`];
}

/** An instance may lose its share if it sheds load, has failures of its own, or is too slow for most of its callers. */
function worksWithoutFaults({ instances, requests, patienceMs }: Fleet, at: number): boolean {
  const { quirk, capacity, latencyMs } = instances[at]!;
  const inTime = requests.filter(({ route, size }) => latencyMs[route]! * size < patienceMs);
  return capacity === Infinity && quirk?.result !== 500 && 2 * inTime.length > requests.length;
}

/** Compares what the given instances have got with their weights. Other zones are due nothing while one of them is in the caller's. */
function wrongShares(fleet: Fleet, compared: readonly number[], served: readonly Served[]): string[] {
  const { instances, zone } = fleet;
  const isNear = (at: number): boolean => instances[at]!.zone === zone;
  const weightOf = (at: number): number => (isNear(at) || !compared.some(isNear) ? instances[at]!.weight : 0);
  const totalWeight = compared.reduce((sum, at) => sum + weightOf(at), 0);
  const total = served.filter(({ instance }) => compared.includes(instance)).length;
  return compared.flatMap((at) => {
    const share = weightOf(at) / totalWeight;
    const got = served.filter(({ instance }) => instance === at).length;
    const isChance = isWithinMargin(fleet, Math.abs(got - share * total), total * share * (1 - share));
    return isChance ? [] : [`instance ${at} gets ${got} of ${total} requests instead of ${Math.round(share * total)}`];
  });
}
