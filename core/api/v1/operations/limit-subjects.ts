/** Operations that read and reset the rate limit of one subject: see core/recipes/counters/limit.ts and limit-subject.ts. */
import * as z from "zod";
import type { Rule } from "../../../recipes/counters/gcra.ts";
import { errBadField, errPermissionDenied } from "../../../errors.ts";
import { resetLimit } from "../../../recipes/counters/limit.ts";
import { limitState } from "../../../recipes/counters/limit-subject.ts";
import { prefixOf } from "../../../recipes/names.ts";
import { manages } from "../framework/callers.ts";
import { durationField, nameParam } from "../framework/fields.ts";
import { operation } from "../framework/operation.ts";
import { empty, json } from "../framework/reply.ts";
import { GROUPS } from "./operation-groups.ts";
import { withUnit } from "../../../recipes/durations.ts";

const PATH = "/v1/limits/{name}/{subject}";
const params = z.object({ name: nameParam, subject: nameParam });
const countParam = z.coerce.number().pipe(z.int().min(1)).optional();

const read = operation("GET", PATH, () => ({
  group: GROUPS.limits,
  summary: "Returns what is left of the limit of a subject, without taking from it.",
  description: "Uses the rule in the query, or otherwise the stored rule. Returns 409 if there is neither.",
  params,
  query: z.object({
    limit: countParam.describe("Number allowed in each period. Default: the stored rule."),
    per: durationField.optional().describe("Length of the period. Required with `limit`."),
    burst: countParam.describe("Number allowed at once. Default: `limit`."),
  }),
  replies: {
    200: {
      description: "The current state.",
      schema: z.object({
        remaining: z.int().describe("Number that would be allowed now."),
        limit: z.int().describe("`limit` of the rule."),
        retryAfterMs: z.int().describe("Time until one is allowed; 0 if it is now."),
        resetMs: z.int().describe("Time until the full burst is available again."),
        revision: z.int(),
      }),
    },
  },
  handle: async ({ params: { name, subject }, query, context, signal }) => {
    const rule = ruleInQuery(query);
    const state = await limitState(context, name, subject, { rule, signal });
    return json(200, state, state.revision);
  },
}));

const reset = operation("DELETE", PATH, () => ({
  group: GROUPS.limits,
  summary: "Resets the limit of a subject, so that its full burst is available again.",
  params,
  replies: { 204: { description: "The subject is reset." } },
  replay: () => empty(204),
  handle: async (call) => {
    const { name, subject } = call.params;
    // A token for `take` also writes the subject's key, but must not reset it.
    if (!(await manages(call, prefixOf("limits", name)))) throw errPermissionDenied();
    await resetLimit(call.context, name, subject, { signal: call.signal });
    return empty(204);
  },
}));

export const limitSubjectOperations = [read, reset] as const;

/** The rule in a query; undefined if it has none. @throws QuorateError badField if it is incomplete */
export function ruleInQuery({ limit, per, burst }: Partial<Record<"limit" | "per" | "burst", number | undefined>>): Rule | undefined {
  if (limit !== undefined && per !== undefined) return { limit, per: withUnit(per), burst };
  if ((limit ?? per ?? burst) === undefined) return undefined;
  const missing = limit === undefined ? "limit" : "per";
  throw errBadField(missing, `${missing}: is required for a rule in the query`);
}
