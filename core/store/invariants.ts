/**
 * What must hold in the store after every command. The checks are expensive, so they run only in tests and simulations (`enableVerify`).
 *
 * A revision is checked when it is committed, which takes as long as writing it. The whole state is checked after as many commands as it has
 * parts, so that this costs no more per command, and whenever a snapshot has replaced it.
 */
import { assert } from "../invariant.ts";
import { type KeysOf, touchCommand } from "./auth/touched-keys.ts";
import { type CommandBody, type KeyRange, type KeyValue, NO_LEASE } from "./command.ts";
import { isInRange } from "./mvcc/key-range.ts";
import { isSameContent } from "./same-content.ts";
import type { LeaseTable } from "./state-storage-port.ts";
import { isBelow, pathOfKey } from "./v2-tree/v2-path.ts";
import type { RevisionRecord, VersionStore } from "./version-store-port.ts";

/** Checks a revision that was just committed: the new version of each key, and the lease that it belongs to. @throws InvariantError */
export function checkRevision({ revision, kvs, note, time, parts }: RevisionRecord, versions: VersionStore, leases: LeaseTable): void {
  assert(revision === versions.revision, () => `revision ${revision} was committed, but the store is at ${versions.revision}`);
  assert(kvs.length > 0, () => `revision ${revision} changes nothing`);
  assert(revision > versions.compactedRevision, () => `revision ${revision} was compacted before it was committed`);
  assert(new Set(kvs.map(({ key }) => key)).size === kvs.length, () => `revision ${revision} contains a key twice`);
  const earlier = revision - 1 > Math.max(1, versions.compactedRevision) ? versions.origin(revision - 1).time : 0;
  assert(time >= earlier, () => `the time of the store went back from ${earlier} to ${time}`);
  const partsMatch = parts === undefined || (parts.length === kvs.length && kvs.every(({ key }, at) => parts.key(at) === key));
  assert(partsMatch, () => `revision ${revision} changes ${kvs.length} keys, but a watch would receive ${parts?.length} or different ones`);
  const path = note?.path;
  const isNoted = path === undefined || kvs.some(({ key }) => pathOfKey(key) === path || isBelow(pathOfKey(key), path));
  assert(isNoted, () => `revision ${revision} has a note about ${path}, but did not change it`);
  if (path !== undefined) {
    const other = kvs.find(({ key, version }) => version === 0 && pathOfKey(key) !== path && !isBelow(pathOfKey(key), path));
    assert(other === undefined, () => `revision ${revision} is a change of ${path}, but deletes ${other?.key}`);
  }
  for (const kv of kvs) {
    const name = `${JSON.stringify(kv.key)} at revision ${revision}`;
    assert(kv.modRevision === revision, () => `${name} says that it was written at ${kv.modRevision}`);
    const before = versions.before(kv);
    if (kv.version === 0) checkDeleted(kv, name, versions);
    else checkWritten(kv, before, name, versions);
    checkLease(kv, before, name, leases);
  }
}

/** The ranges to which a command may write, as seen by the permission check. Leases may lose their keys later. */
export function writableBy(command: CommandBody, keysOf: KeysOf): readonly KeyRange[] {
  const ranges: KeyRange[] = [];
  touchCommand(command, keysOf, (need, range) => void (need === "write" && ranges.push(range)));
  return ranges;
}

/**
 * Asserts that every changed key was permission-checked. v2 commands are exempt, since they also create parent directories.
 * @param writable the result of `writableBy` before the command was executed
 */
export function checkWritable({ revision, kvs, note }: RevisionRecord, writable: readonly KeyRange[]): void {
  if (note !== null) return;
  // Without the set, a transaction of n puts would take n² comparisons.
  const singleKeys = new Set(writable.filter(({ end }) => end === "").map(({ key }) => key));
  for (const { key } of kvs) {
    const isChecked = singleKeys.has(key) || writable.some((range) => isInRange(key, range));
    assert(isChecked, () => `revision ${revision} changes ${JSON.stringify(key)}, without a permission check`);
  }
}

function checkDeleted({ key, lease }: KeyValue, name: string, versions: VersionStore): void {
  assert(versions.get(key) === undefined, () => `${name} was deleted, but still exists`);
  assert(lease === NO_LEASE, () => `${name} was deleted, but has lease ${lease}`);
}

function checkWritten(kv: KeyValue, before: KeyValue | undefined, name: string, versions: VersionStore): void {
  const { key, version, createRevision, modRevision } = kv;
  const found = versions.get(key);
  assert(isSameContent(found, kv), () => `${name} was written, but a read finds something else`);
  assert(
    (version === 1) === (createRevision === modRevision),
    () => `${name} has version ${version}, but was created at ${createRevision}`,
  );
  if (version === 1) return;
  assert(before !== undefined, () => `${name} has version ${version}, but no earlier one`);
  assert(version === before.version + 1, () => `${name} has version ${version} after version ${before.version}`);
  assert(
    createRevision === before.createRevision,
    () => `${name} was created at ${createRevision}, but before at ${before.createRevision}`,
  );
}

/** A key is attached to the lease that its current version names, and to no other. */
function checkLease({ key, lease }: KeyValue, before: KeyValue | undefined, name: string, leases: LeaseTable): void {
  if (lease !== NO_LEASE) {
    assert(leases.get(lease) !== undefined, () => `${name} has lease ${lease}, which does not exist`);
    assert(leases.isAttached(lease, key), () => `${name} has lease ${lease}, but would survive it`);
  }
  const old = before?.lease ?? NO_LEASE;
  assert(
    old === lease || !leases.isAttached(old, key),
    () => `${name} has lease ${lease}, but would be deleted with its former one, ${old}`,
  );
}

/** A structure that can recompute its incremental values. */
interface Checkable {
  /** O(n). @throws InvariantError */
  check(): void;
}

/** Decides when the whole state is checked. */
export class WholeCheck {
  #commands = 0;

  /** Called after each command. @param size number of parts of the state */
  after(state: Checkable, size: () => number): void {
    if (--this.#commands > 0) return;
    this.#commands = size();
    state.check();
  }
}
