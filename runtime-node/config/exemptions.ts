/**
 * Releases up to 0.8 ignored `ETCD_CONFIG_FILE` and etcd's unsupported variables. A member that they ran must still start, so it is exempt
 * from refusals. No other member may be, because an ignored file could open its access. The data directory therefore records what its
 * member has ignored at its last start. A new member gets an empty record before its first data, so only the data of an earlier release can
 * be without one. Such a member is exempt from everything, provided that it has ever served (earlier-service.ts).
 */
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type FileSystem, errorCode } from "../../adapters/file-storage/file-system.ts";
import { errStorageFailed } from "../../core/errors.ts";
import { inheritOwner } from "../member-files.ts";
import { EXEMPTIONS_FILE, NEW_CLUSTER_FOLDER } from "../snapshot/directory-swap.ts";
import { hasIdentity } from "./member-directory.ts";

/** The name under which a member is exempt from the whole file in `ETCD_CONFIG_FILE`, and thereby from all that it may contain. */
export const WHOLE_FILE = "ETCD_CONFIG_FILE";

/** The settings that a member may ignore, and those that it does. */
export class Exemptions {
  readonly #allowed: readonly string[];
  readonly #used = new Map<string, string>();

  /** @param directory of the member. Without one, nothing is exempt */
  constructor(directory?: string) {
    // An interrupted --force-new-cluster has the only identity in its folder.
    const hasMember = directory !== undefined && [directory, join(directory, NEW_CLUSTER_FOLDER)].some(hasIdentity);
    this.#allowed = hasMember ? (recordIn(directory) ?? [WHOLE_FILE]) : [];
  }

  allows(name: string): boolean {
    return this.#allowed.includes(WHOLE_FILE) || this.#allowed.includes(name);
  }

  /** Ignores a setting, if the member may. @param problem what is wrong with it @returns whether it may */
  use(name: string, problem: string): boolean {
    if (this.allows(name)) this.#used.set(name, problem);
    return this.allows(name);
  }

  /** The problem of each ignored setting, by its name. */
  get used(): ReadonlyMap<string, string> {
    return this.#used;
  }
}

/** @returns undefined if there is no record. One that cannot be read exempts from nothing */
export function recordIn(directory: string): string[] | undefined {
  try {
    return readFileSync(join(directory, EXEMPTIONS_FILE), "utf8").match(/.+/g) ?? [];
  } catch (error) {
    return errorCode(error) === "ENOENT" ? undefined : [];
  }
}

/** Ends all exemptions of a member except for the given ones. @throws the error of the file system */
export function recordExemptions(directory: string, names: readonly string[]): void {
  if (recordIn(directory)?.join() === names.join()) return;
  const path = join(directory, EXEMPTIONS_FILE);
  writeFileSync(`${path}.tmp`, names.map((name) => `${name}\n`).join(""), { flush: true });
  renameSync(`${path}.tmp`, path);
  inheritOwner(path);
}

/**
 * Records that a member is exempt from nothing, and creates its directory if necessary. The record is durable when this resolves.
 * @throws QuorateError `storageFailed`
 */
export async function recordNoExemptions(fileSystem: FileSystem, directory: string): Promise<void> {
  const path = join(directory, EXEMPTIONS_FILE);
  try {
    await fileSystem.makeDirectory(directory);
    // An empty file cannot be written in part, so it needs no temporary one.
    writeFileSync(path, "", { flush: true });
    inheritOwner(path);
    await fileSystem.syncDirectory(directory);
  } catch (error) {
    throw errStorageFailed(directory, "open", error);
  }
}
