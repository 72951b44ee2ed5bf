/**
 * Whether an address still belongs to the program that has registered it. While the store cannot confirm that, only the results of calls
 * can: a program that ends refuses connections, and one that takes over its port usually answers its requests with 404 or 401.
 */
import { BoundedMap } from "../../core/bounded-map.ts";
import type { Instance } from "../../core/recipes/registry/services.ts";
import { isUnlikelyRun } from "./balancer/chance.ts";
import type { AttemptResult } from "./balancer/health.ts";

/** After this long without a success, nothing is known about an address. */
const SUCCEEDED_MS_MAX = 300_000;
/** A program that has ended stays listed for its TTL, so a break counts from this long before it was last listed. */
const STILL_LISTED_MS = 60_000;
/** So many calls in a row without a response are a break too, because Workers and browsers do not report a refused connection. */
const UNANSWERED_MAX = 3;
/** Callers cause client errors too, so only a run of this length and duration points to another program. */
const CLIENT_ERRORS_MIN = 10;
const RUN_MS_MIN = 10_000;

/** How many of the paths that have succeeded are remembered, and how much of each. */
const PATHS_MAX = 32;
const PATH_LENGTH_MAX = 256;

/** The result of an attempt. Times are on the monotonic clock. */
export interface Call {
  readonly result: AttemptResult;
  readonly path: string;
  readonly atMs: number;
}

/** Calls in a row with the same kind of result. */
interface Run {
  readonly length: number;
  readonly firstMs: number;
  readonly lastMs: number;
}

const extended = (run: Run | undefined, nowMs: number): Run => ({
  length: (run?.length ?? 0) + 1,
  firstMs: run?.firstMs ?? nowMs,
  lastMs: nowMs,
});

/** The results of the calls to one address. */
export class ProgramEvidence {
  #succeededMs = -Infinity;
  /** The last sign that the program has ended, and the revision of its registration then. */
  #break: { readonly atMs: number; readonly revision: number } | undefined;
  #unanswered: Run | undefined;
  /** Since the last success. */
  #clientErrors: Run | undefined;
  /** Whether one of those was for a path that had succeeded. */
  #hasLostPath = false;
  readonly #succeededPaths = new BoundedMap<string, true>(PATHS_MAX);
  /** Client errors among the responses up to the last success. */
  readonly #usual = { count: 0, total: 0 };

  record({ revision }: Instance, { result, path, atMs: nowMs }: Call): void {
    if (typeof result !== "number") {
      const run = (this.#unanswered = extended(this.#unanswered, nowMs));
      const isSilent = run.length >= UNANSWERED_MAX && run.lastMs - run.firstMs >= RUN_MS_MIN;
      if (result === "refused" || result === "unreachable" || isSilent) this.#break = { atMs: nowMs, revision };
      return;
    }
    this.#unanswered = undefined;
    // These are no evidence either way: whatever has cut off the store may have cut off a database too, or caused a flood of retries.
    if (result >= 500 || result === 429) return;
    const shortPath = path.slice(0, PATH_LENGTH_MAX);
    if (result >= 400) {
      this.#clientErrors = extended(this.#clientErrors, nowMs);
      this.#hasLostPath ||= this.#succeededPaths.has(shortPath);
      return;
    }
    this.#succeededPaths.set(shortPath, true);
    this.#usual.count += this.#clientErrors?.length ?? 0;
    this.#usual.total += (this.#clientErrors?.length ?? 0) + 1;
    this.#clientErrors = undefined;
    this.#hasLostPath = false;
    this.#succeededMs = nowMs;
  }

  /** Whether it has had an unusual run of client errors. @param listedMs when the store last confirmed the instance */
  hasOnlyClientErrors(listedMs: number): boolean {
    if (this.#clientErrors === undefined) return false;
    const { length, firstMs, lastMs } = this.#clientErrors;
    const hasLasted = lastMs - Math.max(firstMs, listedMs) >= RUN_MS_MIN;
    return hasLasted && length >= CLIENT_ERRORS_MIN && isUnlikelyRun(length, this.#usual);
  }

  /** Like `hasOnlyClientErrors`, but false for a run that callers can cause by asking for paths that do not exist. */
  showsOtherProgram(instance: Instance, listedMs: number): boolean {
    return this.hasOnlyClientErrors(listedMs) && (this.#hasLostPath || this.#hasBreak(instance, listedMs));
  }

  /** Whether it has succeeded recently, and has had no break. */
  hasKeptWorking(instance: Instance, listedMs: number, nowMs: number): boolean {
    return nowMs - this.#succeededMs < SUCCEEDED_MS_MAX && !this.#hasBreak(instance, listedMs);
  }

  #hasBreak({ revision }: Instance, listedMs: number): boolean {
    return this.#break !== undefined && this.#break.revision >= revision && this.#break.atMs >= listedMs - STILL_LISTED_MS;
  }
}
