/** Checks that the directory in `--backup-to` can keep backups, and names the remedy if it cannot. */
import { access, constants, realpath } from "node:fs/promises";
import { resolve, sep } from "node:path";
import { errorCode } from "../../adapters/file-storage/file-system.ts";
import { ConfigError } from "../config/config-error.ts";
import { MemberFileSystem } from "../member-files.ts";
import { isPrivateTmp } from "../process/private-tmp.ts";
import type { BackupStorage } from "./backup-storage.ts";
import { DirectoryStorage } from "./directory-storage.ts";

/**
 * Opens the directory, and creates it if it is missing.
 * @param serviceMounts the mount table, if the member is a service of systemd
 * @throws ConfigError
 */
export async function openBackupDirectory(place: string, dataDirectory: string, serviceMounts: string | undefined): Promise<BackupStorage> {
  const directory = resolve(place);
  const isService = serviceMounts !== undefined;
  if ((directory + sep).startsWith(resolve(dataDirectory) + sep))
    throw new ConfigError(`--backup-to is ${directory}, in the data directory, and would be lost with it: choose another volume`);
  try {
    await new MemberFileSystem().makeDirectory(directory);
    await access(directory, constants.R_OK | constants.W_OK);
  } catch (error) {
    const remedy = remedyFor(error, directory, isService);
    throw new ConfigError(`--backup-to is ${directory}, which is not a writable directory: ${(error as Error).message}. ${remedy}`);
  }
  if (isService && isPrivateTmp(await realpath(directory), serviceMounts)) {
    const remedy = "choose a directory outside /tmp and /var/tmp, such as /var/backups/quorate";
    throw new ConfigError(`--backup-to is ${directory}, which systemd deletes when the service stops (PrivateTmp=): ${remedy}`);
  }
  return new DirectoryStorage(directory);
}

function remedyFor(error: unknown, directory: string, isService: boolean): string {
  const create = "Create it and make the member's user its owner";
  switch (errorCode(error)) {
    case "EROFS":
      if (!isService) return "Mount a writable volume there, or choose another directory";
      return `${create}. Then run \`systemctl edit\` for the service, and add ReadWritePaths=${directory} under [Service]`;
    case "EACCES":
    case "EPERM":
      return isService ? `${create}. A service with ProtectHome= needs a directory outside /home and /root` : create;
    default:
      return "Choose another directory";
  }
}
