/**
 * Reads the whole state of an etcd: every version of every key with its revision, leases, users and roles. The result is deterministic, so
 * members restored from the same file have the same state.
 */
import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import type { PermissionMessage } from "../../core/api/v3/codec/auth-messages.ts";
import type { AuthState, Role, User } from "../../core/store/auth/auth-state.ts";
import { type Permission, type PermissionType, byKey } from "../../core/store/auth/permissions.ts";
import { MemorySubjectTable } from "../../core/store/counters/subject-table.ts";
import { LEASE_TTL_SECONDS_MAX, MemoryLeaseTable } from "../../core/store/lease/lease-table.ts";
import { HistoryLoader } from "../../core/store/mvcc/history-loader.ts";
import type { LoadedVersions } from "../../core/store/mvcc/store-parts.ts";
import { VersionLoader } from "../../core/store/mvcc/version-loader.ts";
import { VersionTotaller } from "../../core/store/mvcc/version-totals.ts";
import { FIRST_STATE_VERSION } from "../../core/store/state-machine-version.ts";
import { MemorySessionTable } from "../../core/store/sessions.ts";
import { SnapshotCursor } from "../../core/store/snapshot/snapshot-cursor.ts";
import { type SinkFactory, readSnapshotInto, snapshotHash } from "../../core/store/snapshot/snapshot-reader.ts";
import type { SnapshotState } from "../../core/store/snapshot/snapshot.ts";
import { StateMachine } from "../../core/store/state-machine.ts";
import { CommandError, EXIT } from "../exit-codes.ts";
import { type SavedFile, type SavedState, savedState } from "../snapshot/saved-state.ts";
import { savedInMemory } from "../snapshot/state-in-memory.ts";
import { EtcdFile, type HashCheck, hashOf, readVerified } from "./etcd-file.ts";
import { readEtcdLog } from "./etcd-log.ts";
import { EtcdVersions } from "./etcd-versions.ts";
import { InputFile } from "./input-file.ts";
import type { ForeignState } from "../../core/store/snapshot/state-snapshots.ts";

/** By number. */
const PERMISSION_TYPES: readonly PermissionType[] = ["read", "write", "readwrite"];

/** The file in the data directory of a member that has its state. */
const DATABASE = "member/snap/db";

/** The locks of all processes: number, kind, …, process, device:inode and range. */
const LOCKS = "/proc/locks";

/** Whether a path is the data directory of an etcd member. */
export const isEtcdDirectory = (path: string): boolean => existsSync(join(path, DATABASE));

/** Opens the database of a stopped member. @param scratch see `InputFile.open` @throws CommandError while the member runs */
export function openEtcdDatabase(directory: string, scratch?: string): InputFile {
  const path = join(directory, DATABASE);
  if (!isLocked(path)) return InputFile.open(path, scratch);
  throw new CommandError(`${directory} is in use: stop its etcd first, or take a snapshot with etcdctl snapshot save`, EXIT.input);
}

/**
 * Reads the state of a stopped member, with the last writes, which may be only in its log.
 * @param database of the same directory
 * @throws CommandError for damage
 */
export async function readEtcdDirectory(directory: string, database: InputFile): Promise<SavedState> {
  const file = new EtcdFile(database);
  const commands = readEtcdLog(join(directory, "member/wal"), file.appliedIndex);
  if (commands.length === 0) return savedEtcd(file, database);
  const state = await readEtcdState(file);
  // Commands that failed in etcd fail again on replay.
  for (const { body, auth } of commands) state.apply({ ...body, auth, time: 0 }, { index: 0, term: 1 });
  return savedInMemory(aboutOf(file, database, hashOf(database), state.hash()), state);
}

/**
 * Reads a snapshot of etcd.
 * @param hasRows false to compute only the totals, which needs no temporary disk space
 * @throws CommandError for damage
 */
export function readEtcdSnapshot(database: InputFile, check?: HashCheck, hasRows = true): Promise<SavedState> {
  return readVerified(database, check, (file) => savedEtcd(file, database, hasRows));
}

