/**
 * Grants of roles in recipe terms, such as `queues:shop-*:put` (core/tokens/entry.ts). Each is stored as an ordinary permission to read one
 * key, so the log, snapshots and etcd's clients need to know nothing about them:
 *
 *     /quorate/grants/<entry>    the key itself never exists
 *
 * The state machine does not interpret them. The member that proposes a command does: see core/api/auth/role-access.ts.
 */
import { type Bytes, EMPTY, prefixEnd } from "../../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../../bytes/utf8.ts";
import { type Common, type Entry, isForDedupRecords, parseEntry } from "../../tokens/entry.ts";
import { KINDS, type Need } from "../../tokens/verbs.ts";
import type { KeyRange } from "../command.ts";
import type { Permission } from "./permissions.ts";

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

const AUXILIARY = /^\/quorate\/(?:dedup\/([a-z]+)|config-acks)\/([^/]+)\//;

/**
 * Whether an access to dedup records or acknowledgements, which are stored apart from their recipe, follows from ranges for that recipe.
 * @param covers whether the ranges of the user allow an access
 */
export function isImplied(need: Need, { text }: Common, covers: (need: "read" | "write", range: KeyRange) => boolean): boolean {
  const [, dedupKind, segment] = AUXILIARY.exec(text) ?? [];
  const kind = dedupKind ?? "config";
  if (segment === undefined || !Object.hasOwn(KINDS, kind)) return false;
  const { at, isOneKey } = KINDS[kind]!;
  const key = `/quorate/${at}/${segment}${isOneKey ? "" : "/"}` as Bytes;
  const recipe = { key, end: isOneKey ? EMPTY : prefixEnd(key) };
  if (dedupKind === undefined) return covers(need === "read" ? "read" : "write", recipe);
  return isForDedupRecords(need) && covers("write", recipe) && covers("read", recipe);
}
