/** Metrics of scheduled backups. A member without `--backup-to` has none of them. */
import type { Page } from "./page.ts";

export interface BackupStats {
  /** When the state of the cluster's last verified backup was captured, in milliseconds since 1970; 0 if there is none. */
  readonly succeededMs: number;
  readonly everyMs: number;
  /** Failed attempts of this member since it started. */
  readonly failures: number;
}

export function addBackups(page: Page, backups: BackupStats | undefined): void {
  if (backups === undefined) return;
  page.gauge(
    "quorate_backup_last_success_timestamp_seconds",
    "Time of the cluster's last verified backup, whichever member made it; 0 if there is none.",
    () => backups.succeededMs / 1_000,
  );
  page.gauge("quorate_backup_interval_seconds", "Time between two scheduled backups.", () => backups.everyMs / 1_000);
  page.counter("quorate_backup_failures_total", "Backups that this member attempted and that failed.", () => backups.failures);
}
