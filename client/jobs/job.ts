/** The definition of a job: what starts it, and its handler. */
import { errBadField } from "../../core/errors.ts";
import type * as events from "../../core/recipes/push/subscription-events.ts";
import { checkMaxAttempts } from "../../core/recipes/push/target-settings.ts";
import { checkTimes } from "../../core/recipes/queues/schedule-times.ts";
import type { FullClient, ScheduleSpec } from "../full-client.ts";
import { type Target, checkTarget } from "../push/target.ts";
import type { GivenAs, IfGiven } from "../overloads.ts";
import { textEvents } from "../keys/text-events.ts";
import type { Txn } from "../keys/txn.ts";
import { type Codec, type StandardSchema, json, text } from "../keys/values.ts";
import { optionalMs } from "../../core/recipes/durations.ts";
import type { PushedMessage } from "../push/verify-delivery.ts";
import { refuseOtherValue, refuseUnknown } from "../../core/recipes/unknown-options.ts";

/** How a job is delivered. */
export interface JobOptions extends Pick<Target, "concurrency" | "rate" | "backoff" | "maxAttempts"> {
  /** Time after which an attempt has failed, with a unit: at most `1h`, or `15m` if the store runs on Workers. Default `15m`. */
  timeout?: string | undefined;
}

/** When a job runs. Set either `cron` or `every`. */
export interface JobSchedule extends Pick<ScheduleSpec, "cron" | "tz" | "catchUp" | "overlap"> {
  /** Interval between runs, with a unit. At least `1s`. */
  every?: string;
}

/** What every handler receives. */
export interface JobContext {
  /** The client of the application. */
  readonly q: FullClient;
  /** The delivery, with its `webhookId` and the number of `deliveries`. */
  readonly message: PushedMessage<unknown>;
  /** The signal of the request. On platforms that report disconnections, it fires when the attempt times out. */
  readonly signal: AbortSignal;
  /** Starts a transaction that also acknowledges the message, so its writes happen once. Commit only one, as the last step. */
  readonly txn: () => Txn;
}

/** Runs a job. Its result is awaited, and then ignored. */
// oxlint-disable-next-line typescript/no-explicit-any -- with `unknown`, returning `jobs.other.enqueue()` makes the type of `jobs` circular
type JobHandler<Trigger> = (context: JobContext & Trigger) => any;

/** The events of each kind of source. */
interface SourceEvents {
  /** A key was written or deleted. */
  prefix: events.KeyPutEvent<string> | events.KeyDeleteEvent<string>;
  /** An event was published. */
  topic: events.TopicPublishedEvent<string>;
  /** An instance became usable or unusable. */
  service: events.ServiceEvent;
  /** Values were published or deleted. */
  config: events.ConfigChangedEvent<string>;
  /** The leader has changed. */
  election: events.ElectionChangedEvent<string>;
  /** A message became a dead letter. */
  dead: events.MessageDeadEvent<string>;
}

/** What a job with the option `on` receives from its source. Keys and values are text. */
export type JobEvent<Source> = Source extends unknown ? SourceEvents[keyof Source & keyof SourceEvents] | events.ResetEvent : never;

/** The result of `job`, for `defineJobs`. `In` is what `enqueue` takes. */
export interface JobDefinition<In = never> {
  /** Settings of its push target. */
  readonly target: JobOptions;
  /** Its schedule, if it has one. */
  readonly schedule: JobSchedule | undefined;
  /** The source of its subscription, if it has one. */
  readonly source: events.SubscriptionSource | undefined;
  /** Encodes and validates its messages. */
  readonly codec: Codec<unknown, In>;
  /** Calls the handler. */
  readonly run: (context: JobContext) => unknown;
}

/** Like the messages of a schedule, those of a job without input are empty. */
const noInput: Codec<unknown> = {
  encode: (value) => {
    if (value !== undefined) throw errBadField("input", "the job takes no input: give it a schema as the option input");
    return text.encode("");
  },
  decode: () => undefined,
};