/** The hash of the file does not suffice, because a member's log can have writes that its database lacks. */
const aboutOf = ({ appliedIndex }: EtcdFile, { size }: InputFile, hash: Buffer, stateHash: number): SavedFile => ({
  bytes: size,
  contentHash: `${hash.toString("hex")}${stateHash}`,
  isOfEtcd: true,
  isByEtcd: appliedIndex > 0, // Quorate writes no log index
});

/** Reads only the totals of a state. */
async function savedEtcd(file: EtcdFile, database: InputFile, hasRows = true): Promise<SavedState> {
  const leases = leasesOf(file);
  const versions = new EtcdVersions(file, leases, hasRows ? database : null);
  const { revision, compactedRevision } = versions.totals;
  const {
    header: extension,
    sessions,
    subjects,
    namespaces,
    registry = [],
    auth: extensionAuth,
  } = await readExtension(file, (options) => new VersionTotaller(options));
  const part = { versions: versions.totals, leases, alarms: [], sessions, subjects, registry, auth: authOf(file, extensionAuth) };
  // The cluster ID and log position are unknown.
  const header = { clusterId: "0", index: 0, term: 0, revision, compactedRevision, clockMs: extension.clockMs, rules: extension.rules };
  const hashes = [...namespaces].map(([name, within]) => [name, within.header.hash] as const);
  const hash = snapshotHash({ ...part, header, namespaces: hashes });
  return savedState(
    aboutOf(file, database, file.hash ?? hashOf(database), hash),
    { ...part, header: { ...header, hash }, namespaces },
    () => {
      const others = new SnapshotCursor(file.extensionChunks());
      return { versions: () => versions.versions(), records: () => versions.records(), within: (name) => others.within(name) };
    },
  );
}

/** The namespaces in a file that Quorate has saved in etcd's format. The caller must have verified its hash. */
export async function readEtcdNamespaces(database: InputFile): Promise<ReadonlyMap<string, SavedState>> {
  const file = new EtcdFile(database, "elsewhere");
  const { namespaces } = await readExtension(file, (options) => new VersionTotaller(options));
  if (namespaces.size === 0) return new Map();
  const about = aboutOf(file, database, file.hash ?? hashOf(database), 0);
  const rowsOf = (name: string) => () => new SnapshotCursor(file.extensionChunks()).within(name);
  return new Map([...namespaces].map(([name, totals]) => [name, savedState(about, totals, rowsOf(name))]));
}

/** Whether a process has locked a file, as a running etcd does with its database. Only detected on Linux. */
function isLocked(path: string): boolean {
  if (!existsSync(LOCKS)) return false;
  const { dev, ino } = statSync(path);
  const [major, minor] = [(dev >>> 8) & 0xfff, (dev & 0xff) | ((dev >>> 12) & 0xfff00)];
  const file = [major, minor].map((number) => number.toString(16).padStart(2, "0")).join(":");
  return readFileSync(LOCKS, "utf8").includes(` ${file}:${ino} `);
}

/** @throws CommandError for damage */
export async function readEtcdState(file: EtcdFile): Promise<StateMachine> {
  const leases = leasesOf(file);
  const versions = loadVersions(file, file.compactedRevision, leases) ?? loadVersions(file, lastGap(file), leases);
  // The quota applies to later writes, not to existing data.
  const state = new StateMachine({ quotaBytes: Number.MAX_SAFE_INTEGER });
  const extension = await readExtension(file, (options) => new VersionLoader(options));
  state.adopt({ ...extension, versions: versions!, leases, alarms: [], auth: authOf(file, extension.auth) });
  return state;
}

type Extension<V> = Pick<SnapshotState<V>, "sessions" | "subjects" | "auth" | "namespaces" | "registry"> & Pick<ForeignState, "header">;

