/** What a namespace keeps when it returns to one of its own snapshots, so that access which has ended since does not come back. */
import { SqlStateStorage } from "../adapters/durable-object-storage/sql-state-storage.ts";
import { SIGNING_SECRET_KEY } from "../core/access/app-namespace.ts";
import { restoreCommandOf } from "../core/leader/restored-jobs.ts";
import { ascii } from "../core/bytes/bytes.ts";
import { oneKey, putOp } from "../core/recipes/requests.ts";
import { type Command, type KeyValue, NO_LEASE } from "../core/store/command.ts";
import { REVOCATION_LIST } from "../core/store/revocation-list.ts";
import type { StateMachine } from "../core/store/state-machine.ts";
import { keysIn, openState } from "./stored-state.ts";

export interface KeptAccess {
  /** Users, roles and the key of tokens, as they are stored. */
  readonly auth: string | null;
  /** The revocations and an app's signing secret, each with the TTL of its lease. */
  readonly keys: readonly (KeyValue & { readonly ttlSeconds: number })[];
}

/** Call it before the state is replaced. */
export function readAccess(storage: DurableObjectStorage): KeptAccess {
  const state = openState(storage);
  const keys = [...keysIn(state, REVOCATION_LIST), ...keysIn(state, oneKey(ascii(SIGNING_SECRET_KEY)))];
  return {
    auth: new SqlStateStorage(storage).load().auth,
    keys: keys.map((kv) => ({ ...kv, ttlSeconds: kv.lease === NO_LEASE ? 0 : state.lease(kv.lease)!.ttlSeconds })),
  };
}

/** The commands that write the kept keys into the new state. Apply each before taking the next, because keys can share a lease. */
export function* commandsToKeep({ keys }: KeptAccess, state: StateMachine): Generator<Command, void, void> {
  for (const { key, value, lease, ttlSeconds } of keys) {
    const put = restoreCommandOf({ writes: [putOp(key, value, lease)] }, state.auth);
    const { time, auth } = put;
    if (lease !== NO_LEASE && !state.lease(lease)) yield { kind: "leaseGrant", id: lease, ttlSeconds, time, ...(auth && { auth }) };
    yield put;
  }
}
