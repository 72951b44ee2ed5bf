/**
 * A rate limiter for programs. It can take several at once and use them without further requests, and it decides what happens when the
 * store does not answer.
 */
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { type Duration, milliseconds } from "../../core/recipes/durations.ts";
import { type Arrival, type Rule, rateOf, take } from "../../core/recipes/counters/gcra.ts";
import { checkCount } from "../../core/recipes/counters/limit.ts";
import { isPassing } from "../../core/recipes/repeat.ts";
import { takeFromLimit } from "./limit.ts";

/** Maximum number of subjects that are remembered in memory. */
const SUBJECTS_MAX = 10_000;
const RETRY_MS = 1_000;

export interface LimiterOptions extends Partial<Rule> {
  /** Take this many in advance, if available. They are used without further requests. Those that are left when `for` is over are lost. */
  readonly reserve?: number | undefined;
  /** How long those taken in advance can be used. Default 1 s. */
  readonly for?: Duration | undefined;
  /** What to answer while the store does not respond. A `local` rule applies to this process alone. Default `"deny"`. */
  readonly onError?: "allow" | "deny" | { readonly local: Rule } | undefined;
  /** How long to try to reach the store. Default 1 s. */
  readonly patience?: Duration | undefined;
}

export interface LimiterAnswer {
  readonly ok: boolean;
  /** Number still allowed, as far as this client knows. */
  readonly remaining: number;
  readonly retryAfterMs: number;
  /** `store`: it has decided, now or in advance. `error`: it did not respond, and `onError` has decided. */
  readonly by: "store" | "error";
}

interface Block {
  left: number;
  readonly untilMs: number;
  readonly beyond: number;
}

/** Limits how much each subject, such as an address, may do. */
export class Limiter {
  readonly #context: RecipeContext;
  readonly #name: string;
  readonly #options: LimiterOptions;
  readonly #rule: Rule | undefined;
  readonly #forMs: number;
  readonly #patienceMs: number;
  readonly #blocks = new Map<string, Block>();
  /** Requests in progress, one for each subject. Other calls wait for the block that it takes. */
  readonly #asking = new Map<string, Promise<LimiterAnswer | undefined>>();
  readonly #local = new Map<string, Arrival>();

  /** @throws QuorateError `badField` */
  constructor(context: RecipeContext, name: string, options: LimiterOptions = {}) {
    const { limit, per, burst, onError } = options;
    this.#context = context;
    this.#name = name;
    this.#options = options;
    if (options.reserve !== undefined) checkCount(options.reserve, "reserve");
    this.#rule = limit === undefined || per === undefined ? undefined : { limit, per, burst };
    this.#forMs = milliseconds(options.for ?? "1s", "for");
    this.#patienceMs = milliseconds(options.patience ?? "1s", "patience");
    if (this.#rule !== undefined) rateOf(this.#rule);
    if (typeof onError === "object") rateOf(onError.local);
  }

  /**
   * Takes `n` from a subject's limit. It does not fail because the store does not respond: `onError` decides then.
   * @throws QuorateError `badField`; `conflict` if there is no rule
   */
  async take(subject: string, n = 1, signal?: AbortSignal): Promise<LimiterAnswer> {
    const { reserve } = this.#options;
    checkCount(n, "n"); // before any are taken from a block
    if (reserve === undefined) return this.#ask(subject, n, n, signal);
    for (;;) {
      const spent = this.#spend(subject, n);
      if (spent !== undefined) return spent;
      const before = this.#asking.get(subject);
      if (before === undefined) break;
      // They have then waited long enough, too.
      if ((await before)?.by === "error") return this.#withoutStore(subject, n);
    }
    const asked = this.#ask(subject, n, Math.max(n, reserve), signal);
    const shared = asked.catch(() => undefined).finally(() => this.#asking.delete(subject));
    this.#asking.set(subject, shared);
    return asked;
  }

  #spend(subject: string, n: number): LimiterAnswer | undefined {
    const block = this.#blocks.get(subject);
    if (block === undefined) return undefined;
    if (block.untilMs <= this.#context.host.monotonicMs()) {
      this.#blocks.delete(subject);
      return undefined;
    }
    if (block.left < n) return undefined;
    block.left -= n;
    return { ok: true, remaining: block.left + block.beyond, retryAfterMs: 0, by: "store" };
  }

  async #ask(subject: string, n: number, reserve: number, signal: AbortSignal | undefined): Promise<LimiterAnswer> {
    const { host } = this.#context;
    const askedMs = host.monotonicMs();
    try {
      const until = askedMs + this.#patienceMs;
      const { ok, taken, remaining, retryAfterMs } = await takeFromLimit(this.#context, this.#name, subject, {
        n,
        reserve,
        rule: this.#rule,
        signal,
        until,
      });
      // Counted from before the request, because the store took them later.
      if (taken > n) remember(this.#blocks, subject, { left: taken - n, untilMs: askedMs + this.#forMs, beyond: remaining });
      return { ok, remaining: remaining + Math.max(taken - n, 0), retryAfterMs, by: "store" };
    } catch (error) {
      if (!isPassing(error)) throw error;
      return this.#withoutStore(subject, n);
    }
  }

  #withoutStore(subject: string, n: number): LimiterAnswer {
    const { host } = this.#context;
    const { onError = "deny" } = this.#options;
    if (onError === "allow") return { ok: true, remaining: 0, retryAfterMs: 0, by: "error" };
    if (onError === "deny") return { ok: false, remaining: 0, retryAfterMs: RETRY_MS, by: "error" };
    const { ok, remaining, retryAfterMs, next } = take(rateOf(onError.local), this.#local.get(subject), host.monotonicMs(), n);
    if (next !== null) remember(this.#local, subject, next);
    return { ok, remaining, retryAfterMs, by: "error" };
  }
}

/** If there are too many, the one set least recently is removed. */
function remember<T>(map: Map<string, T>, subject: string, value: T): void {
  map.delete(subject);
  map.set(subject, value);
  if (map.size > SUBJECTS_MAX) map.delete(map.keys().next().value!);
}
