/** Subscriptions: the server adds a message to a queue for each change of a source. See core/recipes/push. */
import type { CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import type { SubscriptionSource } from "../../core/recipes/push/subscription-events.ts";
import { callOf, unless } from "../wire/calls.ts";
import { alwaysRetried } from "../wire/request-id.ts";
import { type Target, type TargetSettings, checkTarget, pushServer, sendCommand } from "./target.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";

export type { SubscriptionSource };

/** The declaration of a subscription. */
export interface SubscriptionSpec {
  /** What to watch for changes. */
  source: SubscriptionSource;
  /** Queue for its messages, which are `SubscriptionEvent`s or `DeadLetterEvent`s in JSON. Default: the name of the subscription. */
  queue?: string | undefined;
  /** Also declares the target of that queue, atomically. */
  target?: Target | undefined;
}

/** A subscription and its progress. */
export interface Subscription {
  /** Name of the subscription. */
  name: string;
  /** What it watches for changes. */
  source: SubscriptionSource;
  /** Name of the queue that receives the events. */
  queue: string;
  /** Revision up to which changes have been added to the queue. */
  cursor: number;
  /** Why it makes no progress, such as a full queue or revoked permissions. */
  problem: string | null;
  /** User whose permissions it runs with, if authentication is on. */
  by?: string;
}

/** The result of declaring a subscription. It has `target` and `secret` if the declaration has a target. */
export interface DeclaredSubscription extends Subscription {
  /** Settings of the push target. */
  target?: TargetSettings;
  /** Signs the pushed requests. Pass it to `verifyDelivery`. */
  secret?: string;
}

/** Declares a subscription, which starts with the next change. Declaring the same again changes nothing. @throws QuorateError `badField` */
export async function setSubscription(
  context: RecipeContext,
  name: string,
  spec: SubscriptionSpec,
  options: CallOptions = {},
): Promise<DeclaredSubscription> {
  refuseUnknown("subscriptions.put", options, ["signal"]);
  refuseUnknown("a subscription", spec, ["source", "queue", "target"]);
  checkTarget(spec.target);
  const call = callOf<DeclaredSubscription>("PUT", subscriptionPath(name), "source", spec, alwaysRetried(context.host));
  return pushServer(context).call(call, options.signal);
}

/** Reads a subscription. @returns null if it does not exist */
export async function getSubscription(context: RecipeContext, name: string, options: CallOptions = {}): Promise<Subscription | null> {
  refuseUnknown("subscriptions.get", options, ["signal"]);
  return unless("keyAbsent", pushServer(context).call(callOf<Subscription>("GET", subscriptionPath(name), "source"), options.signal), null);
}

/** Lists all subscriptions. */
export async function listSubscriptions(context: RecipeContext, options: CallOptions = {}): Promise<Subscription[]> {
  refuseUnknown("subscriptions.list", options, ["signal"]);
  return pushServer(context).call(callOf<Subscription[]>("GET", "/v1/subscriptions", "map"), options.signal);
}

/** Deletes a subscription, if it exists. Its queue keeps its messages and its target. */
export async function deleteSubscription(context: RecipeContext, name: string, options: CallOptions = {}): Promise<void> {
  refuseUnknown("subscriptions.delete", options, ["signal"]);
  return sendCommand(context, "DELETE", subscriptionPath(name), options);
}

function subscriptionPath(name: string): string {
  return `/v1/subscriptions/${segmentOf(name)}`;
}
