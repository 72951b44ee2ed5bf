/** Rate limits, decided with one request. See core/recipes/counters/limit.ts. */
import { isQuorateError } from "../../core/errors.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { type TakeOptions, type Taken, checkCount, refuseUnknownInRule } from "../../core/recipes/counters/limit.ts";
import { rateOf } from "../../core/recipes/counters/gcra.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import { responseTimer } from "../../core/recipes/response-timer.ts";
import { errUnanswered } from "../../core/recipes/retry.ts";
import { within } from "../../core/recipes/scope.ts";
import { runOperation } from "../operations/operation.ts";
import { parseResponse, callOf, pathWith } from "../wire/calls.ts";
import { alwaysRetried } from "../wire/request-id.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";
import { withUnit } from "../../core/recipes/durations.ts";

/** `until` limits retries, so a call whose deadline has already passed still gets this long. */
const LAST_ATTEMPT_MS = 1_000;

/**
 * Takes tokens from a subject's rate limit. If too few are left, none is taken, and the result says when to retry.
 *
 * If a response is lost, the request is retried, and counted once. With etcd, that needs an `idempotencyKey`;
 * without one the tokens may be counted twice, but are never undercounted.
 *
 * To control retries with a Quorate server, use the `retry` option of `connect`. `shouldRetry` is for etcd.
 * @throws QuorateError `conflict` if there is no rule; `badField`
 */
export function takeFromLimit(context: RecipeContext, name: string, subject: string, options: TakeOptions = {}): Promise<Taken> {
  refuseUnknown("takeFromLimit", options, ["n", "reserve", "rule", "idempotencyKey", "signal", "until", "shouldRetry"]);
  refuseUnknownInRule(options.rule);
  return runOperation("takeFromLimit", [context, name, subject, options], async (store) => {
    const { n = 1, reserve = n, rule, idempotencyKey, signal, until = Infinity } = options;
    checkCount(n, "n");
    checkCount(reserve, "reserve");
    const given = rule && { limit: rule.limit, per: withUnit(rateOf(rule).perMs), burst: rule.burst };
    const path = `/v1/limits/${segmentOf(name)}/${segmentOf(subject, "subject").replace(/^\./, "%2E")}`;
    const call = callOf<Taken>("POST", pathWith(path, { n, reserve, ...given }), undefined, undefined, {
      ...alwaysRetried(context.host, idempotencyKey),
      batchable: true,
      decode: (body, headers: Pick<Headers, "get">) => ({
        ...parseResponse<Pick<Taken, "taken" | "remaining" | "resetMs" | "limit">>(body, "taken"),
        ok: true,
        retryAfterMs: 0,
        contended: false,
        revision: Number(headers.get("quorate-revision")),
      }),
    });
    const { host } = context;
    const left = until - host.monotonicMs();
    try {
      return await within(
        responseTimer(host),
        [signal],
        left === Infinity ? undefined : left > 0 ? left : LAST_ATTEMPT_MS,
        (over) => store.call(call, over),
        () => {
          throw errUnanswered(host);
        },
      );
    } catch (error) {
      if (!isQuorateError(error) || !(error.reason === "limited" || error.reason === "contended")) throw error;
      const details = error.details as unknown as Pick<Taken, "remaining" | "resetMs" | "limit" | "retryAfterMs" | "revision">;
      const { remaining, resetMs, limit, retryAfterMs, revision } = details;
      return { ok: false, taken: 0, remaining, resetMs, limit, retryAfterMs, revision, contended: error.reason === "contended" };
    }
  });
}
