/** A rate limiter that can reserve tokens in blocks to save requests, and has a fallback for when the store is unavailable. */
import { BoundedMap } from "../../core/bounded-map.ts";
import { errBadField } from "../../core/errors.ts";
import type { CallOptions, ReadOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { type Duration, milliseconds, timeoutOption } from "../../core/recipes/durations.ts";
import { checkCount, refuseUnknownInRule } from "../../core/recipes/counters/limit.ts";
import { type Arrival, type Rule, rateOf, take } from "../../core/recipes/counters/rule.ts";
import { isTransient } from "../../core/recipes/retry.ts";
import { SharedRequests } from "../operations/shared-requests.ts";
import { type LimitState, deleteLimit, limitState, resetLimit, setLimit, takeFromLimit } from "./limit.ts";
import { refuseOptions, refuseUnknown } from "../../core/recipes/unknown-options.ts";
import { CallOrder } from "../operations/call-order.ts";

/** Maximum number of subjects that are remembered in memory. */
const SUBJECTS_MAX = 10_000;
const RETRY_MS = 1_000;
/** A request that has not even failed this long after its timeout was dropped by the host. */
const OVERDUE_MARGIN_MS = 100;

/** Options of a `Limiter`. It has both `limit` and `per`, or neither: then it uses the rule that is stored for its name. */
export interface LimiterOptions extends Partial<Rule> {
  /** Reserve up to this many tokens per request, and spend them locally. Unused ones are lost after `for`. */
  reserve?: number | undefined;
  /** How long reserved tokens stay valid. Default 1 s. */
  for?: Duration | undefined;
  /** Fallback while the store is unavailable. A `local` rule applies to this process alone. Default `"deny"`. */
  onError?: "allow" | "deny" | { local: Rule } | undefined;
  /** How long to try to reach the store before `onError` applies. A blocked event loop extends it. At least 1 ms. Default 1 s. */
  timeout?: Duration | undefined;
}

/** The result of `Limiter.take`. */
export interface LimiterAnswer {
  /** Whether the request is allowed. */
  ok: boolean;
  /** Tokens left, as far as this client knows. */
  remaining: number;
  /** If the request is not allowed: the time to wait before a retry, in milliseconds. */
  retryAfterMs: number;
  /** Who decided. `store`: the store, now or by a reservation. `error`: `onError`, because the store was unavailable. */
  by: "store" | "error";
  /** With `by: "error"`: why the store was unavailable. It names the address, so JSON leaves it out. */
  cause?: Error | undefined;
}

interface Block {
  left: number;
  readonly untilMs: number;
  readonly beyond: number;
}

/** Limits the request rate of each subject, such as a user or an IP address. */
export class Limiter {
  readonly #context: RecipeContext;
  readonly #name: string;
  readonly #order: CallOrder;
  readonly #options: LimiterOptions;
  readonly #rule: Rule | undefined;
  readonly #forMs: number;
  readonly #timeoutMs: number;
  readonly #blocks = new BoundedMap<string, Block>(SUBJECTS_MAX);
  /** The request in flight for each subject. Other calls wait for the block that it reserves. */
  readonly #inFlight: SharedRequests<LimiterAnswer>;
  readonly #local = new BoundedMap<string, Arrival>(SUBJECTS_MAX);

  /** Creates a limiter, without sending a request. @throws QuorateError `badField` */
  constructor(context: RecipeContext, name: string, options: LimiterOptions = {}) {
    checkOptions(options);
    const { limit, per, burst, onError } = options;
    this.#context = context;
    this.#name = name;
    this.#order = new CallOrder(context.host);
    this.#options = options;
    if (options.reserve !== undefined) checkCount(options.reserve, "reserve");
    this.#rule = limit === undefined || per === undefined ? undefined : { limit, per, burst };
    this.#forMs = milliseconds(options.for ?? "1s", "for");
    this.#timeoutMs = timeoutOption(options, 1_000);
    this.#inFlight = new SharedRequests(context.host, this.#timeoutMs + OVERDUE_MARGIN_MS);
    if (this.#rule !== undefined) rateOf(this.#rule);
    if (typeof onError === "object") rateOf(onError.local);
  }

  /**
   * Takes `n` tokens from a subject's limit. If the store is unavailable, `onError` decides.
   * @throws QuorateError `badField`; `conflict` if there is no rule; `invalidAuthToken`, `permissionDenied`
   */
  async take(subject: string, n = 1, signal?: AbortSignal): Promise<LimiterAnswer> {
    refuseOptions("limiter.take", n, signal, arguments[3]);
    const { reserve } = this.#options;
    checkCount(n, "n"); // before any are taken from a block
    if (reserve === undefined) return this.#request(subject, n, 1, signal);
    return this.#inFlight.run(subject, {
      tryLocally: (awaited) => {
        // If the shared request has timed out, this call does not wait again.
        const cause = awaited?.status === "fulfilled" ? awaited.value.cause : undefined;
        return this.#spend(subject, n) ?? (cause && this.#withoutStore(subject, n, cause));
      },
      send: () => this.#request(subject, n, reserve, signal),
      signal,
    });
  }

  /**
   * Reads what is left of a subject's limit in the store, without taking from it. Reserved tokens count as taken, and `onError` does not
   * apply.
   * @throws QuorateError `conflict` if there is no rule; `badField`
   */
  state(subject: string, options?: ReadOptions): Promise<LimitState> {
    refuseUnknown("limiter.state", options, ["signal", "serializable", "minRevision"]);
    return limitState(this.#context, this.#name, subject, { ...options, rule: this.#rule });
  }

  /** Stores the rule for all limiters of this name that have none of their own. */
  async setRule(rule: Rule, options?: CallOptions): Promise<void> {
    await this.#order.run(() => setLimit(this.#context, this.#name, rule, options), { signal: options?.signal });
  }

  /** Makes the whole burst of a subject available again. A scoped token needs the verb `manage`. */
  async reset(subject: string, options?: CallOptions): Promise<void> {
    const block = this.#blocks.get(subject);
    await resetLimit(this.#context, this.#name, subject, options);
    this.#discard(subject, block);
    this.#local.delete(subject);
  }

  /** Deletes the stored rule, and what all subjects have taken. */
  async delete(options?: CallOptions): Promise<void> {
    const blocks = [...this.#blocks];
    await this.#order.run(() => deleteLimit(this.#context, this.#name, options), { signal: options?.signal });
    for (const [subject, block] of blocks) this.#discard(subject, block);
    this.#local.clear();
  }

  /** Discards a block, unless a later call has reserved another in the meantime. */
  #discard(subject: string, block: Block | undefined): void {
    if (this.#blocks.get(subject) === block) this.#blocks.delete(subject);
  }

  #spend(subject: string, n: number): LimiterAnswer | undefined {
    const block = this.#validBlock(subject);
    if (block === undefined || block.left < n) return undefined;
    block.left -= n;
    return { ok: true, remaining: block.left + block.beyond, retryAfterMs: 0, by: "store" };
  }

  #validBlock(subject: string): Block | undefined {
    const block = this.#blocks.get(subject);
    if (block === undefined || block.untilMs > this.#context.host.monotonicMs()) return block;
    this.#blocks.delete(subject);
    return undefined;
  }

  /** Asks the store for what the rest of the last block lacks. That rest is set aside meanwhile, so that no other call spends it. */
  async #request(subject: string, n: number, reserve: number, signal: AbortSignal | undefined): Promise<LimiterAnswer> {
    const { host } = this.#context;
    const sentMs = host.monotonicMs();
    const ask = (count: number) =>
      takeFromLimit(this.#context, this.#name, subject, {
        n: count,
        reserve: Math.max(count, reserve),
        rule: this.#rule,
        signal,
        until: sentMs + this.#timeoutMs,
      });
    const last = this.#validBlock(subject);
    let rest = last?.left ?? 0;
    if (last !== undefined) last.left = 0;
    try {
      let result = await ask(n - rest);
      // `retryAfterMs` must not count on tokens that have expired by then.
      if (!result.ok && rest > 0 && host.monotonicMs() + result.retryAfterMs >= last!.untilMs) result = await ask(n);
      const { ok, taken, remaining, retryAfterMs } = result;
      if (!ok) return { ok, remaining: remaining + rest, retryAfterMs, by: "store" };
      const left = rest + taken - n;
      rest = 0;
      // Counted from before the request, because the store took them later.
      if (left > 0) this.#blocks.set(subject, { left, untilMs: sentMs + this.#forMs, beyond: remaining });
      return { ok, remaining: remaining + left, retryAfterMs, by: "store" };
    } catch (error) {
      if (!isTransient(error)) throw error;
      return this.#withoutStore(subject, n, error as Error);
    } finally {
      if (last !== undefined) last.left += rest;
    }
  }

  #withoutStore(subject: string, n: number, cause: Error): LimiterAnswer {
    const { host } = this.#context;
    // An outage has its own line, but a single slow response does not.
    if (host.connection?.isDown !== true) {
      host.warn?.(`the limiter ${JSON.stringify(this.#name)} has decided without the store: ${cause.message}`, "limiter fallback");
    }
    return Object.defineProperty(this.#fallback(subject, n), "cause", { value: cause });
  }

  #fallback(subject: string, n: number): LimiterAnswer {
    const { host } = this.#context;
    const { onError = "deny" } = this.#options;
    if (onError === "allow") return { ok: true, remaining: 0, retryAfterMs: 0, by: "error" };
    if (onError === "deny") return { ok: false, remaining: 0, retryAfterMs: RETRY_MS, by: "error" };
    const { ok, remaining, retryAfterMs, next } = take(rateOf(onError.local), this.#local.get(subject), host.monotonicMs(), n);
    if (next !== null) this.#local.set(subject, next);
    return { ok, remaining, retryAfterMs, by: "error" };
  }
}

/** Refuses options that are unknown, or have no effect without another. @throws QuorateError `badField` */
function checkOptions(options: LimiterOptions): void {
  refuseUnknown("limiter", options, ["limit", "per", "burst", "reserve", "for", "onError", "timeout"]);
  const { limit, per, burst, reserve, onError = "deny" } = options;
  if ((limit ?? per ?? burst) !== undefined && (limit === undefined || per === undefined)) {
    const missing = limit === undefined ? "limit" : "per";
    throw errBadField(missing, `${missing} is missing: a limiter has both limit and per, or no part of a rule to use the stored one`);
  }
  if (reserve === undefined && options.for !== undefined)
    throw errBadField("for", "for has no effect without reserve: remove it, or set reserve");
  if (onError === "allow" || onError === "deny") return;
  if (onError?.local === undefined)
    throw errBadField("onError", `onError must be "allow", "deny" or { local }; it is ${JSON.stringify(onError)}`);
  refuseUnknown("onError", onError, ["local"]);
  refuseUnknownInRule(onError.local);
}
