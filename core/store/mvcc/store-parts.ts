/** The components of the in-memory version store, and the data that it loads from a snapshot. */
import type { CompactedDeletions } from "./compacted-deletions.ts";
import type { CountedTree } from "./counted-tree.ts";
import type { KeyHistories } from "./key-histories.ts";
import type { RevisionLog } from "./revision-log.ts";
import type { VersionRef } from "./version-block.ts";
import type { VersionBlocks } from "./version-blocks.ts";

/** The versions, and the three ways to find them: by key, by key and revision, and by revision. */
export interface StoreParts {
  readonly blocks: VersionBlocks;
  /** The newest version of each key. The keys that exist are counted. */
  readonly tree: CountedTree<VersionRef>;
  readonly histories: KeyHistories;
  readonly log: RevisionLog;
}

/** The content of a snapshot, as `MemoryVersionStore.adopt` expects it. */
export interface LoadedVersions {
  readonly revision: number;
  readonly compactedRevision: number;
  /** The newest version of each key, in the order of the keys. */
  readonly newest: readonly VersionRef[];
  readonly blocks: VersionBlocks;
  readonly log: RevisionLog;
  readonly bytes: number;
  readonly hash: number;
  /** The deletions of the compacted revision; undefined if the source lacks them. */
  readonly deletions?: CompactedDeletions | undefined;
}
