/** Access checks over all keys of a lease. A large lease caches their results by name: see core/store/lease/key-set.ts. */
import type { AuthView } from "../store/auth/auth-store.ts";
import type { KeyRange } from "../store/command.ts";
import type { AccessCheck } from "../store/lease/key-set.ts";
import type { Need, Scope } from "../tokens/scope.ts";

/** The permissions of a token or a user. */
export interface Access {
  /** Differs between different permissions. */
  readonly name: string;
  permits(need: Need, range: KeyRange): boolean;
}

/** Token IDs cannot identify a scope, because derived tokens share their parent's ID. */
const numbers = new WeakMap<Scope, number>();
let lastNumber = 0;

function numberOf(scope: Scope): number {
  if (!numbers.has(scope)) numbers.set(scope, ++lastNumber);
  return numbers.get(scope)!;
}

/** The permissions of a scoped token. */
export const scopeAccess = (scope: Scope): Access => ({
  name: `scope ${numberOf(scope)}`,
  permits: (need, range) => scope.permits(need, range),
});

/** All permissions of a user, valid until users or roles change. */
export const userAccess = (auth: AuthView, user: string): Access => ({
  name: `user ${auth.revision} ${user}`,
  permits: (need, range) => auth.permits(user, need, range),
});

/** The check of one kind of access. */
export const checkOf = (access: Access, need: Need): AccessCheck => ({
  name: `${need} ${access.name}`,
  covers: (range) => access.permits(need, range),
});
