/**
 * A member that has had no leader for longer than an election takes refuses at once what needs one. Otherwise it would hold each request for
 * longer than a client waits, although another member behind the same address could serve it. etcd's APIs keep waiting, as etcd does.
 */
import { errNoLeader } from "../../../errors.ts";
import { overlay } from "../../../overlay.ts";
import type { Member } from "../../../replica/member.ts";
import type { ApiRequest } from "../../http/exchange.ts";
import { isLocalRead } from "../../local-reads.ts";
import type { Operation } from "./operation.ts";

/** Operations that use POST, but write nothing. */
const READS_WITH_POST: ReadonlySet<string> = new Set(["/v1/tokens", "/v3/discovery:endpoints"]);

/** Whether this member cannot apply writes, but has a leader to which it can leave a renewal. Its client may know no other member. */
export function passesOnRenewal({ isRenewal = false }: Operation, member: Member): boolean {
  if (!isRenewal || member.isLeaderless !== true) return false;
  const { isStalled = false, leaderId } = member.status();
  return isStalled && leaderId !== "0";
}

/** Whether a request cannot succeed without a leader. It is refused before its handler runs, so it certainly has no effect. */
export function alwaysNeedsLeader({ method, path }: Operation, request: ApiRequest): boolean {
  return method !== "GET" && !READS_WITH_POST.has(path) && !isLocalRead(request);
}

/** Returns the member with reads that fail instead of waiting for a leader. Only its handler knows whether a read needs one. */
export function withoutWaiting(member: Member): Member {
  const refuse = (): Promise<never> => Promise.reject(errNoLeader());
  return overlay(member, { readBarrier: refuse, leaseRemainingSeconds: refuse });
}
