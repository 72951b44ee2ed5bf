/** The usable instances of a list, prepared once so that a choice does not depend on their number. */
import { firstIndex } from "../../../core/first-index.ts";
import { type Instance, matchesFilter, statusesToPick } from "../../../core/recipes/registry/services.ts";
import { instanceUrl } from "../pick.ts";

/** How many instances of a group are examined if the first choice is not healthy. */
const SAMPLE_SIZE = 32;

/** An instance that can get requests. */
export interface Target {
  readonly instance: Instance;
  /** Identifies it: a new deployment may have the ID of one that has failed. */
  readonly url: string;
}

/** Which instances a caller accepts, and which it prefers. */
export interface TargetOptions {
  readonly tag?: string | undefined;
  readonly zone?: string | undefined;
}

export interface Targets {
  readonly all: readonly Target[];
  /** In the order of preference: passing instances before those with a warning, and each in the caller's zone first. None is empty. */
  readonly groups: readonly TargetGroup[];
}

/** Instances that share requests by weight. */
export class TargetGroup {
  readonly #targets: readonly Target[];
  /** For each target, the sum of the weights up to and including its own. */
  readonly #sums: readonly number[];
  /** The total weight is divided into equal parts. These have not been drawn in the current round. */
  #parts: number[] = [];

  /** @param targets at least one */
  constructor(targets: readonly Target[]) {
    let sum = 0;
    this.#targets = targets;
    this.#sums = targets.map(({ instance }) => (sum += instance.weight));
  }

  /**
   * Chooses by weight, with stratified sampling. That spreads load almost as evenly as round robin, but no pattern in the requests can
   * send one route to one instance.
   */
  draw(random: () => number): Target {
    const sums = this.#sums;
    const partCount = Math.min(sums.length, SAMPLE_SIZE);
    if (this.#parts.length === 0) this.#parts = Array.from({ length: partCount }, (_, part) => part);
    const position = random() * this.#parts.length;
    const [part] = this.#parts.splice(Math.floor(position), 1);
    const point = ((part! + (position % 1)) / partCount) * sums.at(-1)!;
    return this.#targets[firstIndex(sums.length - 1, (at) => sums[at]! <= point)]!;
  }

  /** All targets of a small group, or evenly spaced ones of a large group. */
  sample(random: () => number): readonly Target[] {
    const targets = this.#targets;
    if (targets.length <= SAMPLE_SIZE) return targets;
    const offset = random();
    return Array.from({ length: SAMPLE_SIZE }, (_, at) => targets[Math.floor(((at + offset) * targets.length) / SAMPLE_SIZE)]!);
  }
}

const prepared = /* @__PURE__ */ new WeakMap<readonly Instance[], Map<string, Targets>>();

/** The result is kept for as long as the array is, which must not change. */
export function targetsOf(instances: readonly Instance[], options: TargetOptions): Targets {
  if (!prepared.has(instances)) prepared.set(instances, new Map());
  const byOptions = prepared.get(instances)!;
  const key = JSON.stringify([options.tag, options.zone]);
  if (!byOptions.has(key)) byOptions.set(key, prepare(instances, options));
  return byOptions.get(key)!;
}

function prepare(instances: readonly Instance[], { tag, zone }: TargetOptions): Targets {
  const wanted = instances.filter((instance) => instance.weight > 0 && matchesFilter({ tag }, instance));
  const callable = wanted.map((instance) => ({ instance, url: instanceUrl(instance) })).filter(({ url }) => isHttp(url));
  const isNear = ({ instance }: Target): boolean => matchesFilter({ zone }, instance);
  const groups = statusesToPick(undefined).flatMap((status) => {
    const targets = callable.filter(({ instance }) => instance.status === status);
    return [targets.filter(isNear), targets.filter((target) => !isNear(target))];
  });
  return { all: groups.flat(), groups: groups.filter((group) => group.length > 0).map((group) => new TargetGroup(group)) };
}

const isHttp = (url: string): boolean => /^https?:/i.test(url) && URL.canParse(url);
