/**
 * `quorate snapshot restore`: creates the data directory of one member of a new cluster from a backup, or from the data of an etcd. It works offline. Restore each
 * member on its machine, from the same file and with the same flags except its own name, and then start them all.
 *
 * IDs are derived from peer URLs and token as in etcd (ids.ts), but the hash of the backup and all flags that affect the state are added to
 * the token. So the new cluster never has the ID of the old one, and the members of the two never communicate. Members restored from
 * different files or with different flags do not communicate either, instead of becoming replicas that differ. Restoring a file twice in
 * the same way gives the same IDs; use another token to separate a second attempt from a first one that has already run.
 */
import { existsSync } from "node:fs";
import { readdir, rm, rmdir } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import type { FileSystem } from "../../adapters/file-storage/file-system.ts";
import { QuorateError } from "../../core/errors.ts";
import { clusterIdOf, memberIdOf } from "../cluster/ids.ts";
import { type NamedMember, sameUrls } from "../cluster/initial-cluster.ts";
import { partOf, refuseMountPoint, removeLeftover, renameDurably } from "./directory-swap.ts";
import { BUMP_REVISION_DEFAULT } from "./limits.ts";
import { type RevisionChange, raisedRevision, writeNewMember } from "./new-cluster.ts";
import { withSavedState } from "./open-saved.ts";
import type { SavedState } from "./saved-state.ts";
import { randomId } from "../../adapters/web-platform/host.ts";

export interface RestoreOptions {
  /** See open-saved.ts. */
  readonly file: string;
  /** Must not exist, or be empty. */
  readonly directory: string;
  /** Name of the member that is restored here. */
  readonly name: string;
  /** Peer URLs of this member, as in `initialCluster`. */
  readonly peerUrls: readonly string[];
  /** All members of the new cluster, including this one. */
  readonly initialCluster: readonly NamedMember[];
  readonly token: string;
  /**
   * Amount to add to the revision; 0 keeps revision and history. Default: `BUMP_REVISION_DEFAULT`, but 0 for etcd data, which is usually
   * migrated after writes have stopped. etcd's own restore has the same default.
   */
  readonly bumpRevision: number | undefined;
  /** Accept an etcd snapshot whose trailing hash is missing or wrong. */
  readonly skipHashCheck?: boolean | undefined;
  readonly fileSystem: FileSystem;
}

export interface Restored extends RevisionChange {
  readonly directory: string;
  /** In decimal digits, like all IDs. */
  readonly clusterId: string;
  readonly memberId: string;
  /** ID of the cluster of the backup; "0" for the data of an etcd, which does not have it. */
  readonly clusterIdBefore: string;
}

/**
 * Restores a backup. The data directory is built as DIR.part and renamed, so it is complete or does not exist.
 * @throws QuorateError `notMember`, `exists`, `mountPoint`, and errors of `withSavedState` and the storage. The directory is unchanged then.
 */
export async function restoreSnapshot(options: RestoreOptions): Promise<Restored> {
  const { file, name, initialCluster } = options;
  const self = initialCluster.find((member) => member.name === name);
  if (self === undefined || !sameUrls(self.peerUrls, options.peerUrls)) {
    const wanted = `${name} at ${options.peerUrls.join(",")} (--name, --initial-advertise-peer-urls)`;
    const message = `--initial-cluster has no member ${wanted}; its members are ${textOf(initialCluster)}`;
    throw new QuorateError("invalidArgument", "notMember", message);
  }
  const directory = resolve(options.directory);
  await refuseUsed(directory);
  await refuseMountPoint(directory);
  await options.fileSystem.makeDirectory(dirname(directory));
  // The folder for temporary files is often small, and in memory.
  const opening = { hashCheck: options.skipHashCheck === true ? "skipped" : "required", scratch: dirname(directory) } as const;
  // Created before the slow read, so that a member started after an interruption detects the unfinished restore.
  const part = partOf(directory);
  await options.fileSystem.makeDirectory(part);
  try {
    return await withSavedState(file, opening, (saved) => restoreInto(directory, saved, self, options));
  } catch (error) {
    await rmdir(part).catch(() => undefined); // another restore may be writing to it
    throw error;
  }
}

async function restoreInto(directory: string, saved: SavedState, self: NamedMember, options: RestoreOptions): Promise<Restored> {
  const { initialCluster, fileSystem } = options;
  const { header, contentHash, isOfEtcd } = saved;
  const bumpRevision = options.bumpRevision ?? (isOfEtcd ? 0 : BUMP_REVISION_DEFAULT);
  const change = raisedRevision(header.revision, bumpRevision);

  const token = [options.token, contentHash, bumpRevision, textOf(initialCluster)].join("\n");
  const members = initialCluster.map(({ name: called, peerUrls }) => ({
    id: memberIdOf(peerUrls, token),
    meta: { name: called, peerUrls, clientUrls: [] },
  }));
  const clusterId = clusterIdOf(members.map(({ id }) => id));
  const memberId = members[initialCluster.indexOf(self)]!.id;

  const part = partOf(directory);
  await removeLeftover(fileSystem, part);
  try {
    await writeNewMember({
      directory: part,
      identity: { clusterId, memberId, diskId: randomId() },
      members,
      snapshot: (position) => saved.renewed(position, bumpRevision),
      fileSystem,
    });
    await renameDurably(fileSystem, part, directory);
  } catch (error) {
    await rm(part, { recursive: true, force: true });
    throw error;
  }
  return { directory, clusterId, memberId, clusterIdBefore: header.clusterId, ...change };
}

async function refuseUsed(directory: string): Promise<void> {
  if (!existsSync(directory) || (await readdir(directory)).length === 0) return;
  throw new QuorateError("alreadyExists", "exists", `${directory} is not empty: choose a new directory`, { directory });
}

/** The members as text, independent of their order. */
function textOf(members: readonly NamedMember[]): string {
  return members
    .flatMap(({ name, peerUrls }) => peerUrls.map((url) => `${name}=${url}`))
    .toSorted()
    .join(",");
}
