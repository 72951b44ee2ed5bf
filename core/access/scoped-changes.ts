/** The scoped-token permissions that a write requires. See `Change` in core/tokens/scope.ts. */
import { type Bytes, EMPTY } from "../bytes/bytes.ts";
import type { Compare } from "../store/command.ts";
import type { Writing } from "../store/auth/touched-keys.ts";
import type { Need } from "../tokens/scope.ts";

const NO_LEASE = "0";

/**
 * @param by undefined for the keys of a lease that is being revoked or gets another key
 * @param compare the conditions that guard the write
 */
export function changesOf(by: Writing | undefined, compare: readonly Compare[] = []): readonly Need[] {
  switch (by?.op) {
    // A session may delete the keys it holds by revoking its lease, which is also how it releases them.
    case undefined:
      return ["write"];
    case "append":
      return ["append"];
    case "delete":
      return ["delete"];
    case "put":
      if (compare.length > 0 && absentIn(compare).has(by.key)) return ["create"];
      // On a lease, an existing key would be deleted later.
      return by.lease === NO_LEASE || by.ignoreLease ? ["put"] : ["put", "delete"];
    case "v2":
      if (by.method === "post") return ["append"];
      if (by.method === "delete") return ["delete"];
      return by.ttlSeconds === null && !by.dir && !by.recursive ? ["put"] : ["put", "delete"];
  }
}

/** Cache for `absentIn`, keyed by the conditions. */
const absent = new WeakMap<readonly Compare[], ReadonlySet<Bytes>>();

/** The keys that must not exist. Collected once for all puts of a transaction, because there may be thousands of both. */
function absentIn(compare: readonly Compare[]): ReadonlySet<Bytes> {
  const known = absent.get(compare);
  if (known !== undefined) return known;
  const found = new Set(compare.filter(isAbsence).map(({ key }) => key));
  absent.set(compare, found);
  return found;
}

/** Whether a condition requires that a key does not exist. No key was created or changed at revision 0. */
function isAbsence({ end, target, operator, value }: Compare): boolean {
  return end === EMPTY && operator === "equal" && value === 0 && target !== "value" && target !== "lease";
}
