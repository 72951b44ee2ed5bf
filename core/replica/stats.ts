/** Counters since the start of the member, for metrics. */

/** Counters of the member as a whole. */
export class ReplicaStats {
  proposalsFailed = 0;
  leaderChanges = 0;
  /** Ticks that this member, as leader, ran more than one interval late. */
  lateHeartbeats = 0;
}

/** Counters of one keyspace. */
export class KeyspaceStats {
  /** Keys written and deleted, by any command. */
  puts = 0;
  deletes = 0;
  /** Revisions that changed more than one key. */
  txns = 0;
  /** Leases granted and revoked through any member, including v2 TTLs. */
  leasesGranted = 0;
  leasesRevoked = 0;
  /** Expiries, renewals and refusals at the lease limit, while this member was the leader. */
  leasesExpired = 0;
  leasesRenewed = 0;
  leasesRefused = 0;
  /** Compactions because writes needed the space of the history. */
  compactionsForSpace = 0;
  /** When the last compaction had freed all its space, in milliseconds since 1970; 0 if there was none. */
  compactedAtMs = 0;
}
