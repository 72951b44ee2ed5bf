/** Reads the rate limit of one subject. limit.ts has the keys, and takes from it. */
import { type Bytes, ascii } from "../../bytes/bytes.ts";
import { errConflict } from "../../errors.ts";
import type { KeyValue } from "../../store/command.ts";
import type { AsOf, ReadOptions, RecipeContext } from "../client-port.ts";
import { prefixOf, segmentOf } from "../names.ts";
import { foundAt, oneKey, rangeOp, txnOf } from "../requests.ts";
import { commit } from "../retry.ts";
import { storedIn } from "../stored.ts";
import { type Arrival, type Rate, type Rule, rateOf, rescale, take } from "./gcra.ts";

/** A timestamp further in the future than this came from a wrong clock, and is not waited for. */
const SKEW_MS_MAX = 1_000;

export interface LimitStateOptions extends ReadOptions {
  /** Rule to apply. Default: the one that was set for the name. */
  rule?: Rule | undefined;
}

/** What is left of a subject's rate limit. */
export interface LimitState extends AsOf {
  /** Tokens that can be taken now. */
  remaining: number;
  /** `limit` of the rule. */
  limit: number;
  /** Time until one token can be taken; 0 if it can now. */
  retryAfterMs: number;
  /** Time until the whole burst is available again. */
  resetMs: number;
}

/** Reads what is left of a subject's rate limit, without taking from it. @throws QuorateError `conflict` if there is no rule; `badField` */
export async function limitState(
  context: RecipeContext,
  name: string,
  subject: string,
  { rule, ...options }: LimitStateOptions = {},
): Promise<LimitState> {
  const given = rule && rateOf(rule);
  const reads = [subjectKey(name, subject), ruleKey(name)].map((key) => rangeOp(oneKey(key)));
  const result = await commit(context, txnOf([], reads), options);
  const rate = given ?? rateIn(foundAt(result, 1)[0]);
  const last = arrivalIn(foundAt(result, 0)[0]);
  const now = Math.floor(context.host.clockMs());
  const { retryAfterMs } = decide(rate, last, now, { n: 1, reserve: 1 });
  // A refusal reports the state as it is, and the whole burst is refused unless nothing is in use.
  const whole = decide(rate, last, now, { n: rate.burst, reserve: rate.burst });
  const { remaining, resetMs } = whole.ok ? { remaining: rate.burst, resetMs: 0 } : whole;
  return { remaining, limit: rate.limit, retryAfterMs: remaining > 0 ? 0 : retryAfterMs, resetMs, revision: result.revision };
}

// The rest mirrors private functions of limit.ts.

interface Usage extends Arrival {
  readonly under?: readonly [atMs: number, limit: number, perMs: number] | undefined;
}

function decide(rate: Rate, last: Usage | undefined, now: number, { n, reserve }: { readonly n: number; readonly reserve: number }) {
  const known = last?.under !== undefined && last.under[0] <= now + SKEW_MS_MAX ? last.under : undefined;
  const [writtenMs, limit, perMs] = known ?? [now, rate.limit, rate.perMs];
  const atMs = Math.max(now, writtenMs);
  const answer = take(rate, last && rescale(last, writtenMs, { limit, perMs }, rate), atMs, n, reserve);
  return { ...answer, retryAfterMs: answer.retryAfterMs + atMs - now };
}

function ruleKey(name: string): Bytes {
  return ascii(`${prefixOf("limits", name)}.rule`);
}

function subjectKey(name: string, subject: string): Bytes {
  return ascii(prefixOf("limits", name) + segmentOf(subject, "subject").replace(/^\./, "%2E"));
}

function arrivalIn(kv: KeyValue | undefined): Usage | undefined {
  if (kv === undefined) return undefined;
  const usage = storedIn<Usage>(kv, "the data of a limit", ["tat", "part"]);
  const { under } = usage;
  const isValid = Array.isArray(under) && under.length === 3 && under.every((one) => Number.isSafeInteger(one) && one > 0);
  return isValid ? usage : { ...usage, under: undefined };
}

function rateIn(kv: KeyValue | undefined): Rate {
  if (kv === undefined) throw errConflict("this limit has no rule: set one, or send one with the request");
  return rateOf(storedIn<{ limit: number; per: number; burst: number }>(kv, "the data of a limit", ["limit", "per", "burst"]));
}
