/**
 * Decides which results count against an instance, its writes, or a whole zone. core/recipes/registry/ejection.ts does the rest.
 *
 * Ejection alone would act after the first timeouts, when many requests already wait at a hung instance. So an instance is also passed over
 * as soon as it is *stalled*: it has left several requests in a row unanswered for longer than usual. Single requests then test it.
 *
 * Any timely response ends a stall. So it does no harm that on Workers, a request can end without running `finally`.
 */
import { Ejection, type EjectionHost, FAILURES_TO_EJECT } from "../../../core/recipes/registry/ejection.ts";
import { type ServiceStats, UsualLatency } from "./service-stats.ts";

/** How suitable an instance is for a request. The lowest rank is chosen. */
export const RANK = {
  healthy: 0,
  /** It may work, but this request should not be the one to find out. */
  doubtful: 1,
  /** It sheds load, and has no room. */
  full: 2,
  /** Ejected, but worth a try if all others fail or are stalled. */
  lastResort: 3,
  failing: 4,
  ejected: 5,
} as const;

/** One unanswered request may be the first long poll. Where those are common, each counts less. */
const UNANSWERED_TO_STALL = 2;
/** An ejection ends early once the failures that caused it have lost this part of their weight. */
const WEIGHT_LOSS_MAX = 1 / 3;
/** An instance that has failed some of its requests needs this many successes before single failures are tolerated again. */
const PROBATION_SUCCESSES = 20;

/** Whose results are judged. `writes`: those at one instance, which may still answer reads, for example when its disk is full. */
export type HealthKind = "instance" | "writes" | "zone";

/** The request for which an instance is ranked. */
export interface RankOptions {
  /** Whether it may test an instance that is stalled or has failed. */
  readonly mayProbe: boolean;
  /** True for a random half of the requests. They avoid an instance that keeps failing, which shows whether others do better. */
  readonly compares: boolean;
}

/** The recent results of an instance, its writes, or a zone. Times are on the monotonic clock. */
export class Health {
  readonly ejection: Ejection;
  readonly #service: ServiceStats;
  readonly #latency = new UsualLatency(0.3);
  readonly #kind: HealthKind;
  /** The instances that were called since the last success. */
  readonly #involved = new Set<string>();
  /** For writes: whether the instance has answered a read since they began to fail. */
  #answersReads = false;
  /** Successes that are still needed to end the probation. */
  #probation = 0;
  /** Failures since the last success. */
  #failures = 0;
  #hasBrokenConnection = false;
  /** Requests since the last timely response, and when the first and the last of them were sent. */
  #unanswered = 0;
  #silentSinceMs = 0;
  #lastSentMs = -Infinity;
  /** Whether the silence after the last request has been counted as a failure. */
  #isSilenceCounted = false;
  /** `ServiceStats.successes` at the last failure; undefined after a success. */
  #successesAtFailure: number | undefined;
  /** The weight of the failure that has caused the ejection; 0 if it had another cause. */
  #weightAtEjection = 0;

  /** @param subject names it in the log */
  constructor(service: ServiceStats, kind: HealthKind, subject: string) {
    this.#service = service;
    this.#kind = kind;
    this.ejection = new Ejection(subject);
  }

  /** Whether its last result was a failure, or it has not succeeded since an ejection. */
  get isFailing(): boolean {
    return this.#failures > 0 || this.ejection.isUnproven;
  }

