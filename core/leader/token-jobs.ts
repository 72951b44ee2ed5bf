/** Finds jobs by the token that declared them. They outlive that token, and its rotation. */
import { SUBSCRIPTIONS } from "../recipes/push/subscription.ts";
import { SECRETS, queueOfSecrets, targetKey } from "../recipes/push/target-keys.ts";
import { objectIn } from "../recipes/stored.ts";
import { SCHEDULES } from "../access/schedule-author.ts";
import { readKey, scanKeys } from "../replica/read-keys.ts";
import type { LeaderServices } from "./services.ts";

const PAGE_KEYS = 200;

/** Whether a target, a schedule or a subscription was declared with a matching token. */
export async function hasJobOfToken(
  services: LeaderServices,
  matches: (token: { id: string; revoked: boolean }) => boolean,
): Promise<boolean> {
  const { store } = services.member;
  if (store.auth.tokenKey === null) return false;
  for (const list of [SECRETS, SCHEDULES, SUBSCRIPTIONS]) {
    for await (const { kvs } of scanKeys(services, list, { limit: PAGE_KEYS, keysOnly: true })) {
      for (const { key } of kvs) {
        const queue = list === SECRETS ? queueOfSecrets(key) : undefined;
        const kv = readKey(store, queue === undefined ? key : targetKey(queue));
        const token = (kv && objectIn(kv.value)?.["token"]) as { readonly id?: unknown; readonly revoked?: unknown } | null | undefined;
        if (typeof token?.id === "string" && matches({ id: token.id, revoked: token.revoked === true })) return true;
      }
    }
  }
  return false;
}
