/** What a role with ranges for the keys of a recipe may do besides. Enforced like grants in recipe terms: see core/access/role-access.ts. */
import { type Bytes, EMPTY, prefixEnd } from "../../bytes/bytes.ts";
import { type Common, isForDedupRecords } from "../../tokens/entry.ts";
import { KINDS, type Need } from "../../tokens/verbs.ts";
import type { KeyRange } from "../command.ts";

const AUXILIARY = /^\/quorate\/(?:dedup\/([a-z]+)|config-acks|(publications))\/([^/]+)\//;

/**
 * Whether an access to dedup records, acknowledgements or publications, which are stored apart from their recipe, follows from ranges for
 * that recipe.
 * @param covers whether the ranges of the user allow an access
 */
export function isImplied(need: Need, { text }: Common, covers: (need: "read" | "write", range: KeyRange) => boolean): boolean {
  const [, dedupKind, publications, segment] = AUXILIARY.exec(text) ?? [];
  const kind = dedupKind ?? "config";
  if (segment === undefined || !Object.hasOwn(KINDS, kind)) return false;
  const { at, isOneKey } = KINDS[kind]!;
  const key = `/quorate/${at}/${segment}${isOneKey ? "" : "/"}` as Bytes;
  const recipe = { key, end: isOneKey ? EMPTY : prefixEnd(key) };
  if (publications !== undefined) return need === "read" && covers("read", recipe);
  if (dedupKind === undefined) return covers(need === "read" ? "read" : "write", recipe);
  return isForDedupRecords(need) && covers("write", recipe) && covers("read", recipe);
}
