/** Operations for rate limits: see core/recipes/counters/limit.ts. */
import * as z from "zod";
import { errLimited, errNoSuch } from "../../../errors.ts";
import { type Rate, rateOf } from "../../../recipes/counters/gcra.ts";
import { declaredAt } from "../../../recipes/declare.ts";
import { type Taken, limitRule, setLimit } from "../../../recipes/counters/limit.ts";
import { prefixOf } from "../../../recipes/names.ts";
import { idempotencyKey } from "../framework/conditions.ts";
import { manages } from "../framework/callers.ts";
import { durationField, nameParam } from "../framework/fields.ts";
import { type ReplyDoc, operation } from "../framework/operation.ts";
import { problemReply } from "../../http/problem.ts";
import type { ApiReply } from "../../http/exchange.ts";
import { etagOf, json } from "../framework/reply.ts";
import type { V1Services } from "../framework/services.ts";
import { LimitTakes, authorOf, takenIn } from "./limit-takes.ts";
import { ruleInQuery } from "./limit-subjects.ts";
import { sharingOf } from "./shared-writes.ts";
import { GROUPS } from "./operation-groups.ts";
import { withUnit } from "../../../recipes/durations.ts";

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

/** Pending decisions of each member. */
const pendingTakes = new WeakMap<V1Services, LimitTakes>();

function takesOf(services: V1Services): LimitTakes {
  let takes = pendingTakes.get(services);
  if (takes === undefined) pendingTakes.set(services, (takes = new LimitTakes(services.scheduler)));
  return takes;
}

const take = operation("POST", "/v1/limits/{name}/{subject}", () => ({
  group: GROUPS.limits,
  repeat: "note",
  runsAtLeader: () => true,
  summary:
    "Takes from the limit of a subject. Returns 429 if the limit is reached; `retryAfterMs` is the time after which the same request is allowed.",
  description: "Uses the rule in the query, or otherwise the stored rule. A refused request does not count.",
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
    const { query, headers, context, services } = call;
    const { name, subject } = call.params;
    const { n, reserve } = query;
    const rule = ruleInQuery(query);
    const rate = rule && rateOf(rule);
    // A caller that may only take must not override the rule.
    const mayOverride = (): Promise<boolean> => manages(call, prefixOf("limits", name));
    const terms = {
      subject,
      n,
      reserve,
      rate,
      mayOverride,
      idempotencyKey: headers["idempotency-key"],
      author: authorOf(call),
      ...sharingOf(call),
    };
    return takenReply(await takesOf(services).take(context, name, terms, call), query);
  },
  replay: ({ query }, { note, revision }) => takenReply(takenIn(note, revision), query),
}));

function takenReply(taken: Taken, query: { readonly reserve?: number | undefined; readonly for: number }): ApiReply {
  const fields = limitHeaders(taken);
  const { retryAfterMs, remaining, limit, resetMs, revision } = taken;
  if (!taken.ok) return problemReply(errLimited({ retryAfterMs, remaining, limit, resetMs, revision }), fields);
  const spend = query.reserve === undefined ? {} : { spendWithinMs: query.for };
  return json(200, { taken: taken.taken, remaining, limit, resetMs, ...spend }, revision, fields);
}

function limitHeaders({ limit, remaining, resetMs }: Taken): Readonly<Record<string, string>> {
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
