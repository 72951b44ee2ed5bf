/** Writes log entries as one line of JSON each, as the platform expects. */
import type { AuditRecord } from "../core/access/audited-member.ts";

/** Writes a record of the audit log. It has the same fields as on Node. */
export function logAudit(record: AuditRecord): void {
  console.log(JSON.stringify({ message: "audit", time: new Date().toISOString(), ...record }));
}

/** @param details an `error` in them is logged with its stack */
export function log(level: "warn" | "error", message: string, details: Readonly<Record<string, unknown>>): void {
  const { error, ...rest } = details;
  const text = error instanceof Error ? { error: error.stack ?? error.message } : error === undefined ? {} : { error: String(error) };
  console[level](JSON.stringify({ level, message, ...rest, ...text }));
}
