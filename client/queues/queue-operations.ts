/** Queues, with one request per operation for any number of messages. See core/recipes/queues/queue.ts. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import type { AsOf, CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import type { EnqueueOptions } from "../../core/recipes/queues/queue.ts";
import type { RejectOptions } from "../../core/recipes/queues/queue-flight.ts";
import { type Message, type TakeMessagesOptions, type TakenMessages, waitForMessages } from "../../core/recipes/queues/queue-take.ts";
import { withRetries } from "../../core/recipes/retry.ts";
import { within } from "../../core/recipes/scope.ts";
import { type BytesMessage, bytesOf } from "../wire/v1-messages.ts";
import type { Call } from "../wire/wire.ts";
import { resumedCall } from "../transport/resumed-call.ts";
import { runOperation } from "../operations/operation.ts";
import { parseResponse, callOf, pathWith } from "../wire/calls.ts";
import { asBytes } from "../operations/as-bytes.ts";
import { pollOnce } from "../operations/polls.ts";
import { sendAcknowledgement } from "./queue-acks.ts";
import { sendMessages } from "./queue-puts.ts";
import { alwaysRetried, retriedIfRecognized } from "../wire/request-id.ts";
import { withUnit } from "../../core/recipes/durations.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";

/** Longest poll of a store that may hibernate, since a poll keeps it awake. A busy queue still needs one request for each take. */
const AWAKE_POLL_MS = 1_000;

type Head = Pick<Headers, "get">;

/** Returns the path of a queue in the v1 API. @throws QuorateError `badField` */
export function queuePath(name: string): string {
  return `/v1/queues/${segmentOf(name)}`;
}

function revisionIn(headers: Head): number {
  return Number(headers.get("quorate-revision"));
}

/**
 * Adds messages, all or none.
 * @returns their IDs, in the order of the bodies
 * @throws QuorateError `badField`; `queueFull`
 */
export async function enqueue(
  context: RecipeContext,
  name: string,
  bodies: readonly Bytes[],
  options: EnqueueOptions = {},
): Promise<string[]> {
  refuseUnknown("enqueue", options, ["delayMs", "atMs", "priority", "group", "itemName", "idempotencyKey", "signal"]);
  const { delayMs: delay, atMs, priority, group, itemName: item, idempotencyKey, signal } = options;
  const encoded = bodies.map(asBytes);
  return runOperation("enqueue", [context, name, encoded, options], async (store) => {
    const at = atMs === undefined ? undefined : new Date(atMs).toISOString();
    const path = pathWith(`${queuePath(name)}/batch`, { delay: withUnit(delay), at, priority, group, item });
    return sendMessages(store, context.host, { queue: name, path, bodies: encoded, idempotencyKey, itemName: item, signal });
  });
}

interface MessageMessage {
  readonly id: string;
  readonly body: BytesMessage;
  readonly deliveries: number;
  readonly priority: number;
  readonly group?: string;
  readonly receipt?: string;
}

function messageOf({ body, group, receipt, ...rest }: MessageMessage): Message {
  return { ...rest, body: bytesOf(body), group: group ?? null, receipt: receipt ?? null };
}

/**
 * Takes the available messages. If the response is lost, claimed messages are redelivered after their visibility timeout.
 * @throws QuorateError `badField`; `receiptExpired`, with the expired ones in `details.receipts`
 */
export async function takeMessages(context: RecipeContext, name: string, options: TakeMessagesOptions = {}): Promise<TakenMessages> {
  refuseUnknown("takeMessages", options, ["max", "visibilityMs", "consumer", "pop", "acknowledge", "signal"]);
  return runOperation("takeMessages", [context, name, options], (store) => store.call(takeCall(context, name, options, 0), options.signal));
}

/** Messages, and the earliest time at which they may have been claimed, on the host's monotonic clock. */
export interface TakenSince extends TakenMessages {
  readonly sinceMs: number;
}

/**
 * Takes messages, and waits if there are none.
 * @param until when to stop waiting, on the host's monotonic clock
 * @param grace if given, the signal of the options only ends the wait. Messages that are being claimed are still returned until this fires
 * @throws QuorateError as `takeMessages`; the signal's reason
 */
export async function takeUntil(
  context: RecipeContext,
  name: string,
  first: TakeMessagesOptions,
  until: number,
  grace?: AbortSignal,
): Promise<TakenSince> {
  const { host } = context;
  const { acknowledge: _, ...others } = first;
  const longestMs = (): number => ((hibernates(context) ?? until === Infinity) ? AWAKE_POLL_MS : Infinity);
  for (let options = first; ; options = others) {
    const taken = await pollOnce(context, { untilMs: until, signal: options.signal, longestMs }, (waitMs) =>
      takeOnce(context, name, options, waitMs, grace),
    );
    if (taken.messages.length > 0 || host.monotonicMs() >= until) return taken;
    // The recipe ran in the client and did not wait, or the store can sleep behind a watch.
    if (taken.afterMs === undefined || hibernates(context) === true) await whileEmpty(context, name, taken, until, options.signal);
  }
}

