/**
 * Decides whether an instance, its writes, or a whole zone is *ejected*: it then gets only single requests, which test it. The verdict
 * follows from the recent results each time it is needed. No timer is involved, because nothing may run between calls.
 */
import type { Host } from "../../../core/recipes/client-port.ts";
import { type Answer, errorRate, failureRate, remember, withoutOutages } from "./answers.ts";
import { isClearlyHigher, isUnlikelyRun, partOf } from "./chance.ts";
import { Silence } from "./silence.ts";

/** The pause between tests is as long as the trouble has lasted, within these limits. */
const PAUSE_MS_MIN = 1_000;
const PAUSE_MS_MAX = 10_000;
/** How many answers are remembered of the service, and of each instance. */
const SERVICE_ANSWERS = 200;
const OWN_ANSWERS = 64;
/** For this long, failures count against an instance that has answered since. */
const MEMORY_MS = 30_000;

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
  readonly urls: Set<string>;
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
  readonly #silence: Silence;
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
    this.#silence = new Silence(isZone);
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
  begin(host: Host, url: string, sentMs: number, isRetry: boolean): (result: AttemptResult, nowMs: number) => void {
    if (!isRetry) this.#sentMs = sentMs;
    const end = this.#silence.begin(url, sentMs);
    return (result, nowMs) => {
      const status = typeof result === "number" ? result : undefined;
      end(status, nowMs);
      if (status !== undefined && !isFailure(status)) this.#answered(host, status, nowMs);
      else if (isFailure(result) && (!isRetry || result === "refused")) this.#failed(url, result, nowMs);
    };
  }

  #answered(host: Host, status: number, nowMs: number): void {
    const run = this.#run;
    const endsOutage =
      run !== undefined && (run.last.result === "refused" || isUnlikelyRun(run.length, failureRate(withoutOutages(this.#all))));
    const answer = { source: this, isClientError: status >= 400, failures: run?.length ?? 0, endsOutage, atMs: run?.last.atMs ?? nowMs };
    remember(this.#own, answer, OWN_ANSWERS);
    remember(this.#all, answer, SERVICE_ANSWERS);
    if (run?.last.result === "unreachable") this.#reachedMs = nowMs;
    this.#run = undefined;
    if (this.#isLogged) host.log?.("info", `${this.#subject} is in use again`);
    this.#isLogged = false;
  }

  #failed(url: string, result: AttemptResult, nowMs: number): void {
    const last = { result, atMs: nowMs };
    const run = (this.#run ??= { urls: new Set(), sinceMs: nowMs, length: 0, last });
    run.last = last;
    // One instance must not make its zone seem broken.
    run.length = this.#isZone ? run.urls.add(url).size : run.length + 1;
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
    if (result === "unreachable" && nowMs - this.#reachedMs >= MEMORY_MS) return { reason, sinceMs, pauseMs: PAUSE_MS_MAX };
    if (isRun) return { reason, sinceMs };
    const recent = this.#own.filter(({ atMs }) => nowMs - atMs < MEMORY_MS);
    const first = recent.find(({ failures }) => failures > 0);
    if (first === undefined) return undefined;
    // The others may answer the same requests with 4xx, which is no better.
    const isOutlier = [failureRate, errorRate].every((rateOf) => isClearlyHigher(rateOf(recent, length), rateOf(this.#others)));
    return isOutlier ? { reason, sinceMs: first.atMs } : undefined;
  }

  /**
   * An ejection outlasts its cause by up to one pause, and a silent instance may still answer. So the others may have more errors than it
   * has had only when the trouble has lasted for a while, and even then they must serve half of what it has served.
   */
  #ifOthersDoBetter(trouble: Trouble | undefined, nowMs: number): Trouble | undefined {
    if (trouble === undefined) return undefined;
    const tolerance = Math.min(1, (nowMs - trouble.sinceMs) / PAUSE_MS_MAX) / 2;
    const own = partOf(errorRate(withoutOutages(this.#own)));
    return partOf(errorRate(withoutOutages(this.#others))) <= own + (1 - own) * tolerance ? trouble : undefined;
  }

  get #others(): readonly Answer[] {
    return this.#all.filter(({ source }) => source !== this);
  }
}
