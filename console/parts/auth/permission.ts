/** Permissions of a role as etcd defines them: a type and a range of keys. */
import { type Bytes, prefixEnd } from "../../../core/bytes/bytes.ts";
import { entryOfPermission } from "../../../client/tokens/entries.ts";
import { bytesOf, shown } from "../../key-value.ts";

export interface Permission {
  readonly permType?: "READ" | "WRITE" | "READWRITE";
  /** Start of the range in base64. `range_end` is in base64, too. */
  readonly key?: string;
  readonly range_end?: string;
}

export const PERMISSIONS = { READ: "read", WRITE: "write", READWRITE: "read and write" } as const;

/** The entry that a permission stands for, such as `queues:shop-*:put`; undefined for a range of keys. */
export function entryOf({ key = "", range_end = "" }: Permission): string | undefined {
  return entryOfPermission({ key: bytesOf(key), end: bytesOf(range_end) });
}

/** Text such as `read app/…`. */
export function permissionText({ permType = "READ", key = "", range_end = "" }: Permission): string {
  const entry = entryOf({ key, range_end });
  if (entry !== undefined) return entry;
  const verb = PERMISSIONS[permType];
  const from = bytesOf(key);
  if (range_end === "") return `${verb} ${shown(from)}`;
  const end = bytesOf(range_end);
  if (end === "\0") return from === "\0" ? `${verb} all keys` : `${verb} all keys from ${shown(from)} on`;
  return end === prefixEnd(from as Bytes)
    ? `${verb} ${shown(from)}…`
    : `${verb} keys from ${shown(from)} up to, but not including, ${shown(end)}`;
}