/** One request of `takeUntil`. */
async function takeOnce(
  context: RecipeContext,
  name: string,
  options: TakeMessagesOptions,
  waitMs: number,
  grace: AbortSignal | undefined,
): Promise<TakenSince & Partial<Taking>> {
  const { host } = context;
  const sentMs = host.monotonicMs();
  const taken: TakenMessages & Partial<Taking> = await runOperation(
    "takeMessages",
    [context, name, { ...options, signal: grace ?? options.signal }],
    (store) => {
      const call = takeCall(context, name, options, waitMs);
      if (grace === undefined || waitMs === 0) return store.call(call, grace ?? options.signal);
      return store.call(call, options.signal).catch((error: unknown) => {
        if (options.signal?.aborted !== true) throw error;
        // A repeat with the same request ID returns what the canceled request has claimed, or prevents it from claiming anything.
        const repeat = { ...call, path: call.path.replace(`wait=${withUnit(waitMs)}`, "wait=1ms"), waitMs: 1, lane: "release" } as const;
        return store.call(resumedCall(repeat, host.monotonicMs() - sentMs), grace);
      });
    },
  );
  return { ...taken, sinceMs: sentMs + (taken.afterMs ?? 0) };
}

/** See `HttpStore.hibernates`. */
const hibernates = ({ store }: RecipeContext): boolean | undefined => (store as { readonly hibernates?: boolean }).hibernates;

/** Waits until messages may be available, or the wait times out. */
function whileEmpty(
  context: RecipeContext,
  name: string,
  taken: TakenMessages,
  until: number,
  signal: AbortSignal | undefined,
): Promise<void> {
  const { host } = context;
  const waitMs = until === Infinity ? undefined : Math.max(0, Math.round(until - host.monotonicMs()));
  const wait = (over: AbortSignal): Promise<void> => {
    const args = [context, name, taken, over] satisfies Parameters<typeof waitForMessages>;
    // A long poll would keep a Durable Object awake, and a watch does not. Other servers wait in the next request.
    const watch = async (): Promise<void> => (hibernates(context) === true ? waitForMessages(...args) : undefined);
    return withRetries(context, () => runOperation("waitForMessages", args, watch), { signal: over, until });
  };
  return within(host, [signal], waitMs, wait, () => {});
}

type Taking = TakenMessages & { readonly afterMs: number };

function takeCall(
  { host }: RecipeContext,
  name: string,
  { max, visibilityMs: visibility, consumer, pop = false, acknowledge: done = [] }: TakeMessagesOptions,
  waitMs: number,
): Call<Taking> {
  const path = pathWith(`${queuePath(name)}/take`, {
    max,
    visibility: withUnit(visibility),
    consumer,
    ack: pop && "auto",
    wait: withUnit(waitMs || undefined),
  });
  const message = done.length === 0 ? undefined : { acknowledge: done };
  return callOf("POST", path, undefined, message, {
    // A store that does not recognize the retry takes the next messages. The first ones are then redelivered, unless they were popped.
    ...(pop ? retriedIfRecognized(host) : alwaysRetried(host)),
    lane: done.length > 0 ? "release" : "acquire",
    ...(waitMs > 0 && { waitMs }),
    decode: (body, headers: Head) => {
      const next = headers.get("quorate-next");
      return {
        messages: body === "" ? [] : parseResponse<MessageMessage[]>(body, 0).map(messageOf),
        nextAtMs: next === null ? null : Number(next),
        revision: revisionIn(headers),
        afterMs: Number(headers.get("quorate-waited")),
      };
    },
  });
}

/**
 * Acknowledges a message. Doing so again with the same receipt succeeds too, at least until an hour after its deadline. Calls
 * that are made at the same moment share a request.
 * @throws QuorateError `receiptExpired` if it is too late; `badField`
 */
export async function acknowledge(context: RecipeContext, name: string, receipt: string, options: CallOptions = {}): Promise<AsOf> {
  refuseUnknown("acknowledge", options, ["signal"]);
  return runOperation("acknowledge", [context, name, receipt, options], (store) =>
    sendAcknowledgement(store, `${queuePath(name)}/ack`, receipt, options.signal),
  );
}

/**
 * Extends a message's visibility timeout, counted from now. If you retry because the response was lost, count from the first call.
 * @returns the new receipt, which replaces the old one @throws QuorateError `receiptExpired`; `badField`
 */
export async function extendMessage(
  context: RecipeContext,
  name: string,
  receipt: string,
  visibilityMs: number,
  options: CallOptions = {},
): Promise<string> {
  refuseUnknown("extendMessage", options, ["signal"]);
  return runOperation("extendMessage", [context, name, receipt, visibilityMs, options], async (store) => {
    const call = callOf<{ receipt: string }>("POST", `${queuePath(name)}/extend`, "receipt", {
      receipt,
      visibility: withUnit(visibilityMs),
    });
    return (await store.call({ ...call, lane: "renew" }, options.signal)).receipt;
  });
}

/** Returns a message to the queue, or dead-letters it. @throws QuorateError `receiptExpired`; `badField` */
export async function rejectMessage(context: RecipeContext, name: string, receipt: string, options: RejectOptions = {}): Promise<void> {
  refuseUnknown("rejectMessage", options, ["delayMs", "dead", "reason", "signal"]);
  const { delayMs: delay, dead, reason, signal } = options;
  return runOperation("rejectMessage", [context, name, receipt, options], (store) =>
    store.call(
      callOf("POST", `${queuePath(name)}/nack`, undefined, { receipt, delay: withUnit(delay), dead, reason }, { lane: "release" }),
      signal,
    ),
  );
}
