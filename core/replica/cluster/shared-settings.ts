/** The settings on which the members of a cluster should agree. */

/** Requests or jobs fail on a member that lacks one of these. */
export const ESSENTIAL_SETTINGS = [
  "namespaces",
  "namespace-host-suffix",
  "push-hosts",
  "service-check-hosts",
  "dns-domain",
  "auth-token",
  "trusted-issuers",
  "backup-to",
] as const;

/** With the limits and policies that would otherwise depend on which member leads or is asked. */
export const SHARED_SETTINGS = [
  ...ESSENTIAL_SETTINGS,
  "quota-backend-bytes",
  "namespace-quota-bytes",
  "max-leases",
  "max-learners",
  "max-request-bytes",
  "max-txn-ops",
  "auto-compaction-mode",
  "auto-compaction-retention",
  "upgrade-hold",
  "dns-preferred-zone",
  "backup-every",
  "backups-kept",
  "backup-recipient",
] as const;

/** A comparable text for each setting, which is empty if it is not set. Members of other releases may report other settings. */
export type SharedSettings = Readonly<Record<string, string>>;