  isStalled(nowMs: number): boolean {
    const enough = this.ejection.isUnproven ? 1 : UNANSWERED_TO_STALL;
    if (this.#unanswered < enough || !this.#isOverdue(nowMs) || !this.#isAtFault) return false;
    return this.ejection.isUnproven || this.#unanswered * this.#delayWeight >= UNANSWERED_TO_STALL;
  }

  /** Acts on what time and other instances have shown since the last request. No timer does, because nothing may run between calls. */
  review(host: EjectionHost, nowMs: number): void {
    const { failures, lateMs } = this.#service;
    if (this.ejection.isActive(nowMs)) {
      const isExcused = this.#weightAtEjection > 0 && failures.weightFor(this) < this.#weightAtEjection * (1 - WEIGHT_LOSS_MAX);
      if (isExcused) this.ejection.end(host, "other instances fail too");
      return;
    }
    if (this.#isSilenceCounted || nowMs - this.#lastSentMs < lateMs || !this.isStalled(nowMs)) return;
    this.#isSilenceCounted = true;
    this.#weightAtEjection = 0;
    this.#count(host, "it does not respond in time", this.#delayWeight);
  }

  /** @returns a value of `RANK` */
  rank(nowMs: number, { mayProbe, compares }: RankOptions): number {
    const isProbeDue = nowMs - this.#lastSentMs >= this.#service.lateMs;
    if (this.ejection.isActive(nowMs)) return isProbeDue ? RANK.lastResort : RANK.ejected;
    if (this.isStalled(nowMs)) return mayProbe && isProbeDue ? RANK.healthy : RANK.failing;
    if (this.ejection.isUnproven) return mayProbe && isProbeDue ? RANK.healthy : RANK.doubtful;
    if (!this.#isAtFault) return RANK.healthy;
    if (compares && this.#failures >= FAILURES_TO_EJECT) return RANK.failing;
    return this.#hasBrokenConnection && !mayProbe ? RANK.doubtful : RANK.healthy;
  }

  /** Records a request to one of its instances. */
  sent(url: string, nowMs: number): void {
    if (this.#kind === "zone" && !this.#isAtFault) this.#involved.add(url);
    if (this.#unanswered++ === 0) this.#silentSinceMs = nowMs;
    this.#lastSentMs = nowMs;
    this.#isSilenceCounted = false;
  }

  /** Records that nobody waits for a response any more. Unless it was overdue, that says nothing about the instance. */
  abandoned(sentMs: number, nowMs: number): void {
    const isCounted = this.#unanswered > 0 && sentMs >= this.#silentSinceMs;
    if (isCounted && nowMs - sentMs < this.#service.overdueMs(this.#latency)) this.#unanswered--;
  }

  /** Records a response below status 500. */
  succeeded(host: EjectionHost, sentMs: number, nowMs: number): void {
    const service = this.#service;
    const isLate = nowMs - sentMs >= service.lateMs;
    const isSample = this.#kind !== "zone" && !this.ejection.isUnproven;
    if (isSample) service.failures.add(this, this.#failures);
    this.#failures = 0;
    this.#hasBrokenConnection = false;
    if (isLate) return;
    // A pause of the instance delays the request that it then answers too. Only requests that were overtaken are slow by themselves.
    const hasOvertaken = this.#isOverdue(nowMs) && nowMs - sentMs < service.overdueMs(this.#latency);
    if (isSample) service.delays.add(this, hasOvertaken ? this.#unanswered - 1 : 0);
    this.#latency.add(nowMs - sentMs);
    this.#unanswered = 0;
    this.#successesAtFailure = undefined;
    this.#involved.clear();
    this.#answersReads = false;
    this.#probation = Math.max(0, this.#probation - 1);
    this.ejection.succeeded(host);
  }

  /** For writes: records that their instance has answered a read. */
  readSucceeded(sentMs: number): void {
    const hasMisses = this.#failures > 0 || this.#unanswered > 0;
    if (hasMisses && sentMs > this.#silentSinceMs) this.#answersReads = true;
  }

  /** Records a failure that the request may have caused. @param status undefined if the connection has failed */
  failed(host: EjectionHost, sentMs: number, status: number | undefined): void {
    const nowMs = host.monotonicMs();
    const weight = this.#service.failures.weightFor(this);
    this.#failures++;
    this.#hasBrokenConnection = status === undefined;
    if (nowMs - sentMs < this.#service.lateMs) this.#unanswered = 0;
    if (!this.ejection.isActive(nowMs)) this.#weightAtEjection = weight;
    // An instance that fails only some requests rarely fails three in a row.
    const isOutlier = this.#service.failures.isOutlier(this);
    const isRelapse = this.#probation > 0 && weight === 1;
    if (isOutlier || isRelapse) this.#probation = PROBATION_SUCCESSES;
    this.#count(host, status === undefined ? "its connections fail" : `it responds with status ${status}`, isOutlier ? 1 : weight);
  }

  /** Records that no connection was made, which no request can cause. */
  unreachable(host: EjectionHost, sentMs: number): void {
    if (this.#kind !== "instance") return this.failed(host, sentMs, undefined);
    this.#unanswered = 0;
    this.#weightAtEjection = 0;
    this.ejection.failed(host, { reason: "it accepts no connections", weight: FAILURES_TO_EJECT });
  }

  /** Records that another instance has promptly answered a request for which this one still owes its response. */
  overtaken(host: EjectionHost, sentMs: number): void {
    const hasBeenSilent = this.#unanswered > 0 && sentMs >= this.#silentSinceMs;
    if (!hasBeenSilent || !this.#isAtFault) return;
    this.#isSilenceCounted = true;
    this.#weightAtEjection = 0;
    this.ejection.failed(host, { reason: "it does not respond in time", weight: FAILURES_TO_EJECT * this.#delayWeight });
  }

  /** The trouble of a single instance says nothing about its zone, and that of a whole instance says nothing about its writes. */
  get #isAtFault(): boolean {
    if (this.#kind === "writes") return this.#answersReads;
    return this.#kind === "instance" || this.#involved.size > 1;
  }

  /** An instance with little traffic is silent for longer after each long poll, so its own past excuses it too. */
  get #delayWeight(): number {
    const { delays } = this.#service;
    return Math.min(delays.weightFor(this), delays.ownWeightFor(this));
  }

  #isOverdue(nowMs: number): boolean {
    return this.#unanswered > 0 && nowMs - this.#silentSinceMs >= this.#service.overdueMs(this.#latency);
  }

  /** A further failure counts only if another instance has succeeded since the previous one. */
  #count(host: EjectionHost, reason: string, weight: number): void {
    const { successes } = this.#service;
    if (successes === this.#successesAtFailure || !this.#isAtFault) return;
    this.#successesAtFailure = successes;
    const isSuspect = this.ejection.isUnproven || this.#probation > 0;
    this.ejection.failed(host, { reason, weight: isSuspect ? FAILURES_TO_EJECT * weight : weight });
  }
}
