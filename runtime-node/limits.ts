/** Limits that are derived from settings and from the available memory. */

/** Maximum size of a request body for a given maximum size of a write: base64 adds a third, JSON escapes and form encoding more. */
export const bodyBytesMaxFor = (requestBytesMax: number): number => 3 * requestBytesMax + 512 * 1024;
/**
 * Maximum number of namespaces that requests can create on a member. Each takes memory, even one that was only read.
 * @param dataBytes memory for the data of the member
 */
export const namespacesMaxFor = (dataBytes: number): number => Math.max(10, Math.min(1_000, Math.floor(dataBytes / 2 ** 20)));
