/** Limits of one member, and the reasons for them. */

/**
 * Maximum number of pending proposals. Above it, requests fail with "too many requests". The same as the maximum distance between committed
 * and applied entries in etcd.
 */
export const PENDING_PROPOSALS_MAX = 5_000;
/** Maximum size of all pending proposals in bytes. */
export const PENDING_BYTES_MAX = 64 * 1024 * 1024;
/** Maximum number of leases in the cluster. Hosts with little memory choose less. */
export const LEASES_MAX = 1_000_000;
/** So many more are allowed if they are shared. Recipes need few, and some to free space; but every user can ask for such an ID. */
export const SHARED_LEASES_RESERVE = 10_000;
/**
 * Maximum size of the users and roles of all namespaces. Hosts with little memory choose less. A snapshot has those of a store as one JSON
 * text, in which a byte can take six, and V8 has no strings above 512 MiB.
 */
export const AUTH_BYTES_MAX = 64 * 1024 * 1024;
/**
 * Maximum number of leases revoked per second, so that many leases expiring together do not block other writes. (etcd's `leaseRevokeRate`
 * is 1,000.)
 */
export const LEASE_REVOKES_PER_SECOND = 5_000;
/** Maximum number of leases revoked at once. Far below the limit of pending proposals. */
export const LEASE_REVOKES_AT_ONCE = 700;
/**
 * The leader writes the remaining time of a lease to the log when it is this much less than the log says. Otherwise frequent changes of
 * leader could extend long leases forever.
 */
export const LEASE_CHECKPOINT_MS = 5 * 60_000;
/** How often the leader looks for such leases. A change of leader extends a lease by at most the sum of both. */
export const LEASE_CHECKPOINT_LOOK_MS = 60_000;
/** Number of leases at which the leader looks at once, which takes a few milliseconds. It looks about ten times a second. */
export const LEASE_LOOKS_AT_ONCE = 5_000;
/** Maximum number of leases in one checkpoint command. */
export const LEASE_CHECKPOINT_BATCH = 1_000;
/** Take a snapshot after this many bytes of log, whatever the number of entries. Hosts with little memory choose less. */
export const SNAPSHOT_LOG_BYTES = 512 * 1024 * 1024;
/**
 * A snapshot writes the whole state, so a large store under load would write one after the other, and never free what was compacted. After a
 * snapshot that took at least `MS_MIN`, the next one waits `TIMES` as long, unless there are `ENTRIES_TIMES` the usual entries. A start has to
 * apply those again.
 */
export const SNAPSHOT_REST = { MS_MIN: 250, TIMES: 4, ENTRIES_TIMES: 4 } as const;
/** Number of keys and revisions that compaction processes before it yields to other work. Takes a few milliseconds at most. */
export const COMPACTION_SLICE = 2_000;
/** How long a follower tries to forward a request to the leader: etcd's request timeout of 5 s, plus two election timeouts. */
export const FORWARD_MS_MAX = 7_000;
/** How long a promotion waits for a learner that answers to catch up. Scripts promote it as soon as it is healthy. */
export const CATCH_UP_MS_MAX = 2_000;

/** How often the members compare their states. */
export const HASH_CHECK_INTERVAL_MS = 60_000;

/** How long there must be room before a member withdraws its NOSPACE alarm. An operator who frees space by hand can still disarm it. */
export const ROOM_MS = 10_000;
/** From this part of the space quota on, history gives way to writes. Operators are alerted at 80%, when the rest is really needed. */
export const HISTORY_QUOTA_PART = 0.75;
/** There is room again when no more than this part of the quota is used. */
export const ROOM_QUOTA_PART = 0.9;
/** Part of the space quota that is freed at once when history gives way. */
export const HISTORY_STEP_PART = 1 / 16;
/**
 * What frees space may exceed the quota by this multiple of it. If all history is kept, taking and acknowledging a message adds a copy of it
 * and two notes of deletion, and each of them is at most as large as the message was. A full queue can therefore always be emptied.
 */
export const RELIEF_QUOTA_PART = 3;
/** Part of the quota that compacted history may occupy in addition while it cannot be freed, because a snapshot is being read. */
export const UNFREED_QUOTA_PART = 0.5;
/** On a full disk, what frees space must not be larger than this, in bytes, because it uses the rest of the log. */
export const RELIEF_BYTES_MAX = 16 * 1024;
