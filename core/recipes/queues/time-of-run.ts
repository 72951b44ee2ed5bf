/** The time by which the runs of a schedule are ordered and shown. It has no imports, because the console's bundle includes it. */

/** When a run was sent. For one that was left out, when it was due, and not when that was noted. */
export function timeOfRun({
  id,
  at,
  scheduledAt,
}: {
  readonly id?: string | null;
  readonly at: number;
  readonly scheduledAt: number;
}): number {
  return typeof id === "string" ? at : scheduledAt;
}
