/**
 * A bounded cache of users' merged permissions. Thousands of users can have the same large role, so users with the same roles share an
 * entry.
 */
import { assert } from "../../invariant.ts";
import type { Entry } from "../../tokens/entry.ts";
import { entriesIn } from "../../tokens/role-entries.ts";
import type { Role, User } from "./auth-state.ts";
import { type Permission, RangeSet, byKey } from "./permissions.ts";

/** Minimum capacity, in permissions. Each takes two references. */
const CAPACITY_MIN = 50_000;
/** The capacity grows by one per this many bytes of users and roles: enough to cache every permission several times. */
const BYTES_PER_SLOT = 16;

/** The merged permissions of a set of roles. */
export interface MergedPermissions {
  readonly read: RangeSet;
  readonly write: RangeSet;
  /** The grants in recipe terms. */
  readonly entries: readonly Entry[];
}

/** The users and roles of a store. */
interface Source {
  role(name: string): Role | undefined;
  readonly bytes: number;
}

/** Caches merged permissions. Call `forget` when a role changes. */
export class PermissionCache {
  readonly #source: Source;
  /** Keyed by the role names as JSON. */
  readonly #entries = new Map<string, { readonly roles: readonly string[]; readonly merged: MergedPermissions; readonly count: number }>();
  /** Memoised cache keys: serialising the names would take longer than the permission check. */
  readonly #keys = new WeakMap<User["roles"], string>();
  #count = 0;

  constructor(source: Source) {
    this.#source = source;
  }

  /** Number of cached role combinations. */
  get size(): number {
    return this.#entries.size;
  }

  /** The permissions of a user with these roles. */
  of(roles: User["roles"]): MergedPermissions {
    let key = this.#keys.get(roles);
    if (key === undefined) this.#keys.set(roles, (key = JSON.stringify(roles)));
    const cached = this.#entries.get(key);
    if (cached !== undefined) return cached.merged;
    const all = this.#permissionsOf(roles);
    const count = roles.length + all.length + Math.floor(key.length / BYTES_PER_SLOT);
    if (this.#count + count > CAPACITY_MIN + this.#source.bytes / BYTES_PER_SLOT) this.clear();
    const merged = merge(all);
    this.#entries.set(key, { roles, merged, count });
    this.#count += count;
    return merged;
  }

  /** Invalidates all entries that include a role. */
  forget(role: string): void {
    for (const [key, { roles, count }] of this.#entries) {
      if (!roles.includes(role)) continue;
      this.#entries.delete(key);
      this.#count -= count;
    }
  }

  clear(): void {
    this.#entries.clear();
    this.#count = 0;
  }

  /** Checks that nothing is out of date. @throws InvariantError */
  check(): void {
    for (const { roles, merged } of this.#entries.values()) {
      const { read, write } = merge(this.#permissionsOf(roles));
      assert(merged.read.equals(read) && merged.write.equals(write), () => `the permissions of ${roles.join()} have changed`);
    }
  }

  /** Sorted once for both sets. Not with `flatMap`, which takes several times as long. */
  #permissionsOf(roles: User["roles"]): Permission[] {
    const all: Permission[] = [];
    for (const role of roles) for (const one of this.#source.role(role)?.permissions ?? []) all.push(one);
    return roles.length > 1 ? all.toSorted(byKey) : all;
  }
}

function merge(all: readonly Permission[]): MergedPermissions {
  const read = new RangeSet(all.filter(({ type }) => type !== "write"));
  const isSame = all.every(({ type }) => type === "readwrite");
  return { read, write: isSame ? read : new RangeSet(all.filter(({ type }) => type !== "read")), entries: entriesIn(all) };
}
