/**
 * What the default store knows about namespaces besides their content: limits, and what a later namespace needs from a deleted one of the
 * same name. Since state-machine version 8. A name keeps its record forever, because its revisions must never repeat.
 */
import { QuorateError } from "../errors.ts";
import { finishHash, hashBytes } from "./mvcc/version.ts";
import type { NamespaceChange } from "./namespace-change.ts";
import { LIMIT_NAMES, NO_LIMITS, type NamespaceLimits } from "./namespace-limits.ts";
import { type RevisionRaise, raised } from "./snapshot/restored-revision.ts";
import { TENANT_STATE_VERSION } from "./state-machine-version.ts";

export interface NamespaceRecord {
  readonly name: string;
  /** Number of deletions. Commands carry it, so that those for a deleted namespace never reach its successor. */
  readonly generation: number;
  /** Time of creation in milliseconds since 1970. null while it is deleted, or if it is older than the registry. */
  readonly sinceMs: number | null;
  /** While it is deleted, the revision at which its successor begins. Otherwise 0. */
  readonly nextRevision: number;
  /** While it is deleted, whether it had authentication. Only an administrator can then create it again. */
  readonly hadAuth: boolean;
  readonly limits: NamespaceLimits;
}

const UNRECORDED = { generation: 0, sinceMs: null, nextRevision: 0, hadAuth: false, limits: NO_LIMITS } as const;

/**
 * The record that stands for all names without one. A restore adds it, because any of them may have been used after the backup. It does not
 * affect how a command is applied: the member that proposes a creation passes its `nextRevision` as `minRevision`.
 */
const OTHER_NAMES = "*";

/**
 * The revision at which the successor of a deleted namespace begins, with everything before it compacted. One revision is skipped, so that
 * even a watcher that has seen the last one learns that it has missed something.
 */
export const revisionAfterDeletion = (lastRevision: number): number => lastRevision + 2;

export class NamespaceRegistry {
  readonly #records = new Map<string, NamespaceRecord>();
  #hash = 0;

  /** See `registryHash`. O(1). */
  get hash(): number {
    return this.#hash;
  }

  get(name: string): NamespaceRecord {
    return this.#records.get(name) ?? { name, ...UNRECORDED };
  }

  /** The revision at which a name without a record has to begin since a restore. Otherwise 0. */
  floorOf(name: string): number {
    return this.#records.has(name) ? 0 : (this.#records.get(OTHER_NAMES)?.nextRevision ?? 0);
  }

  update(name: string, changed: Partial<NamespaceRecord>): void {
    const before = this.#records.get(name);
    const record = { ...this.get(name), ...changed };
    this.#records.set(name, record);
    this.#hash = (this.#hash + recordHash(record) - (before === undefined ? 0 : recordHash(before))) >>> 0;
  }

  /** In the order in which the names were first recorded. Later changes do not modify the result. */
  all(): NamespaceRecord[] {
    return [...this.#records.values()];
  }

  load(records: readonly NamespaceRecord[]): void {
    this.#records.clear();
    this.#hash = 0;
    for (const record of records) this.update(record.name, record);
  }
}

/** Hash of records in any order; 0 if there are none. */
export const registryHash = (records: readonly NamespaceRecord[] = []): number =>
  records.reduce((sum, record) => (sum + recordHash(record)) >>> 0, 0);

function recordHash({ name, generation, sinceMs, nextRevision, hadAuth, limits }: NamespaceRecord): number {
  const fields = [name, generation, sinceMs, nextRevision, hadAuth, ...LIMIT_NAMES.map((limit) => limits[limit])];
  return finishHash(hashBytes(0x165667b1, JSON.stringify(fields)));
}

/** The records of a default store that is about to be restored, including that of `OTHER_NAMES` if revisions are raised. */
export function recordsToRaise(records: readonly NamespaceRecord[], rules: number, raise: RevisionRaise): readonly NamespaceRecord[] {
  const isNeeded = rules >= TENANT_STATE_VERSION && raised(1, raise) > 1 && !records.some(({ name }) => name === OTHER_NAMES);
  return isNeeded ? [...records, { ...UNRECORDED, name: OTHER_NAMES, nextRevision: 1 }] : records;
}

/** The records for a restored cluster whose revisions are raised. A deleted name may have been used again after the backup. */
export const raisedRecords = (records: readonly NamespaceRecord[], raise: RevisionRaise): NamespaceRecord[] =>
  records.map((record) => (record.nextRevision === 0 ? record : { ...record, nextRevision: raised(record.nextRevision, raise) }));

/** Checks what a change requires of its namespace. @param revision undefined if it does not exist @throws QuorateError */
export function checkChange(change: NamespaceChange, revision: number | undefined): void {
  const { op, name } = change;
  if (revision === undefined) {
    if (op === "update" || op === "delete") throw errNoSuchNamespace(name);
  } else if (op === "create") {
    throw new QuorateError("alreadyExists", "exists", `namespace "${name}" already exists`);
  } else if (op !== "delete" && revision < (change.minRevision ?? 0)) {
    const message = `minRevision applies only to a new namespace, and "${name}" exists at revision ${revision}: delete it first`;
    throw new QuorateError("alreadyExists", "exists", message);
  }
}

export const errNoSuchNamespace = (name: string): QuorateError =>
  new QuorateError("notFound", "noSuchNamespace", `namespace "${name}" does not exist`);

/** See `NamespaceRecord.hadAuth`. */
export const errNamespaceClosed = (name: string): QuorateError =>
  new QuorateError("notFound", "noSuchNamespace", `namespace "${name}" was deleted: an administrator can create it again`);

/** The request had no effect on what has this name now. */
export const errNamespaceGone = (name: string): QuorateError =>
  new QuorateError("unavailable", "behind", `namespace "${name}" was deleted or unloaded during the request`);
