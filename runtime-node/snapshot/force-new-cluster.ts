/**
 * `quorate serve --force-new-cluster`: if a majority of the members is permanently lost, a remaining member becomes a new cluster with one
 * member.
 *
 * It keeps everything on its disk: the newest snapshot and all entries of the log, including those that it does not know to be committed,
 * because the lost majority may have acknowledged them. Data that only the others had is lost. The new cluster has its own ID, so that
 * members of the old one are ignored if they come back. It has a higher revision, so that later writes are never confused with those that
 * the old cluster may have made.
 * Source: etcd, https://etcd.io/docs/v3.4/op-guide/recovery/ (restarting a cluster from one member's data)
 *
 * The files are swapped in these steps, each durable before the next:
 *
 *     1  build DIR/new-cluster.part                   after a crash, the old member is unchanged and the next run builds it again
 *     2  rename it to DIR/new-cluster                 after a crash, `finishNewCluster` does steps 3 and 4
 *     3  move the old files to DIR/before-ID, and the new ones to DIR
 *     4  rename DIR/before-ID to DIR.before-ID        unless DIR is a mount point, or its parent is read-only
 */
import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { FileLogStorage } from "../../adapters/file-storage/file-log-storage.ts";
import { type FileSystem, errorCode } from "../../adapters/file-storage/file-system.ts";
import { IDENTITY_NAME } from "../../adapters/file-storage/identity-file.ts";
import { QuorateError } from "../../core/errors.ts";
import { must } from "../../core/invariant.ts";
import { decodeConfig } from "../../core/raft/config-change.ts";
import type { Config } from "../../core/raft/types.ts";
import { parseMemberMeta } from "../../core/replica/consensus/consensus-port.ts";
import type { Identity, Recovered } from "../../core/replica/log-storage-port.ts";
import { decodeCommand } from "../../core/store/command-codec.ts";
import { raiseByClock } from "../../core/store/snapshot/restored-revision.ts";
import { StateMachine } from "../../core/store/state-machine.ts";
import { clusterIdOf } from "../cluster/ids.ts";
import { NEW_CLUSTER_FOLDER, moveMemberFiles, removeTree, renameDurably, whileLocked } from "./directory-swap.ts";
import { type RevisionChange, resetForNewCluster, snapshotOf, writeNewMember } from "./new-cluster.ts";
import { randomId } from "../../adapters/web-platform/host.ts";

/** Begins the name of the folder with the old files. The ID of the old cluster follows. */
const KEPT = "before-";

export interface ForceNewClusterOptions {
  /** Data directory of the remaining member. No process may have it open. */
  readonly directory: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly fileSystem: FileSystem;
  /** Amount to add to the revision. Default: see `raiseByClock`. */
  readonly bumpRevision?: number;
}

export type ForcedNewCluster =
  | {
      readonly kind: "made";
      /** In decimal digits, like all IDs. The member keeps its ID. */
      readonly memberId: string;
      readonly clusterIdBefore: string;
      readonly clusterId: string;
      /** Number of members of the old cluster that the new one no longer has. */
      readonly membersLeftBehind: number;
      /** Number of log entries after the newest snapshot. All of them were applied. */
      readonly entriesKept: number;
      /** How many of these this member did not know to be committed. */
      readonly entriesUncertain: number;
      /** Whether this member had lost acknowledged entries before. Then more data may be missing. */
      readonly amnesiac: boolean;
      readonly revision: RevisionChange;
      /** Path of a directory with the old data, which is kept. */
      readonly keptDirectory: string;
      /** Repairs that were needed to open the old directory. */
      readonly repairs: readonly string[];
    }
  /** This member was already the only one, so nothing was done. */
  | { readonly kind: "alone"; readonly clusterId: string };

/**
 * Finishes a swap that a crash interrupted. Call it at every start before the data directory is opened, with or without the flag: otherwise
 * a member whose files are missing at that moment would start as a new one.
 * @returns whether there was a swap to finish
 */
export async function finishNewCluster(directory: string, fileSystem: FileSystem): Promise<boolean> {
  const { dataPath, ready } = namesOf(directory);
  // Releases before 0.3 swapped whole directories.
  const beside = `${dataPath}.new-cluster`;
  if (!existsSync(dataPath) && existsSync(beside)) await renameDurably(fileSystem, beside, dataPath);
  else if (existsSync(ready)) await whileLocked(fileSystem, dataPath, () => swap(dataPath, fileSystem));
  else return false;
  return true;
}

/** Steps 3 and 4. @returns where the old files are; undefined if an interrupted run has moved them to their place already */
async function swap(dataPath: string, fileSystem: FileSystem): Promise<string | undefined> {
  const { ready } = namesOf(dataPath);
  const name = (await readdir(ready)).find((one) => one.startsWith(KEPT));
  if (name !== undefined) {
    await moveMemberFiles(fileSystem, { from: ready, directory: dataPath, kept: join(ready, name) });
    await renameDurably(fileSystem, join(ready, name), join(dataPath, name));
  }
  await removeTree(ready);
  await fileSystem.syncDirectory(dataPath);
  if (name === undefined) return undefined;
  const [inside, beside] = [join(dataPath, name), `${dataPath}.${name}`];
  try {
    await renameDurably(fileSystem, inside, beside);
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
  }
  return existsSync(inside) ? inside : beside;
}

/**
 * Turns the data directory of a member into a new cluster with this member only.
 * @throws QuorateError `nothingToRecover` if the directory has no member or no data; `exists` if it still has a directory from an earlier
 *   run; errors of the storage if it is damaged or in use. The directory is unchanged then.
 */
