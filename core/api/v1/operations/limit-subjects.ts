/** Operations that read and reset the rate limit of one subject: see core/recipes/counters/limit.ts. */
import * as z from "zod";
import { checkRead } from "../../../access/authorised-member.ts";
import { errBadField, errPermissionDenied } from "../../../errors.ts";
import { resetLimit, subjectKey } from "../../../recipes/counters/limit.ts";
import { oneKey } from "../../../recipes/requests.ts";
import { timestampMs } from "../../../recipes/timestamps.ts";
import { type Rate, checkRate } from "../../../store/counters/gcra.ts";
import { ruleKeyOf } from "../../../store/counters/limit-usage.ts";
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
  handle: async ({ params: { name, subject }, query, caller, member, services }) => {
    const rate = rateInQuery(query);
    const key = subjectKey(name, subject);
    await member.readBarrier();
    const { auth, counters, revision } = services.member.store;
    for (const one of [key, ruleKeyOf(key)]) checkRead(auth, caller, oneKey(one));
    const now = timestampMs(services.host);
    const plan = (n: number) => counters.planTake({ kind: "take", key, n, reserve: n, rate, mayOverride: true }, now);
    const one = plan(1);
    const { limit, burst } = one.rate;
    // A refusal reports the state as it is, and the whole burst is refused unless nothing is in use.
    const whole = plan(burst).verdict;
    const { remaining, resetMs } = whole.ok ? { remaining: burst, resetMs: 0 } : whole;
    return json(200, { remaining, limit, retryAfterMs: one.verdict.retryAfterMs, resetMs, revision }, revision);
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
    if (!(await manages(call, prefixOf("limits", name)))) throw errPermissionDenied();
    await resetLimit(call.context, name, subject, { signal: call.signal });
    return empty(204);
  },
}));

export const limitSubjectOperations = [read, reset] as const;

/** The rule in a query; null if it has none. @throws QuorateError badField */
export function rateInQuery({ limit, per, burst }: Partial<Record<"limit" | "per" | "burst", number | undefined>>): Rate | null {
  if (limit !== undefined && per !== undefined) return checkRate({ limit, perMs: per, burst: burst ?? limit }, withUnit(per));
  if ((limit ?? per ?? burst) === undefined) return null;
  const missing = limit === undefined ? "limit" : "per";
  throw errBadField(missing, `${missing}: is required for a rule in the query`);
}
