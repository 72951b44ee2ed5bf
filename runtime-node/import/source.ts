/** The common form of all import formats: a sequence of entries, each of which is either imported or reported as skipped. */

import type { Bytes } from "../../core/bytes/bytes.ts";
import type { SavedState } from "../snapshot/saved-state.ts";
import type { AuthView } from "../../core/store/auth/auth-store.ts";

/** The users and roles of a source. */
export type Users = Pick<AuthView, "userNames" | "user" | "roleNames" | "role">;

/** Key and value in base64, as in the JSON gateway. */
export interface Pair {
  readonly key: string;
  readonly value: string;
  /** Undefined: the key is permanent. */
  readonly lease?: Lease;
  /** Only a Quorate store accepts it. */
  readonly contentType?: Bytes;
}

export interface Lease {
  /** In decimal digits. */
  readonly id: string;
  readonly ttlSeconds: number;
}

/** Something that is not imported. Entries with the same description are counted together. */
export interface LeftOut {
  readonly leftOut: string;
  /** The key that it belongs to, in base64. */
  readonly of?: string;
}

/** Reported in addition to a pair whose lease is not imported, because it is incomplete or --no-leases was given. */
export const LEASE_STAYS = "leases (their keys are kept)";

export interface Source {
  /** Description such as "etcd snapshot at revision 7"; undefined if the format has no such information. */
  readonly about?: string;
  /** A way in which the result may differ from what the author of the file means. */
  readonly warning?: string;
  /** True if the file has names and values rather than keys of a store, so that a dry run shows what they become. */
  readonly isNamed?: boolean;
  /** Users and roles, if the format has them. */
  readonly users?: Users;
  /** The namespaces of a cluster's backup. The other fields describe only its default store. */
  readonly namespaces?: ReadonlyMap<string, SavedState>;
  /** Reads all entries, from the start each time. @throws CommandError with file and position if it finds damage */
  entries(): Iterable<Pair | LeftOut>;
}
