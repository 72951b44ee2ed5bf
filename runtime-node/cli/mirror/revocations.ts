/** Mirrors the revocation list so that no token becomes valid again at the destination. */
import { GENERATIONS_PREFIX, mergeGenerations } from "../../../core/access/token-generations.ts";
import { NO_LEASE, type Operation } from "../../../core/store/command.ts";
import { REVOCATION_LIST } from "../../../core/store/revocation-list.ts";
import type { Side } from "./side.ts";

/** Returns the operations, without their effects that would undo a revocation or a rotation. */
export async function keepRevocations(dest: Side, operations: readonly Operation[], signal: AbortSignal): Promise<Operation[]> {
  const safe: Operation[] = [];
  for (const operation of operations) {
    const isListed = "key" in operation && operation.key.startsWith(REVOCATION_LIST.key);
    const existing = isListed ? await dest.get(operation.key, signal) : undefined;
    if (existing?.key.startsWith(GENERATIONS_PREFIX)) {
      if (operation.op === "put") safe.push({ ...operation, value: mergeGenerations(existing.value, operation.value) });
    } else if (existing === undefined || existing.lease === NO_LEASE) {
      // An entry with a lease is the destination's own, and expires after its token.
      safe.push(operation);
    }
  }
  return safe;
}
