/** Adapts single-pass versions, such as those of a file larger than memory, for the snapshot writer. */
import { assert, must } from "../../invariant.ts";
import type { PackedVersion } from "../packed-version.ts";
import type { CompactedDeletions } from "./compacted-deletions.ts";
import type { FrozenRecord, OrderedRecord } from "./frozen-versions.ts";
import type { HistoryBounds } from "./version-copier.ts";

export interface VersionStreamOptions extends HistoryBounds {
  /** See `SnapshotVersions`. */
  readonly firstRecord: number;
  /** In order of key and revision. Each is only valid until the next one. */
  readonly packed: Iterable<PackedVersion>;
  /** One for each revision from `firstRecord` on. Read after all versions. */
  readonly records: Iterable<FrozenRecord | OrderedRecord>;
  /** The deletions of the compacted revision; undefined if the source lacks them. */
  readonly deletions?: CompactedDeletions | undefined;
}

export class VersionStream {
  readonly revision: number;
  readonly compactedRevision: number;
  readonly firstRecord: number;
  readonly packed: Iterable<PackedVersion>;
  readonly deletions: () => CompactedDeletions | undefined;
  readonly #records: Iterator<FrozenRecord | OrderedRecord>;
  #nextRecord: number;

  constructor({ revision, compactedRevision, firstRecord, packed, records, deletions }: VersionStreamOptions) {
    this.revision = revision;
    this.compactedRevision = compactedRevision;
    this.firstRecord = this.#nextRecord = firstRecord;
    this.deletions = () => deletions;
    this.packed = packed;
    this.#records = records[Symbol.iterator]();
  }

  record(revision: number): FrozenRecord | OrderedRecord {
    assert(revision === this.#nextRecord, () => `revision ${revision} is read instead of ${this.#nextRecord}`);
    this.#nextRecord++;
    const { value } = this.#records.next() as { value: FrozenRecord | OrderedRecord | undefined };
    return must(value, () => `there is no record of revision ${revision}`);
  }
}
