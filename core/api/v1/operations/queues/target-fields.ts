/** A push target in requests and replies, for all operations that declare one. */
import * as z from "zod";
import { errBadField } from "../../../../errors.ts";
import type { Author } from "../../../../recipes/push/author.ts";
import { redacted, withQuery } from "../../../../recipes/push/target-access.ts";
import { type TargetSettings, checkedSettings } from "../../../../recipes/push/target-settings.ts";
import { type TargetPlan, type TargetState, planTarget } from "../../../../recipes/push/target.ts";
import { servicePrefix } from "../../../../recipes/registry/services.ts";
import { keysUnder } from "../../../../recipes/requests.ts";
import type { StoreView } from "../../../../store/store-view.ts";
import { accessProbe } from "../../../../access/previous-values.ts";
import { authorOf } from "../../../../access/schedule-author.ts";
import { contentTypeField, durationField, nameParam } from "../../framework/fields.ts";
import type { Call } from "../../framework/operation.ts";
import type { V1Services } from "../../framework/services.ts";
import { diagnoseTarget, refusalOf } from "../../../../leader/push-problems.ts";
import { readableSecrets } from "../../../../access/target-secrets.ts";

const DEFAULTS = { timeoutMs: 30_000, concurrency: 10, minMs: 1_000, maxMs: 3_600_000 };

export const secretField = z.string().describe("`whsec_` and 24 to 64 bytes in base64.");

export const targetIn = z.strictObject({
  url: z.string().optional().describe("URL that gets the messages. Set exactly one of `url`, `service` and `binding`."),
  service: nameParam.optional().describe("Registered service. A healthy instance is picked for each attempt."),
  binding: z.string().optional().describe("Service binding of the Worker."),
  path: z.string().optional().describe("Path at the service or binding, beginning with a slash."),
  timeout: durationField.optional().describe("Time for each attempt, at most 1h, or 15m on Workers. Default: 30s."),
  concurrency: z.int().optional().describe("Requests at the same time, at most 1000. Default: 10."),
  rate: z
    .strictObject({ limit: z.int().min(1), per: durationField })
    .optional()
    .describe("Attempts in each period, of which all may be made at once. Default: no limit."),
  backoff: z
    .strictObject({ min: durationField.optional(), max: durationField.optional() })
    .optional()
    .describe("Time until a retry, which doubles from `min` to `max`. Default: 1s to 1h."),
  maxAttempts: z
    .int()
    .optional()
    .describe("Attempts until a message becomes a dead letter, unless the queue sets `maxDeliveries`. Default: enough to retry for a day."),
  contentType: contentTypeField.optional().describe("Content type of the requests. Default: JSON, text or bytes, by their content."),
  protocol: z.enum(["jobs"]).optional().describe("`jobs`: only a reported outcome acknowledges a message. Default: any 2xx response does."),
  headers: z.record(z.string(), z.string()).optional().describe("Further request headers, such as credentials. They are never returned."),
  secret: secretField.optional().describe("Signing secret: `whsec_` and 24 to 64 bytes in base64. Default: generated once, and kept."),
});
export type TargetIn = z.output<typeof targetIn>;

export const targetOut = z.object({
  queue: z.string(),
  url: z.string().optional().describe("Its query, like that of `path`, is `?redacted` unless the caller manages the queue."),
  service: z.string().optional(),
  binding: z.string().optional(),
  path: z.string().optional(),
  timeoutMs: z.int(),
  concurrency: z.int(),
  rate: z.object({ limit: z.int(), perMs: z.int() }).optional(),
  backoff: z.object({ minMs: z.int(), maxMs: z.int() }),
  maxAttempts: z.int().optional(),
  contentType: z.string().optional(),
  protocol: z.enum(["jobs"]).optional(),
  paused: z.boolean(),
  lastError: z
    .object({
      at: z.int().describe("In milliseconds since 1970."),
      status: z.int().nullable().describe("null if there was no response."),
      error: z.string(),
      id: z.string().describe("ID of the message."),
    })
    .nullable()
    .describe("The last attempt that failed, even if later ones succeeded."),
  problem: z.string().nullable().describe("Why it has stopped or keeps failing; null if it works or is only paused."),
  failingSince: z.int().optional().describe("Set if it runs but keeps failing: the first failure, in milliseconds since 1970."),
  by: z.string().optional().describe("User whose permissions it runs with, if authentication is on."),
  revision: z.int().describe("Revision of its last declaration."),
});

/** @param viewer the store with the caller's permissions. Without it, the query is redacted */
export function targetToJson(services: V1Services, target: TargetState, viewer?: StoreView): z.infer<typeof targetOut> {
  const { queue, settings, paused, lastError, author, revision } = target;
  const secrets = viewer && readableSecrets(viewer, queue);
  const shown = secrets === undefined ? redacted(settings) : withQuery(settings, secrets.access?.query);
  return { queue, ...shown, paused, lastError, ...diagnoseTarget(services, target), by: author.by, revision };
}

/** The author that the server records for the writes of this call. */
export function authorOfCall({ caller, services }: Call): Author {
  return authorOf(caller, services.member.store.auth);
}

/**
 * Checks a target, and returns its declaration as a part of a transaction. The transaction must have `recordOps`, and its operation a
 * `replay`: otherwise the whole reply would be recorded, with the secret.
 * @throws QuorateError badField, permissionDenied, unsupported
 */
export async function planTargetOf(call: Call, queue: string, target: TargetIn): Promise<TargetPlan> {
  const { context, member, services, signal } = call;
  const settings = settingsOf(target);
  const timeoutMsMax = services.outbound?.timeoutMsMax ?? Infinity;
  if (settings.timeoutMs > timeoutMsMax)
    throw errBadField("timeout", `timeout: must be at most ${timeoutMsMax / 60_000}m on this platform`);
  const { secret, headers } = target;
  const plan = await planTarget(context, queue, { settings, secret, headers, author: authorOfCall(call) }, { signal });
  if (settings.service !== undefined) member.store.range(accessProbe(keysUnder(servicePrefix(settings.service))));
  const refusal = refusalOf(services, settings);
  const field = (["url", "service", "binding"] as const).find((one) => settings[one] !== undefined)!;
  if (refusal !== undefined) throw errBadField(field, `${field}: ${refusal}`);
  return plan;
}

function settingsOf({ timeout, concurrency, rate, backoff = {}, secret: _, headers: _headers, ...rest }: TargetIn): TargetSettings {
  // A default must not contradict the bound that was given.
  const { min: minMs = Math.min(DEFAULTS.minMs, backoff.max || Infinity), max: maxMs = Math.max(DEFAULTS.maxMs, minMs) } = backoff;
  return checkedSettings({
    ...rest,
    timeoutMs: timeout ?? DEFAULTS.timeoutMs,
    concurrency: concurrency ?? DEFAULTS.concurrency,
    rate: rate && { limit: rate.limit, perMs: rate.per },
    backoff: { minMs, maxMs },
  });
}
