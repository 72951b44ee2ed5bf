/**
 * Data without a record of exemptions does not prove that a release ignored any settings. An earlier release may have written it in a start
 * that failed, or in a restore. The proof is in the log: a member publishes its client URLs only after it has opened its ports.
 */
import { resolve } from "node:path";
import { FileLogStorage } from "../../adapters/file-storage/file-log-storage.ts";
import { isQuorateError } from "../../core/errors.ts";
import { parseMemberMeta } from "../../core/replica/consensus-port.ts";
import type { Recovered } from "../../core/replica/log-storage-port.ts";
import { MemberFileSystem } from "../member-files.ts";
import { newestConfig } from "../snapshot/force-new-cluster.ts";
import { recordIn, recordNoExemptions } from "./exemptions.ts";
import { hasIdentity } from "./member-directory.ts";
import type { Settings } from "./settings.ts";

/**
 * Ends the exemptions of a member that has no record of them and has never served.
 * @returns whether it has ended them. Not if the storage fails, because the start then fails too, and explains why
 */
export async function endUnprovenExemptions(settings: Settings): Promise<boolean> {
  const directory = resolve(settings["data-dir"]);
  if (!hasIdentity(directory) || recordIn(directory) !== undefined) return false;
  const fileSystem = new MemberFileSystem();
  const storage = new FileLogStorage({ directory, fileSystem, trustsCopies: settings["trust-copied-data"] });
  let recovered: Recovered;
  try {
    recovered = await storage.open();
    await storage.close();
  } catch (error) {
    if (!isQuorateError(error)) throw error;
    return false;
  }
  if (hasServed(recovered)) return false;
  await recordNoExemptions(fileSystem, directory);
  return true;
}

function hasServed(recovered: Recovered): boolean {
  const meta = recovered.identity === null ? undefined : newestConfig(recovered)?.meta[recovered.identity.memberId];
  return meta !== undefined && parseMemberMeta(meta).clientUrls.length > 0;
}
