/**
 * Local reads. With `?serializable`, a member serves a read immediately from its own data, which can be slightly stale. These are the only
 * reads that work without a quorum, so the web console uses them then.
 */
import { errLeaseNotFound } from "../errors.ts";
import { overlay } from "../overlay.ts";
import type { Member } from "../replica/member.ts";
import type { ApiRequest } from "./http/exchange.ts";

/** Name of the query parameter. `?serializable` is short for `?serializable=true`. */
export const SERIALIZABLE = "serializable";

const SERIALIZABLE_PARAM = new RegExp(`(?:^|&)${SERIALIZABLE}(?:=(?:1|[Tt]rue)?)?(?:&|$)`);

/** Whether a request has `?serializable`. */
export const isLocalRead = ({ query }: Pick<ApiRequest, "query">): boolean => query !== "" && SERIALIZABLE_PARAM.test(query);

/** Returns the member, without its read barrier if the request has `?serializable`. Writes are unaffected. */
export function withReadConsistency(member: Member, request: Pick<ApiRequest, "query">): Member {
  if (!isLocalRead(request)) return member;
  return overlay(member, {
    readBarrier: () => undefined,
    // Only the leader tracks the remaining time. The TTL is an upper bound.
    leaseRemainingSeconds: async (id) => {
      const lease = member.store.lease(id);
      if (lease === undefined) throw errLeaseNotFound();
      return lease.ttlSeconds;
    },
  });
}
