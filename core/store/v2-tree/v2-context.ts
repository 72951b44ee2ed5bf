/**
 * The parts of the state machine that the v2 tree works on: the keys, the leases that represent its TTLs, and the commit.
 *
 * `applyV2(command, time, context)` checks everything first and throws a QuorateError without having written anything. Otherwise it writes
 * with `put` and `delete`, and calls `commit` once. `expireV2(lease, time, context)` does the same for an expired TTL, or nothing if the
 * node no longer exists; the state machine removes the lease afterwards.
 *
 * A new TTL needs a lease before the key is written: `leases.grant(leases.unusedId(store.openRevision), ttlSeconds, { path, expiresAt })`.
 * If a node with a TTL is overwritten, its old lease is removed with `leases.remove`; the write has already detached the key.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import type { KeyRange, KeyValue, LeaseId } from "../command.ts";
import type { LeaseTable } from "../state-storage-port.ts";
import type { VersionHead, VersionStore } from "../version-store-port.ts";
import type { V2Note } from "./v2-command.ts";

/** What the v2 tree needs from the state machine. */
export interface V2Context {
  /** For reads only. Use `put` and `delete` below for writes, because they keep the leases consistent. */
  readonly store: VersionStore;
  readonly leases: LeaseTable;
  /** Writes a key. @param lease "0", or an existing lease */
  put(key: Bytes, value: Bytes, lease: LeaseId): KeyValue;
  /** Deletes a key. @returns the deleted version; undefined if the key does not exist */
  delete(key: Bytes): VersionHead | undefined;
  /** See `LeasedKeys.deleteNodes`. */
  deleteNodes(range: KeyRange, includes: (key: Bytes) => boolean, except: LeaseId | null): void;
  /**
   * Commits the writes as revision `store.openRevision`, and notifies watchers.
   * @returns the current revision, which is the same as before if nothing was written
   */
  commit(note: V2Note | null): number;
}
