/** Limits of one rendering, so that a wrong template or value is refused before it exhausts the memory or blocks all later updates. */
import { TemplateError } from "./template-errors.ts";

/** Tags, texts and loop iterations. Two nested loops over 1,000 items each take about half of them. */
const STEPS_MAX = 10_000_000;
/** Length of a range, or of the input or result of a filter. */
const ITEMS_MAX = 10_000_000;
const VALUES_MAX = 1_000_000;
const CHARACTERS_MAX = 50_000_000;
/** For few steps that are each expensive. */
const SECONDS_MAX = 60;
/** Reading the clock costs as much as a simple step. */
const STEPS_PER_CLOCK_READ = 64;

/** `check` and `use` are called by the engine. Its own limiter adds up all sizes, and so would refuse a long text built with `append`. */
export class TemplateLimits {
  readonly #deadline = performance.now() + SECONDS_MAX * 1_000;
  #steps = 0;

  /** Counts a step. @throws TemplateError */
  check(): void {
    if (++this.#steps > STEPS_MAX) throw exceeded("the template takes", STEPS_MAX, "steps");
    if (this.#steps % STEPS_PER_CLOCK_READ === 0) this.#checkTime();
  }

  /** Admits a list or a text. @throws TemplateError */
  use(length: number): void {
    if (length > ITEMS_MAX) throw exceeded("a range or a filter has", ITEMS_MAX, "items or characters");
    this.#checkTime();
  }

  #checkTime(): void {
    if (performance.now() > this.#deadline) throw exceeded("the template takes", SECONDS_MAX, "seconds");
  }
}

/** Admits the output so far. @throws TemplateError */
export function checkOutput({ values, characters }: { readonly values: number; readonly characters: number }): void {
  if (values > VALUES_MAX) throw exceeded("the template writes", VALUES_MAX, "values");
  if (characters > CHARACTERS_MAX) throw exceeded("the template writes", CHARACTERS_MAX, "characters");
}

function exceeded(what: string, limit: number, unit: string): TemplateError {
  return new TemplateError(`${what} more than ${limit.toLocaleString("en")} ${unit}: shorten its loops, or split the file`);
}
