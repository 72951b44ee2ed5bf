/** Reads and resets the rate limit of one subject, with one request each. See core/recipes/counters/limit.ts. */
import type { CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { rateOf } from "../../core/recipes/counters/gcra.ts";
import type { LimitState, LimitStateOptions } from "../../core/recipes/counters/limit-subject.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import { sendDelete } from "../operations/deletion.ts";
import { runOperation } from "../operations/operation.ts";
import { sendRead } from "../wire/calls.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";
import { refuseUnknownInRule } from "../../core/recipes/counters/limit.ts";
import { withUnit } from "../../core/recipes/durations.ts";

/** Reads what is left of a subject's rate limit, without taking from it. @throws QuorateError `conflict` if there is no rule; `badField` */
export function limitState(context: RecipeContext, name: string, subject: string, options: LimitStateOptions = {}): Promise<LimitState> {
  refuseUnknown("limiter.state", options, ["rule", "signal", "serializable", "minRevision"]);
  refuseUnknownInRule(options.rule);
  return runOperation("limitState", [context, name, subject, options], (store) => {
    const rate = options.rule && rateOf(options.rule);
    const query = rate && { limit: rate.limit, per: withUnit(rate.perMs), burst: rate.burst };
    return sendRead<LimitState>(store, subjectPath(name, subject), "remaining", options, query);
  });
}

/**
 * Makes the whole burst of a subject available again. A scoped token needs the verb `manage`.
 */
export function resetSubject(context: RecipeContext, name: string, subject: string, options: CallOptions = {}): Promise<void> {
  refuseUnknown("limiter.reset", options, ["signal"]);
  return runOperation("resetLimit", [context, name, subject, options], (store) =>
    sendDelete(context, store, subjectPath(name, subject), options),
  );
}

/** The marker byte, which the server ignores, keeps the subject `.rule` apart from the rule. A proxy may decode `%2E`. */
function subjectPath(name: string, subject: string): string {
  return `/v1/limits/${segmentOf(name)}/${segmentOf(subject, "subject").replace(/^\./, "%FF.")}`;
}
