/**
 * Local reads. With `?serializable`, a member answers a read from its own data at once, which can be slightly out of date. Without a quorum
 * this is all that the members can still tell, and the web console shows it.
 */
import { errLeaseNotFound } from "../errors.ts";
import { overlay } from "../overlay.ts";
import type { Member } from "../replica/member.ts";
import type { ApiRequest } from "./http/exchange.ts";

/** Name of the query parameter. `?serializable` is short for `?serializable=true`. */
export const SERIALIZABLE = "serializable";

const ASKED = new RegExp(`(?:^|&)${SERIALIZABLE}(?:=(?:1|true)?)?(?:&|$)`);

/** Returns the member as the request wants to read from it: as it is, or without waiting for the other members. Writes are the same. */
export function readAsAsked(member: Member, { query }: Pick<ApiRequest, "query">): Member {
  if (query === "" || !ASKED.test(query)) return member;
  return overlay(member, {
    readBarrier: () => undefined,
    // Only the leader counts down. The others know how much time a lease has at most.
    leaseRemainingSeconds: async (id) => {
      const lease = member.store.lease(id);
      if (lease === undefined) throw errLeaseNotFound();
      return lease.ttlSeconds;
    },
  });
}
