/** Reply headers: the responding member, its revision and its term. */
import type { Member } from "../../../replica/member.ts";
import type { ResponseHeader } from "../codec/messages.ts";

/** @param revision revision of the reply; by default the current one of the store */
export function headerOf(member: Member, revision: number = member.store.revision): ResponseHeader {
  return { clusterId: member.clusterId, memberId: member.memberId, revision, raftTerm: member.term };
}

/** For replies that do not concern the store, such as those about members. */
export function headerWithoutRevision(member: Member): ResponseHeader {
  return headerOf(member, 0);
}

/** For results within a transaction, which have only a revision; zero gives an empty header. */
export function innerHeader(revision: number): ResponseHeader {
  return { clusterId: "0", memberId: "0", revision, raftTerm: 0 };
}
