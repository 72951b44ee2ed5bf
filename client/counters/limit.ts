/** Rate limits, with one request for each call. See core/recipes/counters/limit.ts. */
import { isReason } from "../../core/errors.ts";
import type { AsOf, CallOptions, OnceOptions, ReadOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { checkCount, refuseUnknownInRule, setLimit as storeRule } from "../../core/recipes/counters/limit.ts";
import { type Rule, rateOf } from "../../core/recipes/counters/rule.ts";
import { withUnit } from "../../core/recipes/durations.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import { responseTimer } from "../../core/recipes/response-timer.ts";
import { type RecipeRetryOptions, errUnanswered } from "../../core/recipes/retry.ts";
import { within } from "../../core/recipes/scope.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";
import type { RateResult } from "../../core/store/counters/gcra.ts";
import { sendDelete } from "../operations/deletion.ts";
import { serverOf } from "../operations/operation.ts";
import { callOf, parseResponse, pathWith, sendRead } from "../wire/calls.ts";
import { alwaysRetried } from "../wire/request-id.ts";
import { changing, unlessRefused } from "./known-refusals.ts";

/** `until` limits retries, so a call whose deadline has already passed still gets this long. */
const LAST_ATTEMPT_MS = 1_000;

/** Options of `takeFromLimit`. */
export interface TakeOptions extends RecipeRetryOptions, OnceOptions {
  /** Tokens to take. Default 1. */
  n?: number | undefined;
  /** Reserve up to this many tokens, if available. They can be spent without further requests. */
  reserve?: number | undefined;
  /** Rule to apply. Default: the one that was set for the name. */
  rule?: Rule | undefined;
}

/** The result of `takeFromLimit`: whether the request is allowed, and what is left of the limit. */
export interface Taken extends RateResult {
  /** `limit` of the rule that was applied. */
  limit: number;
  /** Revision of the store when it decided. A take does not change it. */
  revision: number;
}

/** Options of `limitState`. */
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

/**
 * Takes tokens from a subject's rate limit. If too few are left, none is taken, and the result says when to retry. Until then, and for at
 * most a second, the process refuses the same call without a request, unless it has an `idempotencyKey`.
 *
 * If a response is lost, the request is retried, and counted once. The `retry` option of `connect` controls that.
 * @throws QuorateError `conflict` if there is no rule; `badField`
 */
export function takeFromLimit(context: RecipeContext, name: string, subject: string, options: TakeOptions = {}): Promise<Taken> {
  refuseUnknown("takeFromLimit", options, ["n", "reserve", "rule", "idempotencyKey", "signal", "until", "shouldRetry"]);
  refuseUnknownInRule(options.rule);
  return take(context, name, subject, options);
}

async function take(context: RecipeContext, name: string, subject: string, options: TakeOptions): Promise<Taken> {
  const store = serverOf(context, "takeFromLimit");
  const { n = 1, reserve = n, rule, idempotencyKey, signal, until = Infinity } = options;
  checkCount(n, "n");
  checkCount(reserve, "reserve");
  const { host } = context;
  const query = pathWith("", { n, reserve, ...(rule && { limit: rule.limit, per: withUnit(rateOf(rule).perMs), burst: rule.burst }) });
  const path = subjectPath(name, subject);
  const send = async (over: AbortSignal | undefined): Promise<Taken> => {
    const call = callOf<Taken>("POST", path + query, undefined, undefined, {
      ...alwaysRetried(host, idempotencyKey),
      batchable: true,
      decode: (body, headers: Pick<Headers, "get">) => ({
        ...parseResponse<Pick<Taken, "taken" | "remaining" | "resetMs" | "limit">>(body, "taken"),
        ok: true,
        retryAfterMs: 0,
        revision: Number(headers.get("quorate-revision")),
      }),
    });
    try {
      return await store.call(call, over);
    } catch (error) {
      if (!isReason(error, "limited")) throw error;
      const { remaining, resetMs, limit, retryAfterMs, revision } = error.details as unknown as Taken;
      return { ok: false, taken: 0, remaining, resetMs, limit, retryAfterMs, revision };
    }
  };
  const left = until - host.monotonicMs();
  return within(
    responseTimer(host),
    [signal],
    left === Infinity ? undefined : left > 0 ? left : LAST_ATTEMPT_MS,
    // A repeat with a key may be of a take that was granted.
    (over) => (idempotencyKey === undefined ? unlessRefused(context, { path, query, signal: over }, () => send(over)) : send(over)),
    () => {
      throw errUnanswered(host);
    },
  );
}

/** Reads what is left of a subject's rate limit, without taking from it. @throws QuorateError `conflict` if there is no rule; `badField` */
export function limitState(context: RecipeContext, name: string, subject: string, options: LimitStateOptions = {}): Promise<LimitState> {
  refuseUnknown("limiter.state", options, ["rule", "signal", "serializable", "minRevision"]);
  refuseUnknownInRule(options.rule);
  return readState(context, name, subject, options);
}

async function readState(context: RecipeContext, name: string, subject: string, options: LimitStateOptions): Promise<LimitState> {
  const rate = options.rule && rateOf(options.rule);
  const query = rate && { limit: rate.limit, per: withUnit(rate.perMs), burst: rate.burst };
  return sendRead<LimitState>(serverOf(context, "limitState"), subjectPath(name, subject), "remaining", options, query);
}

/**
 * Sets the rule of a name, at once for all subjects.
 * @returns the revision of its last change
 * @throws QuorateError `badField`
 */
export async function setLimit(context: RecipeContext, name: string, rule: Rule, options: CallOptions = {}): Promise<AsOf> {
  return changing(limitPath(name), storeRule(context, name, rule, options));
}

/** Makes the whole burst of a subject available again, under all rules of the name. A scoped token needs the verb `manage`. */
export async function resetLimit(context: RecipeContext, name: string, subject: string, options: CallOptions = {}): Promise<void> {
  refuseUnknown("limiter.reset", options, ["signal"]);
  const path = subjectPath(name, subject);
  return changing(path, sendDelete(context, serverOf(context, "resetLimit"), path, options));
}

/** Deletes the rule of a rate limit, and what all its subjects have taken. */
export async function deleteLimit(context: RecipeContext, name: string, options: CallOptions = {}): Promise<void> {
  refuseUnknown("limiter.delete", options, ["signal"]);
  const path = limitPath(name);
  return changing(path, sendDelete(context, serverOf(context, "deleteLimit"), `${path}.rule`, options));
}

const limitPath = (name: string): string => `/v1/limits/${segmentOf(name)}/`;

/** The marker byte, which the server ignores, keeps the subject `.rule` apart from the rule. A proxy may decode `%2E`. */
function subjectPath(name: string, subject: string): string {
  return limitPath(name) + segmentOf(subject, "subject").replace(/^\./, "%FF.");
}
