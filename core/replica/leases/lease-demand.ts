/** Tells from a command how many leases it may grant, and what for. */
import type { LeaseGrant, LeaseId, Operation, StoreCommand, TxnRequest } from "../../store/command.ts";
import { isDataTtl } from "../../store/lease/lease-capacity.ts";
import { isSharedLease } from "../../store/lease/shared-lease-ids.ts";
import type { LeaseTable } from "../../store/state-storage-port.ts";
import type { V2TreeView } from "../../store/v2-tree/v2-tree-view.ts";
import type { VersionStore } from "../../store/version-store-port.ts";

/** The state that tells whether a new TTL replaces an old one. */
export interface LeasedState {
  readonly table: LeaseTable;
  readonly head: VersionStore["head"];
  readonly v2: Pick<V2TreeView, "node">;
}

/** The leases that a command may grant. */
export interface LeaseDemand {
  readonly purpose: "coordination" | "data" | "shared";
  readonly count: number;
  /** Like `count`, without those that replace the lease of a key. Reads the keys. Absent if the command writes none. */
  readonly countAdded?: () => number;
}

/** @returns undefined if the command adds no lease */
export function leaseDemandOf(command: StoreCommand, state: LeasedState): LeaseDemand | undefined {
  if (command.kind === "leaseGrant") return { purpose: purposeWithoutKey(command), count: 1 };
  if (command.kind === "txn") return demandOfTxn(command, state);
  if (command.kind !== "v2" || command.method === "delete" || command.ttlSeconds === null) return undefined;
  const { expiresAt = null } = state.v2.node(command.path) ?? {};
  const replacesTtl = command.method !== "post" && expiresAt !== null;
  return replacesTtl ? undefined : { purpose: "data", count: 1 };
}

function purposeWithoutKey({ id, ttlSeconds }: LeaseGrant): LeaseDemand["purpose"] {
  if (isSharedLease(id)) return "shared";
  return isDataTtl(ttlSeconds) ? "data" : "coordination";
}

function demandOfTxn(request: TxnRequest, state: LeasedState): LeaseDemand | undefined {
  const count = countGrants(request);
  if (count === 0) return undefined;
  const purposes = purposesIn(request);
  const countAdded = (): number => countGrants(request, new Set(replacementsIn(request, state)));
  if (purposes.includes("data")) return { purpose: "data", count, countAdded };
  return { purpose: purposes.includes("coordination") ? "coordination" : "shared", count };
}

/** The new leases of the keys whose current lease ends when they are overwritten. */
function replacementsIn({ success, failure }: TxnRequest, state: LeasedState): LeaseId[] {
  return [...success, ...failure].flatMap((one) => {
    if (one.op === "txn") return replacementsIn(one, state);
    if (one.op !== "put") return [];
    const current = state.head(one.key)?.lease;
    const isImplicit = current !== undefined && state.table.get(current)?.isImplicit === true;
    return isImplicit && state.table.keyCount(current) === 1 ? [one.lease] : [];
  });
}

/** Only one branch runs, so the larger one counts. */
function countGrants({ success, failure, extras }: TxnRequest, omitted?: ReadonlySet<LeaseId>): number {
  const own = extras?.grants?.filter(({ id }) => !omitted?.has(id)).length ?? 0;
  return Math.max(own + countInBranch(success, omitted), countInBranch(failure, omitted));
}

function countInBranch(branch: readonly Operation[], omitted?: ReadonlySet<LeaseId>): number {
  let count = 0;
  for (const one of branch) if (one.op === "txn") count += countGrants(one, omitted);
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
