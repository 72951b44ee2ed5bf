/** Names of the options that pools, groups and services share, for `refuseUnknown`. */

export const READ_OPTIONS = ["signal", "serializable", "minRevision"] as const;
export const FOLLOW_OPTIONS = ["signal", "after", "onFollowing"] as const;
export const WAIT_OPTIONS = ["signal", "wait"] as const;
export const REGISTRATION_OPTIONS = ["signal", "ttl", "secret"] as const;
export const FILTER_OPTIONS = ["status", "tag", "zone"] as const;

/** Says where a value belongs that was passed among the fields of an entry. */
export function whyNotAField(name: string): string {
  const quoted = JSON.stringify(name);
  if (name !== "ttl" && name !== "secret") return `${quoted} is not a field of an instance: data of your own belongs in meta`;
  const overHttp = name === "ttl" ? "the query" : "the header Quorate-Secret";
  return `${quoted} is an option, not a field: pass it in the options, which follow the fields, or over HTTP in ${overHttp}`;
}
