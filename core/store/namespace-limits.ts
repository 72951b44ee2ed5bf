/** The limits that an administrator has set for one namespace. Proposers and listeners enforce them, never the state machine. */

export const LIMIT_NAMES = ["quotaBytes", "maxLeases", "maxWatches", "requestsPerSecond"] as const;
export type LimitName = (typeof LIMIT_NAMES)[number];

/** null: not set, so only the limits of the member apply. Watches and requests are counted on each member. */
export type NamespaceLimits = { readonly [name in LimitName]: number | null };

export const NO_LIMITS: NamespaceLimits = { quotaBytes: null, maxLeases: null, maxWatches: null, requestsPerSecond: null };
