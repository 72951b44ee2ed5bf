/** Operations for rate limits: see core/recipes/counters/limit.ts. */
import * as z from "zod";
import { errContended, errLimited, errNothingThere, errPermissionDenied } from "../../../errors.ts";
import { type Rate, rateOf } from "../../../recipes/counters/gcra.ts";
import { withPermit } from "../../../recipes/permits.ts";
import { type Taken, limitRule, setLimit, takeFromLimit } from "../../../recipes/counters/limit.ts";
import { prefixOf } from "../../../recipes/names.ts";
import { idempotencyKey } from "../framework/conditions.ts";
import { manages } from "../framework/dispatch.ts";
import { durationField, nameParam } from "../framework/fields.ts";
import { type ReplyDoc, operation } from "../framework/operation.ts";
import { problemReply } from "../../http/problem.ts";
import { etagOf, json } from "../framework/reply.ts";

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

const take = operation({
  method: "POST",
  path: "/v1/limits/{name}/{subject}",
  tag: "limits",
  repeat: "note",
  summary:
    "Takes from the limit of a subject. Returns 429 if the limit is reached; `retryAfterMs` is the time after which the same request is allowed.",
  description:
    "Uses the rule in the query, or otherwise the stored rule. A refused request does not count. Also returns 429, with the code `contended`, if there are too many concurrent requests for this subject.",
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
    const {
      params: { name, subject },
      query,
      headers,
      context,
      signal,
    } = call;
    const { n, reserve, limit, per, burst } = query;
    const rule = limit === undefined || per === undefined ? undefined : { limit, per, burst };
    // A caller that may only take must not override the rule.
    if (rule !== undefined && !(await manages(call, prefixOf("limits", name)))) {
      const stored = await limitRule(context, name, { signal });
      if (stored !== null && !isSameRate(rateOf(rule), stored.rate)) throw errPermissionDenied();
    }
    const idempotency = headers["idempotency-key"];
    const decide = () => takeFromLimit(context, name, subject, { n, reserve, rule, idempotencyKey: idempotency, signal });
    // Decisions about one subject are made one after another, so that they do not fail each other's comparisons.
    const taken = await withPermit(call.services.host, `limit ${JSON.stringify([name, subject])}`, decide);
    const fields = limitHeaders(taken);
    const { retryAfterMs, remaining, limit: rate, resetMs, revision } = taken;
    const details = { retryAfterMs, remaining, limit: rate, resetMs, revision };
    if (taken.contended) return problemReply(errContended(details), fields);
    if (!taken.ok) return problemReply(errLimited(details), fields);
    const spend = reserve === undefined ? {} : { spendWithinMs: query.for };
    return json(200, { taken: taken.taken, remaining, limit: rate, resetMs, ...spend }, revision, fields);
  },
});

function isSameRate(a: Rate, b: Rate): boolean {
  return a.limit === b.limit && a.perMs === b.perMs && a.burst === b.burst;
}

function limitHeaders({ limit, remaining, resetMs }: Taken): Readonly<Record<string, string>> {
  return {
    "ratelimit-limit": String(limit),
    "ratelimit-remaining": String(remaining),
    "ratelimit-reset": String(Math.ceil(resetMs / 1_000)),
    "cache-control": "no-store",
  };
}

const setRule = operation({
  method: "PUT",
  path: "/v1/limits/{name}/.rule",
  tag: "limits",
  summary: "Sets the rule of a limit, for all its subjects.",
  params,
  body: ruleIn,
  replies: { 200: { description: "The rule is stored.", schema: z.object({ revision: z.int() }) } },
  handle: async ({ params: { name }, body, context, signal }) => {
    const { revision } = await setLimit(context, name, body, { signal });
    return json(200, { revision }, undefined, { etag: etagOf(revision) });
  },
});

const getRule = operation({
  method: "GET",
  path: "/v1/limits/{name}/.rule",
  tag: "limits",
  summary: "Returns the rule of a limit.",
  params,
  replies: { 200: { description: "The rule.", schema: ruleOut } },
  handle: async ({ params: { name }, context, request, signal }) => {
    const found = await limitRule(context, name, { signal });
    if (found === null) throw errNothingThere(request.path);
    const { rate, changed, revision } = found;
    return json(200, ruleToJson(rate, changed), revision, { etag: etagOf(changed), "cache-control": "no-cache" });
  },
});

function ruleToJson({ limit, perMs, burst }: Rate, revision: number): z.infer<typeof ruleOut> {
  return { limit, perMs, burst, revision };
}

export const limitOperations = [take, setRule, getRule] as const;
