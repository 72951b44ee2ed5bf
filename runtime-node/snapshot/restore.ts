/**
 * `quorate snapshot restore`: creates the data directory of one member of a new cluster from a backup, or from the data of an etcd. It works offline. Restore each
 * member on its machine, from the same file and with the same flags except its own name, and then start them all.
 *
 * IDs are derived from peer URLs and token as in etcd (ids.ts), but the hash of the backup and all flags that affect the state are added to
 * the token. So the new cluster never has the ID of the old one, and the members of the two never communicate. Members restored from
 * different files or with different flags do not communicate either, instead of becoming replicas that differ. Restoring a file twice in
 * the same way can give the same IDs; use another token to separate a second attempt from a first one that has already run.
 */
import { existsSync, lstatSync, readlinkSync } from "node:fs";
import { readdir, rmdir, writeFile } from "node:fs/promises";
import { join, resolve, sep } from "node:path";
import type { FileSystem } from "../../adapters/file-storage/file-system.ts";
import { IDENTITY_NAME } from "../../adapters/file-storage/identity-file.ts";
import { sha256 } from "../../core/bytes/digest.ts";
import { QuorateError } from "../../core/errors.ts";
import { raiseByClock } from "../../core/store/snapshot/restored-revision.ts";
import { type SourceOptions, withPlainBackup } from "../backup/backup-source.ts";
import { clusterIdOf, memberIdOf } from "../cluster/ids.ts";
import { type NamedMember, sameUrls } from "../cluster/initial-cluster.ts";
import type { SettingName } from "../config/settings.ts";
import { inheritOwner } from "../member-files.ts";
import { planClusterJobs } from "./cluster-jobs.ts";
import {
  DRILL_FILE,
  IGNORED_SETTINGS_FILE,
  LOCK_FILES,
  MEMBER_FILES,
  RESTORE_FOLDER,
  moveMemberFiles,
  removeTree,
  whileLocked,
} from "./directory-swap.ts";
import { type RevisionChange, raisedRevision, writeNewMember } from "./new-cluster.ts";
import { withSavedState } from "./open-saved.ts";
import type { SavedState } from "./saved-state.ts";
import { randomId } from "../../adapters/web-platform/host.ts";

/** What file systems and storage servers put into an empty volume. */
const VOLUME_FILES: readonly string[] = ["lost+found", ".snapshot", ".zfs"];

export interface RestoreOptions extends Omit<SourceOptions, "scratch"> {
  /** See `withPlainBackup` and open-saved.ts. */
  readonly file: string;
  /** Must not exist, or be empty except for `VOLUME_FILES` and the backup itself. It may be a mount point. */
  readonly directory: string;
  /** Name of the member that is restored here. */
  readonly name: string;
  /** Peer URLs of this member, as in `initialCluster`. */
  readonly peerUrls: readonly string[];
  /** All members of the new cluster, including this one. */
  readonly initialCluster: readonly NamedMember[];
  readonly token: string;
  /** The variable or line that has provided a setting, for messages. Default: its flag. */
  readonly sources?: ReadonlyMap<SettingName, string>;
  /**
   * Amount to add to the revision; 0 keeps revision and history. Default: see `raiseByClock`, but 0 for etcd data, which is usually
   * migrated after writes have stopped. etcd's own restore has the same default.
   */
  readonly bumpRevision: number | undefined;
  /** Accept an etcd snapshot whose trailing hash is missing or wrong. */
  readonly skipHashCheck?: boolean | undefined;
  /** Write no scheduled backups. */
  readonly drill?: boolean | undefined;
  readonly fileSystem: FileSystem;
}

export interface Restored extends RevisionChange {
  readonly directory: string;
  /** In decimal digits, like all IDs. */
  readonly clusterId: string;
  readonly memberId: string;
  /** ID of the cluster of the backup; "0" for the data of an etcd, which does not have it. */
  readonly clusterIdBefore: string;
  /** Names of the namespaces that were restored with the default store. */
  readonly namespaces: readonly string[];
  /** Whether the clock has decided the revision. With several members, the cluster continues at that of its first leader. */
  readonly isRaisedByClock: boolean;
  /** What the operator must know about the jobs, at most one line for each store. */
  readonly jobNotices: readonly string[];
}

/**
 * Restores a backup. After a crash, the directory is either complete, or no member starts in it until the restore has been repeated.
 * @throws QuorateError `notMember`, `exists`, `notFound`, `locked`, and errors of the source and the storage. No files of this run are left then.
 */
export async function restoreSnapshot(options: RestoreOptions): Promise<Restored> {
  const { file, name, initialCluster, fileSystem } = options;
  const self = initialCluster.find((member) => member.name === name);
  if (self === undefined || !sameUrls(self.peerUrls, options.peerUrls)) {
    const sourceOf = (setting: SettingName): string => options.sources?.get(setting) ?? `--${setting}`;
    const wanted = `${name} at ${options.peerUrls.join(",")} (${sourceOf("name")}, ${sourceOf("initial-advertise-peer-urls")})`;
    const message = `${sourceOf("initial-cluster")} has no member ${wanted}; its members are ${formatMembers(initialCluster)}`;
    throw new QuorateError("invalidArgument", "notMember", message);
  }
  const directory = resolve(options.directory);
  const folder = join(directory, RESTORE_FOLDER);
  const isNew = !existsSync(directory);
  await refuseUsed(directory, file);
  await fileSystem.makeDirectory(directory);
  let afterUnlock = (): Promise<void> => Promise.resolve();
  return whileLocked(fileSystem, directory, async () => {
    await refuseUsed(directory, file); // a member may have run in the meantime
    const wasInterrupted = existsSync(folder);
    try {
      // Created before the slow read, so that a member started after an interruption detects the unfinished restore.
      await fileSystem.makeDirectory(folder);
      await clear(directory);
      // The system's folder for temporary files is often small, in memory, or not encrypted.
      const opening = { hashCheck: options.skipHashCheck === true ? "skipped" : "required", scratch: folder } as const;
      const restored = await withPlainBackup(file, { ...options, scratch: folder }, (path) =>
        withSavedState(path, opening, (saved) => restoreInto(directory, saved, self, options)),
      );
      await removeTree(folder);
      return restored;
    } catch (error) {
      await clear(directory);
      if (!wasInterrupted) await removeTree(folder);
      const removeRest = async (): Promise<void> => {
        if (!wasInterrupted) for (const one of LOCK_FILES) await removeTree(join(directory, one));
        if (isNew) await rmdir(directory).catch(() => undefined); // another program has put files there
      };
      // Windows cannot remove a lock file that is open, so it also keeps one that another process has opened since.
      if (process.platform === "win32") afterUnlock = () => removeRest().catch(() => undefined);
      else await removeRest();
      throw error;
    }
  }).finally(() => afterUnlock());
}

