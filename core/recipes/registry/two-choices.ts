/**
 * The strategy `p2c`: the power of two choices (Mitzenmacher, 1996), for nodes of different sizes whose reports are inexact.
 *
 * Both nodes are drawn in proportion to their sizes, and the first is chosen unless the second is clearly less busy. Idle nodes therefore
 * share the calls by size, as with Envoy's weighted least-request balancer. Always choosing the lower load would give no calls to the
 * smallest node, or to one whose last report is slightly too high.
 */
import { firstIndex } from "../../first-index.ts";

/** Fraction of its capacity by which a node's load can differ from its report. Nodes need not report such changes. */
export const REPORT_TOLERANCE = 0.1;

interface Report {
  readonly capacity: number;
  readonly inflight: number;
  readonly weight: number;
}

/** What a node's share of the calls is proportional to. */
export function sizeOf({ capacity, weight }: Report): number {
  return capacity * weight;
}

/** Nodes prepared for picks in logarithmic time. */
export class TwoChoices<T extends Report> {
  readonly #nodes: readonly T[];
  /** For each node, the sum of the sizes up to and including its own. */
  readonly #sums: readonly number[];

  /** @param nodes with sizes above 0 */
  constructor(nodes: readonly T[]) {
    let sum = 0;
    this.#nodes = nodes;
    this.#sums = nodes.map((node) => (sum += sizeOf(node)));
  }

  /** @param random at least 0 and less than 1 @param ownCalls the caller's calls in progress on a node */
  pick(random: () => number, ownCalls: (node: T) => number = () => 0): T | undefined {
    const [nodes, sums] = [this.#nodes, this.#sums];
    if (nodes.length < 2) return nodes[0];
    const indexAt = (point: number): number => firstIndex(nodes.length - 1, (at) => sums[at]! <= point);
    const total = sums.at(-1)!;
    const firstAt = indexAt(random() * total);
    const first = nodes[firstAt]!;
    // The second draw skips the interval of the first node.
    const point = random() * (total - sizeOf(first));
    const isBeforeFirst = point < (sums[firstAt - 1] ?? 0);
    const second = nodes[indexAt(isBeforeFirst ? point : point + sizeOf(first))]!;
    return isLessBusy(second, first, ownCalls) ? second : first;
  }
}

function isLessBusy<T extends Report>(node: T, other: T, ownCalls: (node: T) => number): boolean {
  const reportsDiffer = reportsMore(node, other) || reportsMore(other, node);
  const load = (of: T, added: number): number => ((reportsDiffer ? of.inflight : 0) + ownCalls(of) + added) / sizeOf(of);
  // The load without the new call favours small nodes, and the load with it favours large ones.
  return load(node, 0) < load(other, 0) && load(node, 1) < load(other, 1);
}

/** Whether a node's load is higher even if it has fallen as far as it can without a report. */
function reportsMore(node: Report, other: Report): boolean {
  return (node.inflight - REPORT_TOLERANCE * node.capacity) / sizeOf(node) > other.inflight / sizeOf(other);
}
