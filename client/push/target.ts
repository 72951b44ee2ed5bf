/** Push targets: the server takes the messages of a queue and sends them to an address. See core/recipes/push. */
import type { CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { type Duration, optionalMs } from "../../core/recipes/durations.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import type { OperationStore } from "../wire/wire.ts";
import { callOf, unless } from "../wire/calls.ts";
import { serverOf } from "../operations/operation.ts";
import { queuePath } from "../queues/queue-operations.ts";
import { alwaysRetried } from "../wire/request-id.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";

/** Where the messages of a queue are sent, and how. It has exactly one of `url`, `service` and `binding`. */
export interface Target {
  /** An HTTP or HTTPS URL, at a host that the operator of the store allows. */
  url?: string | undefined;
  /** Name of a registered service. Each attempt goes to one of its healthy instances. */
  service?: string | undefined;
  /** Name of a service binding of the store's Worker. */
  binding?: string | undefined;
  /** Path at the `service` or `binding`. */
  path?: string | undefined;
  /** Time after which an attempt has failed, at most 1 h, or 15 min on Workers. Default 30 s. */
  timeout?: Duration | undefined;
  /** Number of requests at the same time. Default 10. */
  concurrency?: number | undefined;
  /** At most `limit` requests in each period of `per`. Default: no limit. */
  rate?: { limit: number; per: Duration } | undefined;
  /** Delay before a retry, which grows from `min` to `max`. Default: 1 s to 1 h. */
  backoff?: { min?: Duration | undefined; max?: Duration | undefined } | undefined;
  /** Attempts until a message is dead, including the first, unless the queue sets `maxDeliveries`. Default: enough to retry for a day. */
  maxAttempts?: number | undefined;
  /** `Content-Type` of the requests. Default: JSON, text or bytes, depending on the message. */
  contentType?: string | undefined;
  /** `jobs`, which `jobs.sync` sets: only a reported outcome acknowledges a message. Default: any 2xx response does. */
  protocol?: "jobs" | undefined;
  /** Further request headers, such as credentials. They are stored with the secret, and never returned. */
  headers?: Readonly<Record<string, string>> | undefined;
  /** Signs the requests: `whsec_`, followed by base64. Default: the current secret, or a random one for a new target. */
  secret?: string | undefined;
}

/** The settings of a target, with their defaults filled in. */
export interface TargetSettings {
  /** URL to which the messages are sent. Its query, like that of `path`, is `?redacted` unless you manage the queue. */
  url?: string;
  /** Name of the registered service to which the messages are sent. */
  service?: string;
  /** Name of the service binding to which the messages are sent. */
  binding?: string;
  /** Path at the `service` or `binding`. */
  path?: string;
  /** Time after which an attempt has failed, in milliseconds. */
  timeoutMs: number;
  /** Maximum number of requests at the same time. */
  concurrency: number;
  /** At most `limit` requests in each period of `perMs` milliseconds. */
  rate?: { limit: number; perMs: number };
  /** Delay before a retry, which grows from `minMs` to `maxMs`. */
  backoff: { minMs: number; maxMs: number };
  /** Attempts until a message is dead, unless the queue sets `maxDeliveries`. */
  maxAttempts?: number;
  /** `Content-Type` of the requests. */
  contentType?: string;
  /** Set if only a reported outcome acknowledges a message. */
  protocol?: "jobs";
}

/** The result of declaring a target. */
export interface DeclaredTarget extends TargetState {
  /** Pass it to `verifyDelivery`. */
  secret: string;
}

/** A target and its health. */
export interface TargetState extends TargetSettings {
  /** Name of the queue. */
  queue: string;
  /** Whether delivery is paused. */
  paused: boolean;
  /** The latest failed attempt: its time in ms since 1970, the HTTP status if there was a response, and the ID of its message. */
  lastError: { at: number; status: number | null; error: string; id: string } | null;
  /** Why it has stopped, such as revoked permissions, or why it keeps failing. */
  problem: string | null;
  /** Set if it runs but keeps failing: the time of the first failure, in ms since 1970. */
  failingSince?: number;
  /** User whose permissions it runs with, if authentication is on. */
  by?: string;
  /** Revision of its last declaration. */
  revision: number;
}

/** An attempt to push a message. */
export interface TargetAttempt {
  /** When it ended, in ms since 1970. */
  at: number;
  /** ID of the message. */
  id: string;
  /** Number of this delivery. */
  deliveries: number;
  /** Duration of the request, in milliseconds. */
  durationMs: number;
  /** HTTP status; null if there was no complete response. */
  status: number | null;
  /** What happened to the message. `deferred`: it is retried, and this did not count as a delivery. */
  outcome: "delivered" | "retry" | "deferred" | "dead";
  /** Why it failed. With `delivered`: the handler failed after it had acknowledged the message, and is not retried. */
  error?: string;
  /** The start of a failure's body, or the location of a redirect. Only for those who manage the queue. */
  response?: string;
}

/** Options of `rotateSecret`. */
export interface RotateOptions extends CallOptions {
  /** The new secret. Default: a random one. */
  secret?: string | undefined;
  /** How long the old secret also signs requests. Default 24 h. */
  keep?: Duration | undefined;
}

/** @internal Refuses unknown settings, and durations without a unit. The store checks the rest. @throws QuorateError `badField` */
export function checkTarget(target: Target | undefined): void {
  refuseUnknown("a target", target, [
    "url",
    "service",
    "binding",
    "path",
    "timeout",
    "concurrency",
    "rate",
    "backoff",
    "maxAttempts",
    "contentType",
    "protocol",
    "headers",
    "secret",
  ]);
  const { timeout, rate, backoff } = target ?? {};
  refuseUnknown("rate", rate, ["limit", "per"]);
  refuseUnknown("backoff", backoff, ["min", "max"]);
  const durations = { timeout, "rate.per": rate?.per, "backoff.min": backoff?.min, "backoff.max": backoff?.max };
  for (const [field, duration] of Object.entries(durations)) optionalMs(duration, field);
}

/**
 * Declares where the messages of a queue are pushed. Declaring the same again changes nothing.
 * @throws QuorateError `badField`, also if the operator does not allow the host
 */
export async function setTarget(context: RecipeContext, queue: string, target: Target, options: CallOptions = {}): Promise<DeclaredTarget> {
  refuseUnknown("queue.pushTo", options, ["signal"]);
  checkTarget(target);
  const call = callOf<DeclaredTarget>("PUT", targetPath(queue), "secret", target, alwaysRetried(context.host));
  return pushServer(context).call(call, options.signal);
}

/** Reads the target of a queue, without its secret. @returns null if the queue has none */
export async function getTarget(context: RecipeContext, queue: string, options: CallOptions = {}): Promise<TargetState | null> {
  refuseUnknown("target.get", options, ["signal"]);
  return unless("keyAbsent", pushServer(context).call(callOf<TargetState>("GET", targetPath(queue), "paused"), options.signal), null);
}

/**
 * Lists the last 50 successful and the last 50 failed attempts of a target, newest first.
 * @throws QuorateError `keyAbsent` if there is no target
 */
export async function targetAttempts(context: RecipeContext, queue: string, options: CallOptions = {}): Promise<TargetAttempt[]> {
  refuseUnknown("target.attempts", options, ["signal"]);
  return pushServer(context).call(callOf<TargetAttempt[]>("GET", `${targetPath(queue)}/attempts`, "map"), options.signal);
}

/** Lists the targets of all queues. */
export async function listTargets(context: RecipeContext, options: CallOptions = {}): Promise<TargetState[]> {
  refuseUnknown("listTargets", options, ["signal"]);
  return pushServer(context).call(callOf<TargetState[]>("GET", "/v1/targets", "map"), options.signal);
}

/** Removes the target of a queue, if it has one. The queue keeps its messages. */
export async function removeTarget(context: RecipeContext, queue: string, options: CallOptions = {}): Promise<void> {
  refuseUnknown("target.remove", options, ["signal"]);
  return sendCommand(context, "DELETE", targetPath(queue), options);
}

/** Stops pushing. Messages stay in the queue, and requests in progress finish. @throws QuorateError `keyAbsent` if there is no target */
export async function pauseTarget(context: RecipeContext, queue: string, options: CallOptions = {}): Promise<void> {
  refuseUnknown("target.pause", options, ["signal"]);
  return sendCommand(context, "POST", `${targetPath(queue)}/pause`, options);
}

/** Continues pushing after a pause. @throws QuorateError `keyAbsent` if there is no target */
export async function resumeTarget(context: RecipeContext, queue: string, options: CallOptions = {}): Promise<void> {
  refuseUnknown("target.resume", options, ["signal"]);
  return sendCommand(context, "POST", `${targetPath(queue)}/resume`, options);
}

/** Returns the secret that signs the requests of a target. @throws QuorateError `keyAbsent` if there is no target */
export async function targetSecret(context: RecipeContext, queue: string, options: CallOptions = {}): Promise<string> {
  refuseUnknown("target.secret", options, ["signal"]);
  return (await pushServer(context).call(callOf<Secret>("GET", `${targetPath(queue)}/secret`, "secret"), options.signal)).secret;
}

/** Replaces the secret of a target. @returns the new one @throws QuorateError `keyAbsent` if there is no target; `badField` */
export async function rotateSecret(context: RecipeContext, queue: string, options: RotateOptions = {}): Promise<string> {
  refuseUnknown("target.rotate", options, ["secret", "keep", "signal"]);
  const { signal, ...change } = options;
  optionalMs(change.keep, "keep");
  const call = callOf<Secret>("POST", `${targetPath(queue)}/rotate`, "secret", change, alwaysRetried(context.host));
  return (await pushServer(context).call(call, signal)).secret;
}

/**
 * Removes a delayed message.
 * @param id the ID that was returned when the message was added
 * @returns false if it is not delayed, for example because it has become due
 */
export async function cancelMessage(context: RecipeContext, queue: string, id: string, options: CallOptions = {}): Promise<boolean> {
  refuseUnknown("queue.cancel", options, ["signal"]);
  const cancel = async (): Promise<boolean> => {
    await sendCommand(context, "DELETE", `${queuePath(queue)}/delayed/${segmentOf(id, "id")}`, options);
    return true;
  };
  return unless("keyAbsent", cancel(), false);
}

interface Secret {
  readonly secret: string;
}

function targetPath(queue: string): string {
  return `${queuePath(queue)}/target`;
}

/** Sends a write whose response has no result. */
export async function sendCommand(context: RecipeContext, method: string, path: string, { signal }: CallOptions): Promise<void> {
  return pushServer(context).call(callOf<void>(method, path, undefined, undefined, alwaysRetried(context.host)), signal);
}

/** Returns the store, for operations that cannot run in the client. @throws QuorateError `unsupported` */
export function pushServer(context: RecipeContext): OperationStore {
  return serverOf(context, "push delivery");
}
