/**
 * Tells whether an instance has stopped answering, by its own past alone. Three unanswered requests show that at an instance that has always
 * been quick. Where long polls are common, it takes more.
 */
import { EVIDENCE } from "./chance.ts";

/** Requests that are remembered, of the past and of the present each. */
const WAITS_MAX = 64;
/** Shorter silences are common, for example during garbage collection. */
const SILENCE_MS_MIN = 100;
/** A wait is unusual if earlier ones were shorter by this factor. */
const MARGIN = 2;
/** Without a past that says more, a silence counts after this time, if the waits add up to that of a few such requests. */
const SILENCE_MS_MAX = 10_000;
const FEW = 3;

/** A request. Times are on the monotonic clock. */
interface Wait {
  readonly url: string;
  readonly sentMs: number;
  /** When it has ended, with or without a response. */
  endMs: number;
}

/** The waits at one instance, or at the instances of a zone. */
export class Silence {
  readonly #isZone: boolean;
  /** Up to the newest request that has been answered. Those still open are long polls. */
  #past: Wait[] = [];
  /** Sent after that, oldest first. */
  #present: Wait[] = [];
  #answeredMs = -Infinity;

  constructor(isZone: boolean) {
    this.#isZone = isZone;
  }

  /** Records a request. @returns the function that records its end, with the status if there was a response */
  begin(url: string, sentMs: number): (status: number | undefined, nowMs: number) => void {
    const wait = { url, sentMs, endMs: Infinity };
    // One instance must not make its zone seem silent.
    const isRepeat = this.#isZone && this.#present.some((other) => other.url === url);
    if (this.#present.length < WAITS_MAX && !isRepeat) this.#present.push(wait);
    return (status, nowMs) => {
      wait.endMs = nowMs;
      // An error is often immediate, so it does not show how long an answer takes.
      const isSample = status === undefined ? nowMs - sentMs >= SILENCE_MS_MIN : status < 500;
      if (!isSample) this.#present = this.#present.filter((other) => other !== wait);
      if (status === undefined) return;
      this.#answeredMs = nowMs;
      while (this.#present.length > 0 && this.#present[0]!.sentMs <= sentMs) this.#past.push(this.#present.shift()!);
      this.#past.splice(0, this.#past.length - WAITS_MAX);
    };
  }

  /** @returns when the silence began, or undefined if there is no unusual one */
  sinceMs(nowMs: number): number | undefined {
    const sinceMs = Math.max(this.#answeredMs, this.#present[0]?.sentMs ?? nowMs);
    const silentMs = nowMs - sinceMs;
    if (silentMs < SILENCE_MS_MIN) return undefined;
    const lengthOf = ({ sentMs, endMs }: Wait): number => Math.min(nowMs, endMs) - sentMs;
    const usual = this.#past.map((wait) => Math.max(SILENCE_MS_MIN, MARGIN * lengthOf(wait)));
    const waits = this.#present.map((wait) => Math.min(silentMs, lengthOf(wait)));
    const chanceOf = (waitedMs: number): number => (usual.filter((ms) => ms > waitedMs).length + 1) / (usual.length + 1);
    const evidence = waits.reduce((sum, waitedMs) => sum - Math.log(chanceOf(waitedMs)), 0);
    const totalMs = waits.reduce((sum, waitedMs) => sum + waitedMs, 0);
    const isLong = Math.min(silentMs, totalMs / FEW) >= Math.max(SILENCE_MS_MAX, ...usual);
    const hasEnoughInstances = !this.#isZone || waits.length >= FEW;
    return (evidence >= EVIDENCE || isLong) && hasEnoughInstances ? sinceMs : undefined;
  }
}
