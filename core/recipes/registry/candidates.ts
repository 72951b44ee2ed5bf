/**
 * Nodes prepared for many independent picks, as a server makes them. The result is distributed like that of a new `Picker`, but only the
 * strategy `hash` looks at every node.
 */
import { firstIndex } from "../../first-index.ts";
import type { Host } from "../client-port.ts";
import { type Candidate, type Strategy, randomFraction } from "./picker.ts";
import { highest } from "./rendezvous-hash.ts";
import { TwoChoices } from "./two-choices.ts";

export class Candidates<T extends Candidate> {
  readonly #nodes: readonly T[];
  /** For each node, the sum of the weights up to and including its own. */
  readonly #sums: readonly number[];
  #twoChoices: TwoChoices<T> | undefined;

  constructor(nodes: readonly T[]) {
    let sum = 0;
    this.#nodes = nodes.filter(({ capacity, weight }) => capacity > 0 && weight > 0);
    this.#sums = this.#nodes.map(({ weight }) => (sum += weight));
  }

  get size(): number {
    return this.#nodes.length;
  }

  /** Chooses a node. `zone` works like `p2c`: the caller selects the zone's nodes. @returns undefined if there is none */
  pick(host: Host, strategy: Strategy, key?: string): T | undefined {
    const [nodes, sums] = [this.#nodes, this.#sums];
    if (nodes.length < 2) return nodes[0];
    if (strategy === "hash" && key !== undefined) return highest(key, nodes, ({ weight }) => weight);
    if (strategy === "weighted") {
      const point = randomFraction(host) * sums.at(-1)!;
      return nodes[firstIndex(nodes.length - 1, (at) => sums[at]! <= point)];
    }
    this.#twoChoices ??= new TwoChoices(nodes);
    return this.#twoChoices.pick(() => randomFraction(host));
  }
}
