/** Rights to all keys of a lease, under names by which a lease with many keys remembers them. See core/store/lease/key-set.ts. */
import type { AuthView } from "../../store/auth/auth-store.ts";
import type { Right } from "../../store/lease/key-set.ts";
import type { StoreView } from "../../store/store-view.ts";
import type { Scope } from "../../tokens/scope.ts";
import { changesRevoked } from "./revoked-tokens.ts";

/** Not the ID of a token, which those that were narrowed from it have too. */
const numbers = new WeakMap<Scope, number>();
let lastNumber = 0;

function numberOf(scope: Scope): number {
  if (!numbers.has(scope)) numbers.set(scope, ++lastNumber);
  return numbers.get(scope)!;
}

/** The right of a scoped token to write. */
export const writerIn = (scope: Scope): Right => ({ name: `scope ${numberOf(scope)}`, covers: (range) => scope.permits("write", range) });

/** The same without the list of revoked tokens, which it may not change. */
export const changerIn = (scope: Scope, store: StoreView): Right => ({
  name: `changes of scope ${numberOf(scope)}`,
  covers: (range) => scope.permits("write", range) && !changesRevoked(store, range),
});

/** The right of a user to read, as long as users and roles do not change. */
export const readerOf = (auth: AuthView, user: string): Right => ({
  name: `reads ${auth.revision} ${user}`,
  covers: (range) => auth.permits(user, "read", range),
});
