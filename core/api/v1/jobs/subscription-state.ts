/** Reads the state of subscriptions from a member's own store, for the job and for the API. Checks no permission of the caller. */
import type { Bytes } from "../../../bytes/bytes.ts";
import { CHECKPOINT_KEY, type Checkpoint, type Subscription, checkpointIn, rangeOfSource } from "../../../recipes/push/subscription.ts";
import { PRIORITY_DEFAULT, queueKey } from "../../../recipes/queues/queue-keys.ts";
import { keysUnder, oneKey, readOf } from "../../../recipes/requests.ts";
import type { KeyRange, KeyValue } from "../../../store/command.ts";
import type { StoreView } from "../../../store/store-view.ts";
import { Scope } from "../../../tokens/scope.ts";
import type { V1Services } from "../framework/services.ts";
import { problemOfAuthor } from "./job-context.ts";

export function keyValueAt(store: StoreView, key: Bytes): KeyValue | undefined {
  return store.range(readOf(oneKey(key))).kvs[0];
}

export function readCheckpoint(store: StoreView): Checkpoint {
  return checkpointIn(keyValueAt(store, CHECKPOINT_KEY));
}

/** The permissions that a subscription runs with. @throws QuorateError badField */
export function needsOf({ source, queue }: Pick<Subscription, "source" | "queue">): { readonly read: KeyRange; readonly write: KeyRange } {
  return { read: rangeOfSource(source), write: keysUnder(queueKey(queue, `i/${PRIORITY_DEFAULT}/`)) };
}

/** Why a subscription may not run; null if it may. */
export function permissionProblem(services: V1Services, subscription: Subscription): string | null {
  const { auth } = services.member.store;
  const { by = "", token } = subscription.author;
  const problem = problemOfAuthor(services, subscription.author);
  if (problem !== undefined) return problem;
  const scope = token && new Scope({ restrictions: token.allow.map((allow) => ({ allow })) });
  const permits = (need: "read" | "write", range: KeyRange): boolean =>
    (!auth.enabled || auth.permits(by, need, range)) && scope?.permits(need, range) !== false;
  const { read, write } = needsOf(subscription);
  if (!permits("read", read)) return "its author may not read its source";
  return permits("write", write) ? null : "its author may not write to its queue";
}
