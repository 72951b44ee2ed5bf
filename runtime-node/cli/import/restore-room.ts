/** Finds out before the first write whether the limits of a namespace have room for a restore. */
import type { NamespaceStatus } from "../../../core/api/admin/namespace-admin.ts";
import { dataLeasesMax, isDataTtl, limitForData } from "../../../core/store/lease/lease-capacity.ts";
import { isSharedLease } from "../../../core/store/lease/shared-lease-ids.ts";
import { HISTORY_QUOTA_PART } from "../../../core/replica/limits.ts";
import { printError } from "../../visible-text.ts";
import type { Cluster, StatusReply } from "../../connection/cluster.ts";
import { patiently } from "../../import/patiently.ts";
import type { RestorePlan } from "./restore-store.ts";

/**
 * Deleted and replaced keys free no space, because they remain in the history.
 * @param known the quota, if the caller may read it from the admin API
 * @returns the cause and the remedy; undefined if the restore fits
 */
export async function lackOfSpace(
  target: Cluster,
  name: string,
  plan: RestorePlan,
  known: number | undefined,
): Promise<string | undefined> {
  if (plan.bytes === 0) return undefined;
  const status = await patiently(() => target.call<StatusReply>("maintenance/status", {}, { repeatable: true }));
  const [used, quota] = [Number(status.dbSizeInUse ?? 0), known ?? Number(status.dbSizeQuota ?? Infinity)];
  if (quota === Infinity)
    printError(`The quota of ${name} cannot be read, so it is not checked. The restore adds ${plan.bytes} bytes to ${used}.`);
  // Beyond this part, the store compacts the history, and the replaced keys would be lost with it.
  const part = plan.changed.length + plan.added.length > 0 ? HISTORY_QUOTA_PART : 1;
  const needed = Math.ceil((used + plan.bytes) / part);
  if (needed <= quota) {
    const isAlarmed = status.errors?.some((error) => error.includes("NOSPACE")) === true;
    return isAlarmed ? `${name} has the alarm NOSPACE. Clear it with quorate alarm disarm` : undefined;
  }
  const why = part < 1 ? " and keep the replaced keys in its history" : "";
  const remedies = [
    `Raise it with quorate namespace limit ${name} --quota-bytes ${needed}`,
    ...((plan.liveBytes + plan.bytes) / part <= quota
      ? [`drop the older history with quorate compact ${plan.revision} at /ns/${name}`]
      : []),
    ...(part < 1 ? ["delete the namespace first, which loses the newer keys"] : []),
  ];
  return `${name} uses ${used} bytes and needs a quota of ${needed} to add ${plan.bytes}${why}, but its quota is ${quota}. ${remedies.join(", or ")}`;
}

/** @returns the cause and the remedy; undefined if the leases fit */
export function lackOfLeases(status: NamespaceStatus, plan: RestorePlan): string | undefined {
  const { name, countedLeases: leases = status.leases } = status;
  const { maxLeases } = status.limits;
  const newLeases = plan.newLeases.filter(({ id }) => !isSharedLease(id));
  if (maxLeases === null || newLeases.length === 0) return undefined;
  const total = leases + newLeases.length;
  const hasData = newLeases.some(({ ttlSeconds }) => isDataTtl(ttlSeconds));
  const allowed = hasData ? dataLeasesMax(maxLeases) : maxLeases;
  if (total <= allowed) return undefined;
  const needed = hasData ? limitForData(total) : total;
  const share = hasData ? `, of which keys with a TTL may use ${allowed}` : "";
  return (
    `${name} has ${leases} leases and needs ${newLeases.length} more, but its limit is ${maxLeases}${share}. ` +
    `Raise it with quorate namespace limit ${name} --max-leases ${needed}`
  );
}
