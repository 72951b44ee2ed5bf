/** Checks the age of the last scheduled backup, by the metrics of a member. */
import { BACKUP_INTERVALS_MAX } from "../../../core/health/incident-setup.ts";
import type { Finding } from "./finding.ts";

const ADVICE = 'Search the log of the leader for "backup failed"';

/**
 * @param page metrics in Prometheus' text format
 * @returns undefined if the member takes no backups, or does not serve its metrics at this endpoint
 */
export function judgeBackups(page: string, nowMs: number): Finding | undefined {
  const secondsOf = (name: string): number => Number(new RegExp(`^quorate_backup_${name}_seconds (\\S+)$`, "m").exec(page)?.[1]);
  const [last, interval] = [secondsOf("last_success_timestamp"), secondsOf("interval")];
  if (Number.isNaN(last) || Number.isNaN(interval)) return undefined;
  const what = "backups";
  if (last === 0) return { what, state: "warning", found: `none has succeeded yet. ${ADVICE}` };
  const found = `the last verified one is from ${new Date(last * 1_000).toISOString()}`;
  if (nowMs / 1_000 - last <= BACKUP_INTERVALS_MAX * interval) return { what, state: "ok", found };
  return { what, state: "bad", found: `${found}, more than two intervals ago. ${ADVICE}` };
}
