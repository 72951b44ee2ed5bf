/**
 * Grants of roles in recipe terms, such as `queues:shop-*:put` (entry.ts). Each is stored as an ordinary permission to read one
 * key, so the log, snapshots and etcd's clients need to know nothing about them:
 *
 *     /quorate/grants/<entry>    the key itself never exists
 *
 * The state machine does not interpret them. The member that proposes a command does: see core/access/role-access.ts.
 */
import { type Bytes, EMPTY } from "../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../bytes/utf8.ts";
import type { Permission } from "../store/auth/permissions.ts";
import type { KeyRange } from "../store/command.ts";
import { type Entry, parseEntry } from "./entry.ts";

const PREFIX = "/quorate/grants/";

/** The permission that stands for an entry. */
export function permissionOfEntry(entry: string): Permission {
  return { type: "read", key: utf8Encode(PREFIX + entry), end: EMPTY };
}

/** The entry that a permission stands for; undefined for an ordinary one. */
export function entryOfPermission({ key, end }: KeyRange): string | undefined {
  return end === EMPTY && key.startsWith(PREFIX) ? utf8Decode(key.slice(PREFIX.length) as Bytes) : undefined;
}

/** The entries among permissions. One that this release does not know allows nothing. */
export function entriesIn(permissions: readonly KeyRange[]): Entry[] {
  const entries: Entry[] = [];
  for (const permission of permissions) {
    const text = entryOfPermission(permission);
    try {
      if (text !== undefined) entries.push(parseEntry(text));
    } catch {
      // granted by a later release
    }
  }
  return entries;
}