/** Keeps a member that is about to join a drill from writing scheduled backups. One that already has data is left alone. */
export async function markAsDrill(fileSystem: FileSystem, directory: string): Promise<void> {
  if (existsSync(join(directory, IDENTITY_NAME))) return;
  await fileSystem.makeDirectory(directory);
  await writeDrillFile(directory);
  await fileSystem.syncDirectory(directory);
}

async function writeDrillFile(directory: string): Promise<void> {
  const path = join(directory, DRILL_FILE);
  await writeFile(path, "", { flush: true });
  inheritOwner(path);
}

/** The target may be on a volume that is not mounted, so it is not created. @param directory does not exist */
function refuseBrokenLink(directory: string): void {
  if (lstatSync(directory, { throwIfNoEntry: false })?.isSymbolicLink() !== true) return;
  const message = `${directory} is a link to ${readlinkSync(directory)}, which is missing or not accessible: create that directory for the member's user`;
  throw new QuorateError("notFound", "notFound", message, { directory });
}

/** Removes what a restore has written, except for its folder, which keeps a member from starting. */
async function clear(directory: string): Promise<void> {
  const folder = join(directory, RESTORE_FOLDER);
  for (const name of MEMBER_FILES.toReversed()) await removeTree(join(directory, name));
  if (existsSync(folder)) for (const name of await readdir(folder)) await removeTree(join(folder, name));
}

async function restoreInto(directory: string, saved: SavedState, self: NamedMember, options: RestoreOptions): Promise<Restored> {
  const { initialCluster, fileSystem } = options;
  const { header, contentHash, isByEtcd } = saved;
  const bump = options.bumpRevision ?? (isByEtcd ? 0 : undefined);
  const raise = bump === undefined ? raiseByClock(Date.now()) : { bump };
  const change = raisedRevision(header.revision, raise);
  // The snapshots of several members must be equal, so they agree on the floor later.
  const proposedFloor = initialCluster.length > 1 ? raise.floor : undefined;
  const inSnapshot = proposedFloor === undefined ? raise : { bump: raise.bump };

  const inputs = [
    options.token,
    contentHash,
    bump ?? `floor ${inSnapshot.floor ?? "proposed"}`,
    formatMembers(initialCluster),
    ...(options.drill === true ? ["drill"] : []),
  ];
  const { commands, notices } = planClusterJobs(saved, await sha256(inputs.join("\n")));
  const token = [...inputs, ...commands.map((command) => JSON.stringify(command))].join("\n");
  const members = initialCluster.map(({ name: called, peerUrls }) => ({
    id: memberIdOf(peerUrls, token),
    meta: { name: called, peerUrls, clientUrls: [] },
  }));
  const clusterId = clusterIdOf(members.map(({ id }) => id));
  const memberId = members[initialCluster.indexOf(self)]!.id;

  const from = join(directory, RESTORE_FOLDER, "member");
  await writeNewMember({
    directory: from,
    identity: { clusterId, memberId, diskId: randomId() },
    members,
    snapshot: (position) => saved.renewed(position, inSnapshot),
    commands,
    proposedFloor,
    restoredFrom: saved.header.revision,
    fileSystem,
  });
  if (options.drill === true) await writeDrillFile(from);
  await moveMemberFiles(fileSystem, { from, directory });
  return {
    directory,
    clusterId,
    memberId,
    clusterIdBefore: header.clusterId,
    namespaces: [...saved.namespaces.keys()],
    isRaisedByClock: bump === undefined,
    jobNotices: notices,
    ...change,
  };
}

/** @param source may be in the directory, because a container often has no other volume */
async function refuseUsed(directory: string, source: string): Promise<void> {
  if (!existsSync(directory)) return refuseBrokenLink(directory);
  const names = await readdir(directory);
  const isInterrupted = names.includes(RESTORE_FOLDER) && !names.includes(IDENTITY_NAME);
  const isAllowed = (name: string): boolean =>
    [RESTORE_FOLDER, ...MEMBER_FILES].includes(name)
      ? isInterrupted || name === DRILL_FILE || name === IGNORED_SETTINGS_FILE
      : [...VOLUME_FILES, ...LOCK_FILES].includes(name) || (resolve(source) + sep).startsWith(join(directory, name) + sep);
  if (names.every(isAllowed)) return;
  const message = `${directory} is not empty: stop its member, and move its contents to a place outside it`;
  throw new QuorateError("alreadyExists", "exists", message, { directory });
}

/** The members as text, independent of their order. */
function formatMembers(members: readonly NamedMember[]): string {
  return members
    .flatMap(({ name, peerUrls }) => peerUrls.map((url) => `${name}=${url}`))
    .toSorted()
    .join(",");
}
