/** Operations for rate limits: see core/recipes/counters/limit.ts. */
import * as z from "zod";
import type { Bytes } from "../../../bytes/bytes.ts";
import { errLimited, errNoSuch, isReason } from "../../../errors.ts";
import { limitRule, setLimit, subjectKey } from "../../../recipes/counters/limit.ts";
import { declaredAt } from "../../../recipes/declare.ts";
import { withUnit } from "../../../recipes/durations.ts";
import { prefixOf } from "../../../recipes/names.ts";
import type { Rate } from "../../../store/counters/gcra.ts";
import { type Verdict, parseTaken } from "../../../store/counters/limit-usage.ts";
import type { ApiReply } from "../../http/exchange.ts";
import { problemReply } from "../../http/problem.ts";
import { manages, managesLocally } from "../framework/callers.ts";
import { idempotencyKey } from "../framework/conditions.ts";
import { durationField, nameParam } from "../framework/fields.ts";
import { type ReplyDoc, operation } from "../framework/operation.ts";
import { etagOf, json } from "../framework/reply.ts";
import { deliver, isDuringHold } from "./counter-commands.ts";
import { rateInQuery } from "./limit-subjects.ts";
import { takeOrRefuse } from "./limit-takes.ts";
import { GROUPS } from "./operation-groups.ts";

const params = z.object({ name: nameParam });
const countParam = z.coerce.number().pipe(z.int().min(1));

const ruleOut = z.object({
  limit: z.int(),
  perMs: z.int(),
  burst: z.int().describe("Number allowed at once."),
  revision: z.int(),
});

const ruleIn = z.strictObject({
  limit: z.int().min(1).describe("Number allowed in each period."),
  per: durationField.describe('Length of the period, such as "1m".'),
  burst: z.int().min(1).optional().describe("Number allowed at once. Default: `limit`."),
});

const LIMIT_HEADERS: NonNullable<ReplyDoc["headers"]> = {
  "ratelimit-limit": "`limit` of the rule.",
  "ratelimit-remaining": "Number that would still be allowed now.",
  "ratelimit-reset": "Seconds until the full burst is available again.",
};

const take = operation("POST", "/v1/limits/{name}/{subject}", () => ({
  group: GROUPS.limits,
  repeat: "decision",
  runsAtLeader: isDuringHold,
  summary:
    "Takes from the limit of a subject. Returns 429 if the limit is reached; `retryAfterMs` is the time after which the same request is allowed.",
  description:
    "Uses the rule in the query, or otherwise the stored rule. Rules with different periods count separately. A refused request does not count, and is not recorded for its idempotency key.",
  params: z.object({ name: nameParam, subject: nameParam }),
  query: z.object({
    n: countParam.default(1).describe("Number to take. Default: 1."),
    reserve: countParam.optional().describe("Take up to this number in advance, to use without further requests."),
    for: durationField.default(1_000).describe("Time in which to use what was reserved. The rest is lost."),
    limit: countParam.optional().describe("Number allowed in each period. Default: the stored rule."),
    per: durationField.optional().describe("Length of the period. Required with `limit`."),
    burst: countParam.optional().describe("Number allowed at once. Default: `limit`."),
  }),
  headers: z.object({ "idempotency-key": idempotencyKey }),
  replies: {
    200: {
      description: "The request is allowed.",
      schema: z.object({
        taken: z.int(),
        remaining: z.int(),
        limit: z.int().describe("`limit` of the rule."),
        resetMs: z.int().describe("Time until the full burst is available again."),
        spendWithinMs: z.int().optional().describe("Time in which to use what was reserved, counted from the request."),
      }),
      headers: LIMIT_HEADERS,
    },
  },
  handle: async (call) => {
    const { query } = call;
    const { name, subject } = call.params;
    const { n, reserve } = query;
    const rate = rateInQuery(query);
    const key = subjectKey(name, subject);
    const dedup = () => ({ kind: "limits", name, request: [subject, n, reserve, rate] });
    const format = (note: Bytes, revision: number): ApiReply => takenReply(parseTaken(note), revision, query);
    const run = (mayOverride: boolean) =>
      deliver(call, { command: { kind: "take", key, n, reserve: reserve ?? n, rate, mayOverride }, dedup, format }, takeOrRefuse);
    // A caller that may only take must not override the stored rule.
    const mayOverride = rate !== null && managesLocally(call, prefixOf("limits", name));
    try {
      return await run(mayOverride);
    } catch (error) {
      const mayBeStale = rate !== null && !mayOverride && isReason(error, "permissionDenied");
      if (mayBeStale && (await manages(call, prefixOf("limits", name)))) return run(true);
      throw error;
    }
  },
}));

function takenReply(taken: Verdict, revision: number, query: { readonly reserve?: number | undefined; readonly for: number }): ApiReply {
  const fields = limitHeaders(taken);
  const { retryAfterMs, remaining, limit, resetMs } = taken;
  if (!taken.ok) return problemReply(errLimited({ retryAfterMs, remaining, limit, resetMs, revision }), fields);
  const spend = query.reserve === undefined ? {} : { spendWithinMs: query.for };
  return json(200, { taken: taken.taken, remaining, limit, resetMs, ...spend }, revision, fields);
}

function limitHeaders({ limit, remaining, resetMs }: Verdict): Readonly<Record<string, string>> {
  return {
    "ratelimit-limit": String(limit),
    "ratelimit-remaining": String(remaining),
    "ratelimit-reset": String(Math.ceil(resetMs / 1_000)),
    "cache-control": "no-store",
  };
}

const setRule = operation("PUT", "/v1/limits/{name}/.rule", () => ({
  group: GROUPS.limits,
  summary: "Sets the rule of a limit, for all its subjects.",
  params,
  body: ruleIn,
  replies: { 200: { description: "The rule is stored.", schema: z.object({ revision: z.int() }) } },
  handle: async ({ params: { name }, body, context, signal }) => {
    const { revision } = await setLimit(context, name, { ...body, per: withUnit(body.per) }, { signal });
    return ruleSetReply(revision);
  },
  replay: (_, recorded) => ruleSetReply(declaredAt(recorded)),
}));

function ruleSetReply(revision: number): ApiReply {
  return json(200, { revision }, undefined, { etag: etagOf(revision) });
}

const getRule = operation("GET", "/v1/limits/{name}/.rule", () => ({
  group: GROUPS.limits,
  summary: "Returns the rule of a limit.",
  params,
  replies: { 200: { description: "The rule.", schema: ruleOut } },
  handle: async ({ params: { name }, context, signal }) => {
    const found = await limitRule(context, name, { signal });
    if (found === null) throw errNoSuch(`the limit ${JSON.stringify(name)} has no stored rule`);
    const { rate, changed, revision } = found;
    return json(200, ruleToJson(rate, changed), revision, { etag: etagOf(changed), "cache-control": "no-cache" });
  },
}));

function ruleToJson({ limit, perMs, burst }: Rate, revision: number): z.infer<typeof ruleOut> {
  return { limit, perMs, burst, revision };
}

export const limitOperations = [take, setRule, getRule] as const;
