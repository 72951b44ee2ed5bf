/** Access checks over all keys of a lease. A large lease caches their results by name: see core/store/lease/key-set.ts. */
import type { AuthView } from "../../store/auth/auth-store.ts";
import type { AccessCheck } from "../../store/lease/key-set.ts";
import type { StoreView } from "../../store/store-view.ts";
import type { Scope } from "../../tokens/scope.ts";
import { changesRevoked } from "./revoked-tokens.ts";

/** Token IDs cannot identify a scope, because derived tokens share their parent's ID. */
const numbers = new WeakMap<Scope, number>();
let lastNumber = 0;

function numberOf(scope: Scope): number {
  if (!numbers.has(scope)) numbers.set(scope, ++lastNumber);
  return numbers.get(scope)!;
}

/** A scoped token's write access. */
export const scopeWriteAccess = (scope: Scope): AccessCheck => ({
  name: `scope ${numberOf(scope)}`,
  covers: (range) => scope.permits("write", range),
});

/** Write access excluding the revocation list, which scoped tokens may not change. */
export const scopeChangeAccess = (scope: Scope, store: StoreView): AccessCheck => ({
  name: `changes of scope ${numberOf(scope)}`,
  covers: (range) => scope.permits("write", range) && !changesRevoked(store, range),
});

/** A user's read access, valid until users or roles change. */
export const readAccessOf = (auth: AuthView, user: string): AccessCheck => ({
  name: `reads ${auth.revision} ${user}`,
  covers: (range) => auth.permits(user, "read", range),
});