/**
 * Defines a job that runs for each `enqueue`. The schema validates the input then, and again before the handler runs.
 * @example
 * ```ts
 * import { job } from "quorate-client";
 * import * as z from "zod";
 *
 * const ship = job({ input: z.object({ id: z.string() }) }, async ({ input, txn }) => {
 *   await txn().put(`orders/${input.id}`, "shipped").commit();
 * });
 * ```
 */
export function job<In, Out>(
  options: JobOptions & { input: StandardSchema<In, Out> },
  handler: JobHandler<{ input: Out }>,
): JobDefinition<In>;
/**
 * Defines a job that runs for each change of a source.
 * @example
 * ```ts
 * import { job } from "quorate-client";
 *
 * const audit = job({ on: { prefix: "users/" } }, ({ event }) => console.log(event));
 * ```
 */
export function job<Source extends events.SubscriptionSource>(
  options: JobOptions & { on: Source },
  handler: JobHandler<{ event: JobEvent<Source> }>,
): JobDefinition;
/**
 * Defines a job without input, which runs on its schedule, if it has one, and for each `enqueue`. `scheduledAt` is in ms since 1970.
 * After `enqueue`, it is the time of the delivery.
 * @example
 * ```ts
 * import { job } from "quorate-client";
 *
 * const nightly = job({ cron: "0 3 * * *" }, () => console.log("It is 03:00 UTC"));
 * ```
 */
export function job(options: JobOptions & JobSchedule, handler: JobHandler<{ scheduledAt: number }>): JobDefinition<void>;
/** @hidden Makes the compiler name the wrong option: see client/overloads.ts. */
export function job<Given, In, Out, Source extends events.SubscriptionSource>(
  options: GivenAs<
    Given,
    { input: unknown },
    JobOptions & { input: StandardSchema<In, Out> },
    IfGiven<Given, { on: unknown }, JobOptions & { on: Source }, JobOptions & JobSchedule>
  >,
  handler: JobHandler<
    IfGiven<
      Given,
      { input: unknown },
      { input: Out },
      IfGiven<Given, { on: unknown }, { event: JobEvent<Source> }, { scheduledAt: number }>
    >
  >,
): JobDefinition<void>;
/** Splits the options into those of the target and those of the trigger. @throws QuorateError `badField` */
export function job(
  options: JobOptions & JobSchedule & { input?: StandardSchema; on?: events.SubscriptionSource },
  handler: (context: never) => unknown,
): JobDefinition<unknown> {
  refuseUnknown("a job", options, [
    "input",
    "on",
    "timeout",
    "concurrency",
    "rate",
    "backoff",
    "maxAttempts",
    "cron",
    "every",
    "tz",
    "catchUp",
    "overlap",
  ]);
  const { input, on, timeout = "15m", concurrency, rate, backoff, maxAttempts, ...schedule } = options;
  if (typeof handler !== "function") throw errBadField("handler", "a job needs options and a handler: job({}, handler)");
  const { cron, every } = schedule;
  if ([input, on, cron, every].filter((one) => one !== undefined).length > 1)
    throw errBadField("options", "a job can have only one of input, on, cron and every");
  checkTarget({ timeout, rate, backoff });
  optionalMs(every, "every");
  const isScheduled = (cron ?? every) !== undefined;
  const [unused] = Object.entries(schedule).find(([, value]) => value !== undefined) ?? [];
  if (!isScheduled && unused !== undefined)
    throw errBadField(unused, `${unused} has no effect without cron or every: remove it, or add a schedule`);
  if (isScheduled) checkTimes(schedule);
  refuseOtherValue("catchUp", schedule.catchUp, ["none", "one", "all"]);
  refuseOtherValue("overlap", schedule.overlap, ["allow", "skip"]);
  return {
    target: { timeout, concurrency, rate, backoff, maxAttempts: checkMaxAttempts(maxAttempts) },
    schedule: isScheduled ? schedule : undefined,
    source: on,
    codec: input ? json(input) : on ? textEvents : noInput,
    run: (context) => {
      const { value, scheduledAt = Math.floor(context.q.host.clockMs()) } = context.message;
      const trigger = input ? { input: value } : on ? { event: value } : { scheduledAt };
      return handler(Object.assign(context, trigger) as never); // the overloads pair each trigger with its handler
    },
  };
}
