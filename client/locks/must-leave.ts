/** Decides whether a failed acquisition has to remove the wait-queue entry of its lease. */
import { isReason } from "../../core/errors.ts";
import { isUnknown } from "../../core/recipes/retry.ts";

/** Reasons with which a request fails before it joins the wait queue. */
const REFUSALS = ["badField", "permissionDenied", "noSpace", "unreachable"] as const;

/** What is known about an acquisition that has failed. */
export interface FailedAcquisition {
  readonly error: unknown;
  /** Where its lease comes from: generated for this call, the caller's `id`, or the caller's `session`. */
  readonly lease: "generated" | "id" | "session";
  /** Number of requests that it has made, not counting retries. */
  readonly requests: number;
  /** Whether an earlier call of the same session holds the resource. */
  readonly isHeldBySession: boolean;
}

/** Whether the call may have left an entry that nobody else is responsible for. */
export function mustLeave({ error, lease, requests, isHeldBySession }: FailedAcquisition): boolean {
  // The wait has timed out, and the entry is already removed.
  if (isReason(error, "held")) return false;
  // Any request that has arrived may have granted the lease. Retries for one that has not would only keep the process from exiting.
  // A store without the operation, such as etcd, has granted none either.
  if (lease === "generated") return requests > 1 || isUnknown(error) || !(isReason(error, "unreachable") || isReason(error, "unsupported"));
  // A retry with the same ID finds the entry.
  if (lease === "id") return false;
  // The entry belongs to an earlier call.
  if (isHeldBySession || isReason(error, "conflict")) return false;
  // A refused first request has added nothing, so an entry would belong to another process with that session.
  return requests > 1 || isUnknown(error) || !REFUSALS.some((reason) => isReason(error, reason));
}