export async function forceNewCluster(options: ForceNewClusterOptions): Promise<ForcedNewCluster> {
  const { fileSystem, name, peerUrls } = options;
  const { dataPath, part, ready } = namesOf(options.directory);
  await finishNewCluster(dataPath, fileSystem);
  const { recovered, identity, state } = await readMember(dataPath, fileSystem);
  const { clusterId: clusterIdBefore, memberId } = identity;
  const config = newestConfig(recovered);
  if (config === null || isAlone(config, memberId)) return { kind: "alone", clusterId: clusterIdBefore };

  await refuseSecondTime(dataPath);
  const restoredFrom = state.revision;
  const revision = resetForNewCluster(
    state,
    options.bumpRevision === undefined ? raiseByClock(Date.now()) : { bump: options.bumpRevision },
  );
  const clusterId = clusterIdOf([memberId, clusterIdBefore, randomId()]);
  const hadBudget = Object.values(config.meta).some((meta) => parseMemberMeta(meta).foundedAt !== undefined);
  const kept = await whileLocked(fileSystem, dataPath, async () => {
    await removeTree(part);
    try {
      await writeNewMember({
        directory: part,
        identity: { clusterId, memberId, diskId: randomId() },
        members: [{ id: memberId, meta: { name, peerUrls, clientUrls: [], predatesBudget: hadBudget ? undefined : true } }],
        snapshot: (position) => snapshotOf(state, position),
        restoredFrom,
        fileSystem,
      });
      await fileSystem.makeDirectory(join(part, KEPT + BigInt(clusterIdBefore).toString(16)));
      await renameDurably(fileSystem, part, ready);
    } catch (error) {
      await removeTree(part);
      throw error;
    }
    return swap(dataPath, fileSystem);
  });

  const { entries, hard, repairs } = recovered;
  return {
    kind: "made",
    memberId,
    clusterIdBefore,
    clusterId,
    membersLeftBehind: everybodyIn(config).filter((id) => id !== memberId).length,
    entriesKept: entries.length,
    entriesUncertain: entries.filter(({ index }) => index > hard.commit).length,
    amnesiac: hard.amnesiac === true,
    revision,
    keptDirectory: must(kept, () => "the old files were not kept"),
    repairs,
  };
}

function namesOf(directory: string): { dataPath: string; part: string; ready: string } {
  const dataPath = resolve(directory);
  return { dataPath, part: join(dataPath, "new-cluster.part"), ready: join(dataPath, NEW_CLUSTER_FOLDER) };
}

/**
 * Refuses a second use. A flag that was left on the command line must not remove members that were added since. The directory kept by the
 * first run shows that there was one, until it is moved away.
 */
async function refuseSecondTime(dataPath: string): Promise<void> {
  const find = async (folder: string, prefix: string): Promise<string[]> => {
    const names = await readdir(folder).catch(() => []); // the parent of a mount point need not be readable
    return names.filter((name) => name.startsWith(prefix)).map((name) => join(folder, name));
  };
  const [previous] = [...(await find(dataPath, KEPT)), ...(await find(dirname(dataPath), `${basename(dataPath)}.${KEPT}`))];
  if (previous === undefined) return;
  const message =
    `--force-new-cluster was already used for ${dataPath}, and the cluster has other members again. Start without the flag. ` +
    `If a majority has been lost once more, move ${previous} away first`;
  throw new QuorateError("alreadyExists", "exists", message, { directory: previous });
}

/** Reads all data on the disk into one state, and closes the directory. */
async function readMember(
  directory: string,
  fileSystem: FileSystem,
): Promise<{ recovered: Recovered; identity: Identity; state: StateMachine }> {
  const nothing = (why: string): QuorateError =>
    new QuorateError("failedPrecondition", "nothingToRecover", `cannot create a new cluster from ${directory}: ${why}`, { directory });
  if (!existsSync(`${directory}/${IDENTITY_NAME}`)) throw nothing("it is not the data directory of a member");
  const storage = new FileLogStorage({ directory, fileSystem });
  const recovered = await storage.open();
  try {
    const { identity, snapshot, entries } = recovered;
    if (identity === null || (snapshot === null && entries.length === 0)) throw nothing("its member has not received any data yet");
    // The quota applies to later writes, not to existing data.
    const state = new StateMachine({ quotaBytes: Number.MAX_SAFE_INTEGER });
    if (snapshot !== null) await state.restore(storage.readSnapshot(snapshot.id, { isForRestore: true }));
    for (const entry of entries) if (entry.kind === "data") state.apply(decodeCommand(entry.data), entry);
    return { recovered, identity, state };
  } finally {
    await storage.close();
  }
}

/** The latest configuration in the log, committed or not (Raft dissertation §4.1). null: the log of a single member, which has none. */
export function newestConfig({ entries, snapshot }: Recovered): Config | null {
  const entry = entries.findLast(({ kind }) => kind === "config");
  return entry === undefined ? (snapshot?.config ?? null) : decodeConfig(entry.data);
}

function everybodyIn({ voters, outgoing, learners, learnersNext }: Config): string[] {
  return [...new Set([...voters, ...outgoing, ...learners, ...learnersNext])];
}

/** Whether the member is the only one. A configuration without voters means that there is none, and the member runs alone. */
function isAlone(config: Config, memberId: string): boolean {
  const everybody = everybodyIn(config);
  return everybody.length === 0 || (everybody.length === 1 && config.voters[0] === memberId);
}
