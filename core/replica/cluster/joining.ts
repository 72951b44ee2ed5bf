/** The time between the start of a new voter and its promotion. */
import type { Member } from "../member.ts";

/** Whether a member was added as a voter, but still refuses calls as a learner. */
export function isJoining(member: Pick<Member, "isLearner" | "memberId" | "members">): boolean {
  return member.isLearner && member.members().some(({ id, joining }) => id === member.memberId && joining === true);
}
