/** Users and roles as immutable plain data. They can take megabytes, so they are hashed and written in slices. */
import { KeySlices } from "../mvcc/read-budget.ts";
import { finishHash, hashBytes, hashNumber } from "../mvcc/version.ts";
import type { TokenKey } from "./auth-change.ts";
import type { Permission } from "./permissions.ts";

/** A user and its roles. */
export interface User {
  readonly name: string;
  /** Hash of the password; null if the user has none. */
  readonly hash: string | null;
  /** Sorted. */
  readonly roles: readonly string[];
}

/** A role and its permissions. */
export interface Role {
  readonly name: string;
  /** Sorted by key. Each range occurs only once. */
  readonly permissions: readonly Permission[];
}

/** Users and roles as stored in a snapshot, in JSON. */
export interface AuthState {
  readonly enabled: boolean;
  readonly revision: number;
  /** Users and roles are sorted by name. */
  readonly users: readonly User[];
  readonly roles: readonly Role[];
  readonly tokenKey?: TokenKey;
}

/** Number of users and permissions in a slice. */
const SLICE = 2_000;

/** Computes the hash of users and roles in slices; 0 if there never were any. */
export function* hashAuth(state: AuthState | null): Generator<undefined, number, void> {
  if (state === null) return 0;
  const { enabled, revision, tokenKey } = state;
  const slices = new KeySlices(SLICE);
  let h = hashNumber(enabled ? 1 : 2, revision);
  if (tokenKey !== undefined) h = hashBytes(hashBytes(h, tokenKey.id), tokenKey.secret);
  for (const { name, hash, roles } of state.users) {
    const names = roles.join("\n");
    h = hashBytes(hashBytes(hashBytes(h, name), hash ?? ""), names);
    if (slices.endsWith(name.length + names.length)) yield undefined;
  }
  for (const { name, permissions } of state.roles) {
    h = hashBytes(h, name);
    if (slices.endsWith(name.length)) yield undefined;
    for (const { type, key, end } of permissions) {
      h = hashBytes(hashBytes(hashBytes(h, type), key), end);
      if (slices.endsWith(key.length + end.length)) yield undefined;
    }
  }
  return finishHash(h);
}

/** Yields the output of `JSON.stringify` in chunks that each take about a millisecond. */
export function* authChunks(state: AuthState): Generator<string, void, void> {
  const slices = new KeySlices(SLICE);
  let text = "";
  for (const part of partsOf(state)) {
    text += part;
    if (!slices.endsWith(part.length)) continue;
    yield text;
    text = "";
  }
  yield text;
}

function* partsOf({ enabled, revision, users, roles, tokenKey }: AuthState): Generator<string, void, void> {
  yield `{"enabled":${enabled},"revision":${revision},"users":[`;
  yield* listed(users);
  yield '],"roles":[';
  for (const [at, { name, permissions }] of roles.entries()) {
    yield `${at === 0 ? "" : ","}{"name":${JSON.stringify(name)},"permissions":[`;
    yield* listed(permissions);
    yield "]}";
  }
  yield tokenKey === undefined ? "]}" : `],"tokenKey":${JSON.stringify(tokenKey)}}`;
}

function* listed(items: readonly object[]): Generator<string, void, void> {
  for (const [at, item] of items.entries()) yield (at === 0 ? "" : ",") + JSON.stringify(item);
}
