/**
 * The schema of etcd's database, apart from key versions: bucket names and the messages stored in them. Source: etcd,
 * server/storage/schema, api/authpb/auth.proto, server/lease/leasepb/lease.proto.
 */
import { type PermissionMessage, PERMISSION, USER_ADD_OPTIONS, type UserAddOptionsMessage } from "../v3/codec/auth-messages.ts";
import { type MessageTable, int64, int64Text, many, message, one, repeated, string } from "../v3/codec/message-table.ts";

/** Length of a revision key: main u64 · "_" · sub u64, big-endian. A tombstone's key has a trailing "t". */
export const REVISION_BYTES = 17;
export const TOMBSTONE_MARK = "t";

export interface StoredLease {
  readonly id: string;
  readonly ttlSeconds: number;
  /** At the last checkpoint; 0 if there was none. */
  readonly remainingSeconds: number;
}
export const STORED_LEASE: MessageTable<StoredLease> = message("leasepb.Lease", {
  id: int64Text("ID", 1),
  ttlSeconds: int64("TTL", 2),
  remainingSeconds: int64("RemainingTTL", 3),
});

export interface StoredUser {
  readonly name: string;
  /** Its bcrypt hash. */
  readonly password: string;
  readonly roles: readonly string[];
  readonly options: UserAddOptionsMessage | null;
}
export const STORED_USER: MessageTable<StoredUser> = message("authpb.User", {
  name: string("name", 1),
  password: string("password", 2),
  roles: repeated(string("roles", 3)),
  options: one(() => USER_ADD_OPTIONS, "options", 4),
});

export interface StoredRole {
  readonly name: string;
  readonly permissions: readonly PermissionMessage[];
}
export const STORED_ROLE: MessageTable<StoredRole> = message("authpb.Role", {
  name: string("name", 1),
  permissions: many(() => PERMISSION, "keyPermission", 2),
});
