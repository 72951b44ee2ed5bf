/**
 * Keeps a member whose data is lost or misplaced from founding an empty cluster, which would have no users and grant held locks. Without any
 * sign of earlier data, such a start looks like the first one. See also former-peers.ts.
 */
import { readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import type { FileSystem } from "../../adapters/file-storage/file-system.ts";
import { QuorateError } from "../../core/errors.ts";
import { type SettingInputs, readVariable } from "../config/config.ts";
import { defaultVariableOf } from "../config/deployment-defaults.ts";
import { hasIdentity, isSameDirectory, memberDataIn } from "../config/member-directory.ts";
import type { Settings } from "../config/settings.ts";
import { DRILL_FILE, MEMBER_FILES, removeTree, whileLocked } from "../snapshot/directory-swap.ts";

type Environment = SettingInputs["environment"];

const defaultDirectoryIn = (environment: Environment): string | undefined =>
  readVariable(environment, defaultVariableOf("data-dir"))?.value;

/** Looks for a member's data in nearby directories, and for backups. @returns the refusal to found a cluster, if there are any */
export async function findEarlierData(settings: Settings, environment: Environment): Promise<QuorateError | undefined> {
  const directory = resolve(settings["data-dir"]);
  const refusal = (sign: string): QuorateError =>
    new QuorateError("failedPrecondition", "alreadyStarted", `${directory} has no data, but ${sign}`, { directory });

  const byDefault = defaultDirectoryIn(environment);
  const nearby = readdirSync(directory).map((name) => join(directory, name));
  if (byDefault !== undefined && !isSameDirectory(byDefault, directory)) nearby.push(resolve(byDefault));
  const other = nearby.find(hasIdentity);
  if (other !== undefined)
    return refusal(
      `${other} has a member's data. To use it, set --data-dir or QUORATE_DATA_DIR to that directory. To start empty, move it away`,
    );

  const place = settings["backup-to"];
  if (place === undefined) return undefined;
  const backup = await (await import("../backup/start-backups.ts")).findBackup(settings, environment);
  if (backup === undefined) return undefined;
  return refusal(
    `there are backups, such as ${backup}. If its volume is missing, mount it. If other members still have the data, rejoin them with --join. ` +
      `Otherwise, restore it with: quorate snapshot restore ${place}. To start a new, empty store, give it another --backup-to`,
  );
}

/** Removes what a refused member has written while it opened its empty directory, because a restore would take that for data. */
export function clearRefusedStart(fileSystem: FileSystem, directory: string): Promise<void> {
  return whileLocked(fileSystem, directory, async () => {
    for (const name of MEMBER_FILES) if (name !== DRILL_FILE) await removeTree(join(directory, name));
  });
}

/** What to log once the member has started. Must run before the member opens its directory. */
export function emptyStartLines(settings: Settings, environment: Environment): { level: "info" | "warn"; message: string }[] {
  const directory = resolve(settings["data-dir"]);
  if (memberDataIn(directory) !== "absent") return [];
  const advice = "This is normal for a new member. If you meant to restore a backup, stop it, move its files away and restore again";
  const level = defaultDirectoryIn(environment) === undefined ? "info" : "warn";
  return [{ level, message: `${directory} has no data, so the member starts empty. ${advice}` }];
}
