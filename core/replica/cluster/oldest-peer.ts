/** The oldest release that can be in one cluster with this one, and how an operator gets there. */

/** Whether the version that a member reports is before that release. */
export const isTooOld = (version: string): boolean => /^0\.(\d|10)\./.test(version);

/** Explains why a member is refused. @param member its name or ID */
export function describeTooOld(member: string): string {
  return `member ${member} runs a release before 0.11: upgrade all members to 0.11 first, or stop all members and then start them with the new release`;
}
