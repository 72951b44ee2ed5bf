/**
 * Decides whether an instance, its writes, or a whole zone is *ejected*: it then gets only single requests, which test it. The verdict
 * follows from the recent results each time it is needed. No timer is involved, because nothing may run between calls.
 */
import type { Host } from "../../../core/recipes/client-port.ts";
import { type Answer, errorRate, failureRate, remember } from "./answers.ts";
import { isClearlyHigher, isUnlikelyRun, partOf } from "./chance.ts";
import { Silence } from "./silence.ts";

/** The pause between tests is as long as the trouble has lasted, within these limits. */
const PAUSE_MS_MIN = 1_000;
const PAUSE_MS_MAX = 10_000;
/** How many answers are remembered of the service, and of each instance. */
const SERVICE_ANSWERS = 200;
const OWN_ANSWERS = 64;
/** For this long after an instance that seemed unreachable has answered, that result counts as an ordinary failure. */
const REACHED_MS = 30_000;

/**
 * The status of a response, or why there was none. `refused`: there was no connection, and finding that out has cost nothing.
 * `unreachable`: it has cost time, or a write. `abandoned`: nobody waits for the response any more.
 */
export type AttemptResult = number | "refused" | "unreachable" | "broken" | "abandoned";

export const isFailure = (result: AttemptResult): boolean => (typeof result === "number" ? result >= 500 : result !== "abandoned");

/** Why something is ejected. Times are on the monotonic clock. */
interface Trouble {
  readonly reason: string;
  readonly sinceMs: number;
  /** Replaces the pause that grows. */
  readonly pauseMs?: number;
}

/** The failures since the last answer. */
interface Run {
  readonly sinceMs: number;
  length: number;
  last: { readonly result: AttemptResult; readonly atMs: number };
}

/** The recent results of an instance, its writes, or a zone. */
export class Health {
  readonly #subject: string;
  readonly #isZone: boolean;
  readonly #all: Answer[];
  readonly #own: Answer[] = [];
  readonly #silence = new Silence();
  #run: Run | undefined;
  #sentMs = -Infinity;
  /** When it last got a request because nothing better was left. */
  #lastResortMs = -Infinity;
  /** When it last answered directly after it had seemed unreachable. It may pass on such a status from its own upstream. */
  #reachedMs = -Infinity;
  #isLogged = false;

  /** @param subject names it in the log @param all the answers of all that it is compared with, to which it adds its own */
  constructor(subject: string, all: Answer[], isZone = false) {
    this.#subject = subject;
    this.#all = all;
    this.#isZone = isZone;
  }

  /** Whether its last result was a failure. */
  get isFailing(): boolean {
    return this.#run !== undefined;
  }

  /** Whether its open requests will probably get no response. */
  hasStoppedAnswering(nowMs: number): boolean {
    return this.#ifOthersDoBetter(this.#silent(nowMs), nowMs) !== undefined;
  }

  /** @param delayMs how long after the end of a pause this request may be the test */
  isEjected(host: Host, nowMs: number, delayMs: number): boolean {
    const trouble = this.#ifOthersDoBetter(this.#failing(nowMs) ?? this.#silent(nowMs), nowMs);
    if (trouble === undefined) return false;
    const lastedMs = this.#sentMs - Math.max(trouble.sinceMs, this.#lastResortMs);
    // Trouble that is over by the first test is not worth a line.
    if (lastedMs >= PAUSE_MS_MIN && !this.#isLogged) {
      this.#isLogged = true;
      host.log?.("warn", `${this.#subject} is ejected: ${trouble.reason}`);
    }
    const pauseMs = trouble.pauseMs ?? Math.min(PAUSE_MS_MAX, Math.max(PAUSE_MS_MIN, lastedMs));
    return nowMs - this.#sentMs < pauseMs + delayMs;
  }

  /** Records that all instances are ejected. Their pauses start again, so that the first to recover does not stay alone. */
  usedAsLastResort(nowMs: number): void {
    this.#lastResortMs = nowMs;
  }

  /**
   * Records an attempt.
   * @param isRetry whether the request has failed at another instance. It is then no test, and another failure points to the request
   * @returns the function that records its result
   */
  begin(host: Host, sentMs: number, isRetry: boolean): (result: AttemptResult, nowMs: number) => void {
    if (!isRetry) this.#sentMs = sentMs;
    const end = this.#silence.begin(sentMs);
    return (result, nowMs) => {
      const status = typeof result === "number" ? result : undefined;
      end(status, nowMs);
      if (status !== undefined && !isFailure(status)) this.#answered(host, status, nowMs);
      else if (isFailure(result) && !isRetry) this.#failed(result, nowMs);
    };
  }

  #answered(host: Host, status: number, nowMs: number): void {
    const answer = { source: this, isClientError: status >= 400, failures: this.#run?.length ?? 0, atMs: this.#run?.last.atMs ?? nowMs };
    remember(this.#own, answer, OWN_ANSWERS);
    remember(this.#all, answer, SERVICE_ANSWERS);
    if (this.#run?.last.result === "unreachable") this.#reachedMs = nowMs;
    this.#run = undefined;
    if (this.#isLogged) host.log?.("info", `${this.#subject} is in use again`);
    this.#isLogged = false;
  }

  #failed(result: AttemptResult, nowMs: number): void {
    const last = { result, atMs: nowMs };
    const run = (this.#run ??= { sinceMs: nowMs, length: 0, last });
    run.last = last;
    run.length++;
  }

  #silent(nowMs: number): Trouble | undefined {
    const sinceMs = this.#silence.sinceMs(nowMs);
    return sinceMs === undefined ? undefined : { reason: "it has stopped answering", sinceMs };
  }

  #failing(nowMs: number): Trouble | undefined {
    if (this.#run === undefined) return undefined;
    const { length, sinceMs, last } = this.#run;
    const { result } = last;
    const reason = typeof result === "number" ? `it responds with status ${result}` : "its connections fail";
    const isRun = isUnlikelyRun(length, failureRate(this.#all));
    if (this.#isZone) return isRun ? { reason, sinceMs } : undefined;
    if (result === "refused") return { reason, sinceMs, pauseMs: PAUSE_MS_MIN };
    if (result === "unreachable" && nowMs - this.#reachedMs >= REACHED_MS) return { reason, sinceMs, pauseMs: PAUSE_MS_MAX };
    if (isRun) return { reason, sinceMs };
    const first = this.#own.find(({ failures }) => failures > 0);
    if (first === undefined) return undefined;
    const isOutlier = isClearlyHigher(failureRate(this.#own, length), failureRate(this.#others));
    return isOutlier ? { reason, sinceMs: first.atMs } : undefined;
  }

  /**
   * An ejection outlasts its cause by up to one pause, and a silent instance may still answer. So the others may have more errors than it
   * has had only when the trouble has lasted for a while, and even then they must serve half of what it has served.
   */
  #ifOthersDoBetter(trouble: Trouble | undefined, nowMs: number): Trouble | undefined {
    if (trouble === undefined) return undefined;
    const tolerance = Math.min(1, (nowMs - trouble.sinceMs) / PAUSE_MS_MAX) / 2;
    const own = partOf(errorRate(this.#own));
    return partOf(errorRate(this.#others)) <= own + (1 - own) * tolerance ? trouble : undefined;
  }

  get #others(): readonly Answer[] {
    return this.#all.filter(({ source }) => source !== this);
  }
}
