/** Reads the state of subscriptions from a member's own store, for the runner and for the API. Checks no permission of the caller. */
import {
  CHECKPOINT_KEY,
  type Checkpoint,
  type Source,
  type Subscription,
  checkpointIn,
  cursorKey,
  cursorOf,
  rangeOfSource,
} from "../recipes/push/subscription.ts";
import { targetKeys } from "../recipes/push/target-keys.ts";
import { targetIn } from "../recipes/push/target.ts";
import { PRIORITY_DEFAULT, queueKey, visiblePrefix } from "../recipes/queues/queue-keys.ts";
import { keysUnder, readOf } from "../recipes/requests.ts";
import type { KeyRange } from "../store/command.ts";
import type { StoreView } from "../store/store-view.ts";
import { recipeGrant, spellKey } from "../tokens/grant-text.ts";
import { Scope } from "../tokens/scope.ts";
import { readKey } from "../replica/read-keys.ts";
import type { LeaderServices } from "./services.ts";
import { problemOfAuthor } from "./runner-context.ts";
import { diagnoseTarget } from "./push-problems.ts";
import { pauseProblem } from "./restore-keys.ts";

export function readCheckpoint(store: StoreView): Checkpoint {
  return checkpointIn(readKey(store, CHECKPOINT_KEY));
}

/** The permissions that a subscription runs with. @throws QuorateError badField */
export function needsOf({ source, queue }: Pick<Subscription, "source" | "queue">): { readonly read: KeyRange; readonly write: KeyRange } {
  return { read: rangeOfSource(source), write: keysUnder(queueKey(queue, visiblePrefix(PRIORITY_DEFAULT))) };
}

/** The grant that allows reading a source. */
export function sourceGrant({ kind, name }: Source): string {
  if (kind === "prefix") return `kv:${spellKey(name)}*:read`;
  return recipeGrant(kind === "dead" ? "queues" : kind === "config" ? kind : `${kind}s`, name, "read");
}

/**
 * Why a subscription adds no messages, or why its target does not deliver them; null if both work.
 * @param mayReadTarget whether the text of the target's problem may be shown
 */
export function problemOfSubscription(services: LeaderServices, subscription: Subscription, mayReadTarget: boolean): string | null {
  return pauseProblem(services.member.store) ?? feedProblem(services, subscription) ?? targetProblem(services, subscription, mayReadTarget);
}

/** Why a subscription adds no messages; null if it does. */
export function feedProblem(services: LeaderServices, subscription: Subscription): string | null {
  const { store } = services.member;
  const { problem } = cursorOf(subscription, readKey(store, cursorKey(subscription.name)), checkpointIn(undefined));
  // A full store could not record that it is full.
  const isFull = store.effectiveAlarms().some(({ alarm }) => alarm === "nospace");
  return permissionProblem(services, subscription) ?? (isFull ? "the store is full" : problem);
}

/** Why the target of a subscription does not deliver; null if it does, or if there is none. */
export function targetProblem(services: LeaderServices, { queue }: Pick<Subscription, "queue">, mayReadTarget: boolean): string | null {
  const target = targetIn(queue, services.member.store.range(readOf(targetKeys(queue))).kvs);
  const problem = target && diagnoseTarget(services, target).problem;
  return problem ? `its target has a problem${mayReadTarget ? `: ${problem}` : ""}` : null;
}

/** Why a subscription may not run; null if it may. */
export function permissionProblem(services: LeaderServices, subscription: Subscription): string | null {
  const { auth } = services.member.store;
  const { by = "", token } = subscription.author;
  const problem = problemOfAuthor(services, subscription.author);
  if (problem !== undefined) return problem;
  const scope = token && new Scope({ restrictions: token.allow.map((allow) => ({ allow })) });
  const permits = (need: "read" | "write", range: KeyRange): boolean =>
    (!auth.enabled || auth.permits(by, need, range)) && scope?.permits(need, range) !== false;
  const { read, write } = needsOf(subscription);
  if (!permits("read", read)) return `its author may not read its source: it needs the grant ${sourceGrant(subscription.source)}`;
  if (permits("write", write)) return null;
  return `its author may not write to its queue: it needs the grant ${recipeGrant("queues", subscription.queue, "put")}`;
}