/** The Quorate-specific section, if the file originated from Quorate. @param sinkOf receives the versions in namespaces */
async function readExtension<V extends { readonly hash: number }>(file: EtcdFile, sinkOf: SinkFactory<V>): Promise<Extension<V>> {
  for (const _ of file.extensionChunks()) return readSnapshotInto(file.extensionChunks(), sinkOf);
  return {
    header: { index: 0, clockMs: 0, rules: FIRST_STATE_VERSION },
    sessions: new MemorySessionTable(),
    subjects: new MemorySubjectTable(),
    auth: null,
    namespaces: new Map(),
  };
}

/** @returns undefined if revisions are missing */
function loadVersions(file: EtcdFile, compacted: number, leases: MemoryLeaseTable): LoadedVersions | undefined {
  const loader = new HistoryLoader(compacted, leases);
  for (const kv of file.versions()) {
    if (kv.modRevision > loader.revisionMax) return undefined;
    const fault = loader.add(kv);
    if (fault !== null) throw file.damage(`revision ${kv.modRevision}: ${fault}`);
  }
  return loader.finish();
}

/**
 * The last revision without versions. A revision bump without a compaction leaves such gaps. Older history must be treated as compacted.
 */
function lastGap(file: EtcdFile): number {
  let [gap, last] = [file.compactedRevision, Math.max(1, file.compactedRevision)];
  for (const { modRevision } of file.versions()) {
    if (modRevision > last + 1) gap = modRevision - 1;
    last = Math.max(last, modRevision);
  }
  return gap;
}

function leasesOf(file: EtcdFile): MemoryLeaseTable {
  const leases = new MemoryLeaseTable();
  for (const { id, ttlSeconds, remainingSeconds } of file.leases()) {
    if (id === "0" || leases.get(id) !== undefined || ttlSeconds > LEASE_TTL_SECONDS_MAX)
      throw file.damage(`lease ${id} with a TTL of ${ttlSeconds} seconds is invalid`);
    leases.grant(id, ttlSeconds, null);
    if (remainingSeconds > 0) leases.checkpoint(id, remainingSeconds * 1000);
  }
  return leases;
}

/**
 * Users and roles as `AuthStore.dump` returns them; null if there never were any.
 * @param extension auth state from the Quorate-specific section, which has the token key
 */
export function authOf(file: EtcdFile, extension: string | null = null): string | null {
  const { tokenKey } = extension === null ? {} : (JSON.parse(extension) as Partial<AuthState>);
  const { enabled, revision } = file.auth;
  const permissionOf = ({ permType, key, rangeEnd }: PermissionMessage): Permission => {
    const type = PERMISSION_TYPES[permType];
    if (type === undefined) throw file.damage(`a permission has the unknown type ${permType}`);
    return { type, key, end: rangeEnd };
  };
  const roles = file.roles().map(({ name, permissions }): Role => ({ name, permissions: merged(permissions.map(permissionOf)) }));
  const known = new Set(["root", ...roles.map(({ name }) => name)]);
  const users = file.users().map(({ name, password, roles: extension, options }): User => {
    const hash = options?.noPassword === true || password === "" ? null : password;
    return { name, hash, roles: [...new Set(extension)].filter((role) => known.has(role)).toSorted() };
  });
  if (enabled && !users.some(({ name, roles: extension }) => name === "root" && extension.includes("root")))
    throw file.damage("users have to authenticate, but there is no administrator");
  const isNew = users.length + roles.length === 0 && revision <= 1;
  if (isNew && tokenKey === undefined) return null;
  const key = tokenKey === undefined ? {} : { tokenKey };
  const state: AuthState = { enabled, revision: isNew ? 1 : Math.max(2, revision), users, roles, ...key };
  return JSON.stringify(state);
}

/** etcd can have several permissions for one range, which apply together. */
function merged(permissions: readonly Permission[]): Permission[] {
  const byRange = new Map<string, Permission>();
  for (const one of permissions) {
    const range = JSON.stringify([one.key, one.end]);
    const before = byRange.get(range);
    byRange.set(range, before === undefined || before.type === one.type ? one : { ...one, type: "readwrite" });
  }
  return [...byRange.values()].toSorted(byKey); // etcd keeps them in this order, on which the store relies
}
