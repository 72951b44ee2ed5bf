/**
 * How often calls fail, or are late, at instances that work. A failing route, long polls and an overload affect all instances alike, so the
 * more common such a miss is, the less it says about one instance.
 *
 * Misses enter the baseline only when their instance succeeds again. Broken instances therefore do not excuse each other.
 */

/** Successes that are remembered. */
const SAMPLES_MAX = 200;
/** With fewer samples of other instances, an instance is also compared with its own past. */
const SAMPLES_MIN = 20;
/** A miss that is at most this common counts fully. Three of those in a row happen by chance once in a million calls. */
const RARE = 0.01;
/** The log-likelihood ratio that instances with equal rates reach by chance once in about 100,000 comparisons. */
const OUTLIER_EVIDENCE = 9;

/** A success, and the misses at its instance directly before it. */
interface Sample {
  readonly source: object;
  readonly misses: number;
}

/** The recent calls of one service. */
export class Baseline {
  readonly #samples: Sample[] = [];
  #count = 0;

  /** Records a success. */
  add(source: object, misses: number): void {
    this.#samples[this.#count++ % SAMPLES_MAX] = { source, misses };
  }

  /** How much a miss counts against an instance: above 0, and 1 if misses are rare at the others. */
  weightFor(source: object): number {
    const others = this.#samples.filter((sample) => sample.source !== source);
    return weightAmong(others.length < SAMPLES_MIN ? this.#samples : others);
  }

  /** The same, compared with the instance's own past. */
  ownWeightFor(source: object): number {
    return weightAmong(this.#samples.filter((sample) => sample.source === source));
  }

  /** Whether an instance has more misses than the others, beyond chance. This is a G-test of the two rates. */
  isOutlier(source: object): boolean {
    const own = this.#samples.filter((sample) => sample.source === source);
    const others = this.#samples.filter((sample) => sample.source !== source);
    if (others.length < SAMPLES_MIN || missRate(own) <= missRate(others)) return false;
    return logLikelihood(own) + logLikelihood(others) - logLikelihood(this.#samples) >= OUTLIER_EVIDENCE;
  }
}

const missCount = (samples: readonly Sample[]): number => samples.reduce((sum, sample) => sum + sample.misses, 0);

function missRate(samples: readonly Sample[]): number {
  const misses = missCount(samples);
  return misses === 0 ? 0 : misses / (misses + samples.length);
}

/** Of the samples, if all calls have the same chance of a miss. */
function logLikelihood(samples: readonly Sample[]): number {
  const rate = missRate(samples);
  return rate === 0 ? 0 : missCount(samples) * Math.log(rate) + samples.length * Math.log(1 - rate);
}

function weightAmong(samples: readonly Sample[]): number {
  return Math.min(1, Math.log(missRate(samples)) / Math.log(RARE));
}
