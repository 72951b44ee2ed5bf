/**
 * What a cluster knows about its own backups. The leader changes the record, the others fetch it with the facts of their peers, and each
 * member keeps it in its data directory. It is not in the store, so that backups change no revision and work when the store is full.
 *
 * Losing the record is safe: the next leader starts a new series at once, and leaves the backups of the old one alone.
 */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { FileSystem } from "../../adapters/file-storage/file-system.ts";
import { replaceFile } from "../../adapters/file-storage/replaced-file.ts";
import type { MemberFacts } from "../../core/replica/cluster/member-facts.ts";
import { BACKUP_RECORD_FILE } from "../snapshot/directory-swap.ts";

export interface BackupRecord {
  /** See `BackupName`. */
  readonly cluster: string;
  readonly series: string;
  readonly restoredFrom?: number | undefined;
  /** Grows with each change. It decides which of two records is newer, because clocks can be wrong. */
  readonly version: number;
  /** When the state of the last verified backup was captured, in milliseconds since 1970; 0 if there is none. */
  readonly succeededMs: number;
  /** When the last attempt began or failed; 0 if it has succeeded. */
  readonly triedMs: number;
  /** Number of attempts since the last success. */
  readonly attempts: number;
}

/** The record of a series without backups. */
export function newRecord(cluster: string): BackupRecord {
  return { cluster, series: randomBytes(4).toString("hex"), version: 0, succeededMs: 0, triedMs: 0, attempts: 0 };
}

/** Adds the record to a member's response to its peers. */
export const withRecord = (facts: MemberFacts, backup: BackupRecord | undefined): MemberFacts & { readonly backup?: BackupRecord } =>
  backup === undefined ? facts : { ...facts, backup };

/** The record in a peer's response, if it has a valid one. */
export const recordIn = (facts: unknown): BackupRecord | undefined => parseRecord((facts as { backup?: unknown } | null)?.backup);

function parseRecord(value: unknown): BackupRecord | undefined {
  const { cluster, series, restoredFrom, version, succeededMs, triedMs, attempts } = (value ?? {}) as BackupRecord;
  const isValid =
    typeof cluster === "string" &&
    typeof series === "string" &&
    /^[0-9a-f]{1,16}-[0-9a-f]{8}$/.test(`${cluster}-${series}`) &&
    [restoredFrom ?? 0, version, succeededMs, triedMs, attempts].every((number) => Number.isSafeInteger(number) && number >= 0);
  return isValid
    ? { cluster, series, version, succeededMs, triedMs, attempts, ...(restoredFrom !== undefined && { restoredFrom }) }
    : undefined;
}

/** @returns undefined if the data directory has no record, or a damaged one */
export function readRecord(directory: string): BackupRecord | undefined {
  try {
    return parseRecord(JSON.parse(readFileSync(join(directory, BACKUP_RECORD_FILE), "utf8")));
  } catch {
    return undefined;
  }
}

/** The record is durable when the promise resolves. */
export function writeRecord(fileSystem: FileSystem, directory: string, record: BackupRecord): Promise<void> {
  return replaceFile(fileSystem, `${directory}/${BACKUP_RECORD_FILE}`, () => `${JSON.stringify(record)}\n`);
}
