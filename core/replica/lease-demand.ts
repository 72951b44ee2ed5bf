/** Tells from a command how many leases it may grant, and what for. This also works for commands that an earlier release forwards. */
import type { LeaseGrant, Operation, StoreCommand, TxnRequest } from "../store/command.ts";
import { isDataTtl } from "../store/lease/lease-capacity.ts";
import { isSharedLease } from "../store/lease/shared-lease-ids.ts";
import type { V2TreeView } from "../store/v2-tree/v2-tree-view.ts";

/** The leases that a command may grant. */
export interface LeaseDemand {
  readonly purpose: "coordination" | "data" | "shared";
  readonly count: number;
}

/** @returns undefined if the command adds no lease */
export function leaseDemandOf(command: StoreCommand, v2: Pick<V2TreeView, "node">): LeaseDemand | undefined {
  if (command.kind === "leaseGrant") return { purpose: purposeWithoutKey(command), count: 1 };
  if (command.kind === "txn") return demandOfTxn(command);
  if (command.kind !== "v2" || command.method === "delete" || command.ttlSeconds === null) return undefined;
  const { expiresAt = null } = v2.node(command.path) ?? {};
  const replacesTtl = command.method !== "post" && expiresAt !== null;
  return replacesTtl ? undefined : { purpose: "data", count: 1 };
}

function purposeWithoutKey({ id, ttlSeconds }: LeaseGrant): LeaseDemand["purpose"] {
  if (isSharedLease(id)) return "shared";
  return isDataTtl(ttlSeconds) ? "data" : "coordination";
}

function demandOfTxn(request: TxnRequest): LeaseDemand | undefined {
  const count = countGrants(request);
  if (count === 0) return undefined;
  const purposes = purposesIn(request);
  if (purposes.includes("data")) return { purpose: "data", count };
  return { purpose: purposes.includes("coordination") ? "coordination" : "shared", count };
}

/** Only one branch runs, so the larger one counts. */
function countGrants({ success, failure, extras }: TxnRequest): number {
  return Math.max((extras?.grants?.length ?? 0) + countInBranch(success), countInBranch(failure));
}

function countInBranch(branch: readonly Operation[]): number {
  let count = 0;
  for (const one of branch) if (one.op === "txn") count += countGrants(one);
  return count;
}

function purposesIn({ success, failure, extras }: TxnRequest): LeaseDemand["purpose"][] {
  const purposes = (extras?.grants ?? []).map((grant) => {
    if (grant.isImplicit === true) return "data";
    // Only recipes grant an explicit lease together with a write. That of an announced service can last for days.
    return success.length > 0 ? "coordination" : purposeWithoutKey(grant);
  });
  for (const branch of [success, failure]) for (const one of branch) if (one.op === "txn") purposes.push(...purposesIn(one));
  return purposes;
}
