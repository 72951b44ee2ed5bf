/**
 * Applies the `extras` of transactions: leases to grant or revoke, and records of API requests. They let a recipe do in one log entry what
 * would otherwise take up to four. Since state-machine version 7.
 *
 * Like the operations of a transaction, extras are checked before the first write, and cannot fail afterwards.
 */
import { errDuplicateKey, errLeaseExists, errLeaseNotFound, errLeaseTtlTooLarge, errRequestRepeated } from "../errors.ts";
import { type CommandBody, EXPECTED_KEYS, type LeaseId, NO_LEASE, type PutRequest, type TxnExtras, type TxnRequest } from "./command.ts";
import { LEASE_TTL_SECONDS_MAX } from "./lease/lease-table.ts";
import type { LeasedKeys } from "./lease/leased-keys.ts";
import type { LeaseTable, SessionTable } from "./state-storage-port.ts";
import type { VersionStore } from "./version-store-port.ts";

const NONE: readonly TxnExtras[] = [];

/** The extras of a transaction and of those nested in either of its branches. */
export function extrasIn({ extras, success, failure }: TxnRequest): readonly TxnExtras[] {
  let all = extras === undefined ? NONE : [extras];
  for (const one of success) if (one.op === "txn") all = all.concat(extrasIn(one));
  for (const one of failure) if (one.op === "txn") all = all.concat(extrasIn(one));
  return all;
}

/** The leases that a transaction may revoke. */
export function revokedBy(request: TxnRequest): LeaseId[] {
  // Not `flatMap`, which is slow: the permission checks call this several times for a command.
  const leases: LeaseId[] = [];
  for (const { revokes = [] } of extrasIn(request)) for (const lease of revokes) leases.push(lease);
  return leases;
}

/** The `EXPECTED_KEYS` of a command, if it has any. */
export function expectedKeysOf(command: CommandBody): readonly string[] | undefined {
  return command.kind === "txn" ? extrasIn(command).find((extras) => EXPECTED_KEYS in extras)?.[EXPECTED_KEYS] : undefined;
}

/**
 * Checks what does not depend on the comparisons, so that the proposer learns of an earlier attempt whichever branch would be selected.
 * @throws QuorateError requestRepeated, keyReused, resultNotKept, leaseExists, leaseNotFound, leaseTtlTooLarge
 */
export function checkExtras(all: readonly TxnExtras[], leases: LeaseTable, sessions: SessionTable): void {
  const clients = new Set<string>();
  for (const { session, replaces } of all.flatMap(({ records = [] }) => records)) {
    if (clients.has(session.client) || (replaces !== true && sessions.repeated(session) !== undefined)) throw errRequestRepeated();
    clients.add(session.client);
  }
  const ids = new Set<LeaseId>();
  for (const { id, ttlSeconds } of all.flatMap(({ grants = [] }) => grants)) {
    if (id === NO_LEASE) throw errLeaseNotFound();
    if (ttlSeconds > LEASE_TTL_SECONDS_MAX) throw errLeaseTtlTooLarge();
    if (ids.has(id) || leases.get(id) !== undefined) throw errLeaseExists();
    ids.add(id);
  }
}

/** The changes of leases in the selected branches of one transaction. */
export class LeaseChanges {
  readonly #grants: NonNullable<TxnExtras["grants"]>;
  readonly #revokes: readonly LeaseId[];

  constructor(selected: readonly TxnExtras[]) {
    this.#grants = selected.flatMap(({ grants = [] }) => grants);
    this.#revokes = selected.flatMap(({ revokes = [] }) => revokes);
  }

  /** Whether the lease is granted before the operations run. */
  grants(lease: LeaseId): boolean {
    return this.#grants.some(({ id }) => id === lease);
  }

  /** A revision cannot both write and delete a key. @throws QuorateError duplicateKey if the written key would have a revoked lease */
  checkWrite(write: Pick<PutRequest, "lease"> & Partial<Pick<PutRequest, "key" | "ignoreLease">>, store: VersionStore): void {
    if (this.#revokes.length === 0) return;
    const lease = write.ignoreLease === true ? store.head(write.key!)!.lease : write.lease;
    if (lease !== NO_LEASE && this.#revokes.includes(lease)) throw errDuplicateKey();
  }

  /** Call before the operations. */
  grant(keys: LeasedKeys): void {
    for (const grant of this.#grants) keys.grant(grant);
  }

  /** Call after the operations. TTLs of v2 are skipped, because their expiry needs a revision of its own. */
  revoke(keys: LeasedKeys, leases: LeaseTable): void {
    for (const id of this.#revokes) {
      if (leases.get(id)?.v2 !== null) continue;
      keys.deleteOf(id);
      leases.remove(id);
    }
  }
}
