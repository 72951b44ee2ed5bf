/** Which errors of a member leave the outcome of a write open. */
import type { ErrorReason } from "../error-reasons.ts";
import type { QuorateError } from "../errors.ts";

/** After an error with one of these reasons, a write may have had its effect. After all others, nothing was changed. */
const UNKNOWN: ReadonlySet<ErrorReason> = new Set<ErrorReason>([
  "connectionLost",
  "internal",
  "leaderChanged",
  "leaderTransferTimeout",
  "stopped",
  "storageFailed",
  "timeout",
]);

/** Whether a write that failed may have had its effect. */
export function mayHaveHappened({ reason, details }: QuorateError): boolean {
  return UNKNOWN.has(reason) || details["outcome"] === "unknown";
}
