/**
 * Checks the `EXPECTED_KEYS` of a transaction, which saves a release the read barrier for listing the keys of its lease.
 *
 * A leader that has applied all it knows to be committed checks its own data, and appends the entry in the same step. If a newer leader has
 * committed anything by then, this entry can never be committed. So whenever the entry takes effect, the check has seen every earlier write.
 */
import { errLeaseShared } from "../../errors.ts";
import type { StoreCommand } from "../../store/command.ts";
import { someKeysOf } from "../../store/lease/lease-keys.ts";
import type { StoreView } from "../../store/store-view.ts";
import { revokedBy } from "../../store/txn-extras.ts";

/** @throws QuorateError conflict if a lease that the command revokes has any other key */
export function checkExpectedKeys(store: Pick<StoreView, "lease">, command: StoreCommand, expected: readonly string[]): void {
  const leases = command.kind === "txn" ? revokedBy(command) : [];
  const keys = leases.flatMap((lease) => someKeysOf(store.lease(lease), expected.length + 1));
  const known = new Set(expected);
  if (!keys.every((key) => known.has(key))) throw errLeaseShared();
}
