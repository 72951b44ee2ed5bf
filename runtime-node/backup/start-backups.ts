/** Connects scheduled backups to a member. Loaded only if `--backup-to` is set, and loads libraries only if the settings need them. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { parseDuration } from "../../core/recipes/durations.ts";
import type { CleanupStack } from "../cleanup-stack.ts";
import type { Settings } from "../config/settings.ts";
import { MemberFileSystem } from "../member-files.ts";
import type { LocalMember } from "../open-member.ts";
import { serviceMounts } from "../process/private-tmp.ts";
import { onTick } from "../process/ticker.ts";
import { DRILL_FILE } from "../snapshot/directory-swap.ts";
import { clock } from "../timing.ts";
import { openBackupDirectory } from "./backup-directory.ts";
import { backupsAmong } from "./backup-names.ts";
import { type BackupRecord, readRecord, recordIn, writeRecord } from "./backup-record.ts";
import { BackupSchedule } from "./backup-schedule.ts";
import type { BackupStorage } from "./backup-storage.ts";
import { parseBucketUrl } from "./bucket-url.ts";

const TICK_MS = 200;
const PEER_TIMEOUT_MS = 1_000;
const FIND_TIMEOUT_MS = 10_000;

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Checks keys, credentials and the directory. Call it before the data directory is opened, so that a mistake changes nothing there.
 * @returns a function that starts the schedule, unless the member was restored for a drill
 * @throws ConfigError
 */
export async function prepareBackups(
  settings: Settings,
  environment: Environment,
): Promise<(local: LocalMember, cleanup: CleanupStack) => BackupSchedule | undefined> {
  const file = join(settings["data-dir"], DRILL_FILE);
  if (existsSync(file)) {
    return ({ onNotice }) => {
      onNotice("warn", "backups are off after a restore with --drill: to turn them on, delete this file and restart", { file });
      return undefined;
    };
  }
  const recipients = settings["backup-recipient"];
  const newCipher = recipients === undefined ? undefined : await (await import("./encryption.ts")).cipherFor(recipients);
  const storage = await openStorage(settings, environment);
  return (local, cleanup) => {
    const { directory, onNotice } = local;
    const schedule = new BackupSchedule({
      member: local.replica,
      storage,
      newCipher,
      everyMs: parseDuration(settings["backup-every"])!,
      kept: settings["backups-kept"],
      clock,
      record: readRecord(directory),
      saveRecord: (record) => writeRecord(new MemberFileSystem(), directory, record),
      peerRecords: () => peerRecords(local),
      log: onNotice,
    });
    local.shareBackupRecord(() => schedule.record);
    cleanup.defer(() => schedule.stop());
    cleanup.defer(onTick(TICK_MS, () => void schedule.tick()));

    // Reports wrong credentials now, not when this member becomes the leader. It still starts: the service may only be down.
    const closed = new AbortController();
    cleanup.defer(() => closed.abort());
    storage.list(closed.signal).catch((error: Error) => {
      if (!closed.signal.aborted) onNotice("error", "backups will fail: --backup-to cannot be read", { error: error.message });
    });
    return schedule;
  };
}

/**
 * The path or URL of the newest backup in `--backup-to`.
 * @returns undefined if there is none, or if they cannot be listed. `prepareBackups` reports that
 */
export async function findBackup(settings: Settings, environment: Environment): Promise<string | undefined> {
  const storage = await openStorage(settings, environment);
  const newest = backupsAmong(await storage.list(AbortSignal.timeout(FIND_TIMEOUT_MS)).catch(() => [])).at(-1);
  return newest && storage.locate(newest.name);
}

async function openStorage(settings: Settings, environment: Environment): Promise<BackupStorage> {
  const place = settings["backup-to"]!;
  const url = parseBucketUrl(place, "--backup-to");
  if (url !== undefined) {
    const { S3Storage } = await import("./s3-storage.ts");
    return new S3Storage(url, { endpoint: settings["backup-s3-endpoint"], region: settings["backup-s3-region"], environment });
  }
  return openBackupDirectory(place, settings["data-dir"], serviceMounts(environment));
}

async function peerRecords({ replica, transport }: LocalMember): Promise<BackupRecord[]> {
  const peers = replica.members().filter(({ id }) => id !== replica.memberId);
  const replies = await Promise.allSettled(peers.map(async ({ id }) => transport.call(id, { facts: true }, PEER_TIMEOUT_MS)));
  return replies.flatMap((reply) => (reply.status === "fulfilled" ? (recordIn(reply.value) ?? []) : []));
}
