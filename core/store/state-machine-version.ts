/**
 * The rules of the state machine: what the entries of the log mean.
 *
 * Members of several builds apply the same log, so its meaning must never depend on the build that reads it. The state therefore contains
 * the number of the rules in force, and `apply` depends only on that. A command (`rules`) raises the number for all entries after it. The
 * leader sends it once every member runs a build that knows the new rules, see core/replica/version-monitor.ts.
 *
 * | rules | in force      | difference                                                                                                     |
 * | ----- | ------------- | -------------------------------------------------------------------------------------------------------------- |
 * | 1     | at first      | those of the first release. Nothing stored by it has a number                                                  |
 * | 2     | once raised   | while the alarm NOSPACE is active, commands that free space are executed even if they also write a little: see |
 * |       |               | `isRelief` in mvcc/relief.ts                                                                                   |
 * | 3     | where namespaces are  | there are commands for the stores of namespaces                                                                |
 * |       | served                |                                                                                                                |
 * | 4     | once raised   | commands say who sent them, and the store keeps it with each revision: see author.ts                           |
 * | 5     | once raised   | members write their own snapshots in a form that is loaded several times faster: see snapshot-rows.ts          |
 * | 6     | once raised   | the command `request` records replies (request-records.ts); sessions of request IDs have limits of their own;  |
 * |       |               | snapshots keep the deletions of the compacted revision                                                         |
 *
 * To change what a command means, add rules here, and let the state machine distinguish them. Earlier rules stay as they are: logs and
 * members that follow them exist. `test/upgrade/` compares the meaning of each with what it was.
 */

/** The rules of a state that does not name any. */
export const FIRST_RULES = 1;

/** Since these, commands that free space are executed while the alarm NOSPACE is active. */
export const RELIEF_RULES = 2;

/** The newest rules that this build knows. */
export const RULES = 6;

/** The newest rules that take effect after every upgrade. */
export const GENERAL_RULES = 6;

/** The rules that namespaces need. Where they are served, these take effect at once. */
export const NAMESPACE_RULES = 3;

/** The rules since which revisions have authors. */
export const AUTHOR_RULES = 4;

/** The rules since which the snapshots of members have versions as they are in memory. */
export const ROW_RULES = 5;

/** The rules since which replies are recorded, and request IDs do not displace other sessions. */
export const REQUEST_RULES = 6;

/** The rules since which snapshots keep the deletions of the compacted revision. */
export const COMPACTED_DELETE_RULES = 6;
