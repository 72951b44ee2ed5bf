/**
 * The state-machine version, like etcd's cluster version, defines what log entries mean. Commands, snapshots and peer messages call it
 * `rules`, and so do the properties that hold it.
 *
 * Members of different releases apply the same log, so `apply` depends only on the version in the state, never on the build. The command
 * `rules` raises it for all later entries. The leader proposes that once every member supports it, see core/replica/cluster/version-monitor.ts.
 *
 * To change what a command means, add a version here, and branch on it in the state machine. Never change a released version, because its
 * logs and members exist. `test/system/upgrade/` compares the behaviour of each version with what it was.
 */

/** The version of the first release, which stores no version number. */
export const FIRST_STATE_VERSION = 1;

/** Space-freeing commands are executed despite NOSPACE, even if they also write a little: see mvcc/space-freeing.ts. */
export const SPACE_FREEING_STATE_VERSION = 2;

/** The oldest version at which a store accepts writes. One that has stored an earlier version is raised first, without a hold time. */
export const MINIMUM_STATE_VERSION = 8;

/** The newest version that this build supports. */
export const LATEST_STATE_VERSION = 9;

/** The newest version that takes effect after every upgrade. */
export const GENERAL_STATE_VERSION = 9;

/** Adds commands for namespaces. */
export const NAMESPACE_STATE_VERSION = 3;

/** Commands and revisions have authors: see author.ts. */
export const AUTHOR_STATE_VERSION = 4;

/** Members write their own snapshots in the in-memory layout, which loads several times faster: see snapshot-rows.ts. */
export const ROW_STATE_VERSION = 5;

/** The command `request` records replies (request-records.ts), and sessions of request IDs have separate limits. */
export const REQUEST_STATE_VERSION = 6;

/** Snapshots retain the deletions of the compacted revision. */
export const COMPACTED_DELETE_STATE_VERSION = 6;

/** Transactions can grant and revoke leases and record requests (txn-extras.ts), and leases can be implicit. */
export const TXN_EXTRAS_STATE_VERSION = 7;

/**
 * Namespaces can be created, limited and deleted by commands of their own: see namespace-registry.ts. Only administrators can undo the
 * revocation of a token, and a full store accepts revocations: see revocation-list.ts.
 */
export const TENANT_STATE_VERSION = 8;

/** Additions to counters and takes from rate limits are commands, and subjects are kept in a table: see counters/counters.ts. */
export const COUNTER_STATE_VERSION = 9;
