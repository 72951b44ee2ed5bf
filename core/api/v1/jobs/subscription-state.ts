/** Reads the state of subscriptions from a member's own store, for the job and for the API. Checks no permission of the caller. */
import type { Bytes } from "../../../bytes/bytes.ts";
import {
  CHECKPOINT_KEY,
  type Checkpoint,
  type Subscription,
  checkpointIn,
  rangeOfSource,
  subscriptionKey,
} from "../../../recipes/push/subscription.ts";
import { PRIORITY_DEFAULT, queueKey } from "../../../recipes/queues/queue-keys.ts";
import { keysUnder, oneKey, readOf } from "../../../recipes/requests.ts";
import type { AuthView } from "../../../store/auth/auth-store.ts";
import type { KeyRange, KeyValue } from "../../../store/command.ts";
import type { StoreView } from "../../../store/store-view.ts";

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
export function permissionProblem(auth: AuthView, subscription: Subscription): string | null {
  if (!auth.enabled) return null;
  const { name, by, problem } = subscription;
  if (problem !== null) return problem;
  const { read, write } = needsOf(subscription);
  const lacking = (user: string): string | null => {
    if (!auth.permits(user, "read", read)) return `its author ${JSON.stringify(user)} may not read its source`;
    return auth.permits(user, "write", write) ? null : `its author ${JSON.stringify(user)} may not write to its queue`;
  };
  if (by !== undefined) return lacking(by);
  // It was written before authentication was enabled, so anyone who may write its key could be the author.
  const isDoubtful = auth.userNames().some((user) => auth.permits(user, "write", oneKey(subscriptionKey(name))) && lacking(user) !== null);
  return isDoubtful ? "it has no author, because it was declared without authentication: declare it again" : null;
}
