/**
 * Whether an address still belongs to the program that has registered it. While the store cannot confirm that, only the results of calls
 * can: a program that ends refuses connections, and one that takes over its port usually answers its requests with 404 or 401.
 */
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

/** Calls in a row with the same kind of result. Times are on the monotonic clock. */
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
  /** Client errors among the responses up to the last success. */
  readonly #usual = { count: 0, total: 0 };

  record({ revision }: Instance, result: AttemptResult, nowMs: number): void {
    if (typeof result !== "number") {
      const run = (this.#unanswered = extended(this.#unanswered, nowMs));
      const isSilent = run.length >= UNANSWERED_MAX && run.lastMs - run.firstMs >= RUN_MS_MIN;
      if (result === "refused" || result === "unreachable" || isSilent) this.#break = { atMs: nowMs, revision };
      return;
    }
    this.#unanswered = undefined;
    // A status from 500 is no evidence either way: whatever has cut off the store may have cut off a database too.
    if (result >= 400 && result < 500) this.#clientErrors = extended(this.#clientErrors, nowMs);
    if (result >= 400) return;
    this.#usual.count += this.#clientErrors?.length ?? 0;
    this.#usual.total += (this.#clientErrors?.length ?? 0) + 1;
    this.#clientErrors = undefined;
    this.#succeededMs = nowMs;
  }

  /** Whether the responses have become those of another program. @param listedMs when the store last confirmed the instance */
  showsOtherProgram(listedMs: number): boolean {
    if (this.#clientErrors === undefined) return false;
    const { length, firstMs, lastMs } = this.#clientErrors;
    const hasLasted = lastMs - Math.max(firstMs, listedMs) >= RUN_MS_MIN;
    return hasLasted && length >= CLIENT_ERRORS_MIN && isUnlikelyRun(length, this.#usual);
  }

  /** Whether the program has kept working without a break. @param listedMs when the store last confirmed the instance */
  showsSameProgram({ revision }: Instance, listedMs: number, nowMs: number): boolean {
    const hasBreak = this.#break !== undefined && this.#break.revision >= revision && this.#break.atMs >= listedMs - STILL_LISTED_MS;
    return nowMs - this.#succeededMs < SUCCEEDED_MS_MAX && !hasBreak && !this.showsOtherProgram(listedMs);
  }
}
