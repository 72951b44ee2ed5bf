/** Names of the options that pools, groups and services share, for `refuseUnknown`. */

export const READ_OPTIONS = ["signal", "serializable", "minRevision"] as const;
export const FOLLOW_OPTIONS = ["signal", "after", "onFollowing"] as const;
export const WAIT_OPTIONS = ["signal", "wait"] as const;
export const REGISTRATION_OPTIONS = ["signal", "ttl", "secret"] as const;
export const FILTER_OPTIONS = ["status", "tag", "zone"] as const;
