/** Reads the entries of tokens and roles, for the console. Not part of the published API. */
export { type Entry, parseEntry, readableRangesOf } from "../../core/tokens/entry.ts";
export { entriesIn, entryOfPermission } from "../../core/tokens/role-entries.ts";
