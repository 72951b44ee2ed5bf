/**
 * Frees the versions that compaction has made unreachable, in steps.
 *
 * It follows the log instead of visiting all keys. A compaction from C to D makes exactly those versions unreachable that a revision in
 * (C, D] replaced or deleted. Its cost therefore depends on the number of writes since the last one, and not on the number of keys.
 */
import { assert } from "../../invariant.ts";
import type { RecordParts } from "../version-store-port.ts";
import { CompactedDeletions, type Deletion } from "./compacted-deletions.ts";
import { LoggedRevision, refsOf } from "./logged-revision.ts";
import { costOfBytes } from "./read-budget.ts";
import type { StoreParts } from "./store-parts.ts";
import { makeTombstone } from "./version.ts";
import { NO_REF, type VersionRef } from "./version-block.ts";

/** Returning this many bytes to the operating system costs as much as freeing a small version. */
const FREED_BYTES = 16 * 1024;

/** The compactor's callbacks into the store. */
export interface CompactorHost {
  /** The latest revision. */
  readonly revision: () => number;
  readonly compactedRevision: () => number;
  /** The versions of the open revision. They are replaced in this list when they move. */
  readonly pending: () => VersionRef[];
  /** Called for each version before it is freed. */
  readonly onFree: (ref: VersionRef) => void;
}

/** All changes of the compacted revision. Valid until the next compaction, however much is freed meanwhile. */
export interface CompactedChanges extends RecordParts {
  deletions(): Iterable<Deletion>;
}

export class Compactor {
  readonly #parts: StoreParts;
  readonly #host: CompactorHost;
  /** The versions are those of a store compacted at this revision. */
  #freedTo: number;
  /** Number of versions of the revision after `#freedTo` that were processed already. */
  #freedPart = 0;
  /** The processed versions, split into values and tombstones. The log refers to both until the whole revision is processed. */
  #live: VersionRef[] = [];
  readonly #dead: VersionRef[] = [];
  /** The keys of the tombstones that were freed while their revision was the compacted one. */
  #deleted: { readonly revision: number; readonly keys: CompactedDeletions } | undefined;

  /** @param freedTo history before this revision is already freed @param deletions the deletions of that revision, if known */
  constructor(parts: StoreParts, freedTo: number, host: CompactorHost, deletions?: CompactedDeletions) {
    this.#deleted = deletions && { revision: freedTo, keys: deletions };
    this.#parts = parts;
    this.#freedTo = freedTo;
    this.#host = host;
  }

  get freedTo(): number {
    return this.#freedTo;
  }

  /** @param revision the compacted one, which must be in the log @returns undefined if it was loaded without its deletions */
  changesOf(revision: number): CompactedChanges | undefined {
    const { blocks, log } = this.#parts;
    const freed = (): CompactedDeletions | undefined => (this.#deleted?.revision === revision ? this.#deleted.keys : undefined);
    if (this.#freedTo >= revision && freed() === undefined) return undefined;
    // Once the whole revision is processed, the log lists only its puts.
    const unlistedBefore = (at: number): number => (this.#freedTo < revision ? 0 : freed()!.countBefore(at));
    const refAt = (at: number): VersionRef => refsOf(log.entry(revision))[at - unlistedBefore(at)]!;
    const length = refsOf(log.entry(revision)).length + unlistedBefore(Infinity);
    return {
      length,
      isSorted: false,
      key: (at) => freed()?.keyAt(at) ?? blocks.key(refAt(at)),
      kv: (at) => {
        const key = freed()?.keyAt(at);
        return key === undefined ? blocks.read(refAt(at)) : makeTombstone(key, revision);
      },
      before: () => undefined,
      *deletions() {
        for (let at = 0; at < length; at++) {
          const key = freed()?.keyAt(at) ?? (blocks.isLive(refAt(at)) ? undefined : blocks.key(refAt(at)));
          if (key !== undefined) yield [at, key];
        }
      },
    };
  }

  /** See `VersionStore.compactStep`. @param to versions visible at this revision are retained */
  step(budget: number, to: number): boolean {
    const { blocks, log } = this.#parts;
    let left = budget;
    for (;;) {
      // The log still refers to the deletions of a revision of which only a part was processed.
      if (this.#freedPart === 0) {
        left = this.#removeDead(left);
        if (this.#dead.length > 0) return false;
      }
      if (this.#freedTo >= to) break;
      const revision = this.#freedTo + 1;
      const refs = refsOf(log.entry(revision));
      if (this.#freedPart === 0)
        this.#deleted = revision === this.#host.compactedRevision() ? { revision, keys: new CompactedDeletions() } : undefined;
      for (; this.#freedPart < refs.length; this.#freedPart++) {
        if (left <= 0) return false;
        const ref = refs[this.#freedPart]!;
        const written = blocks.modRevision(ref);
        // Freeing the predecessors of a later version would destroy readable history.
        assert(written === revision, () => `a version of revision ${written} is compacted with revision ${revision}`);
        if (!blocks.isLive(ref)) this.#deleted?.keys.add(this.#freedPart, blocks.key(ref));
        left -= this.#free(ref);
        (blocks.isLive(ref) ? this.#live : this.#dead).push(ref);
      }
      this.#freedPart = 0;
      this.#freedTo = revision;
      this.#forget(revision);
    }
    return blocks.moveStep(left, (from, to) => this.#moved(from, to));
  }

  /**
   * Frees the versions that a compacted version makes unreachable: all its predecessors, and itself if it is a tombstone.
   * @returns the cost, in small versions
   */
  #free(ref: VersionRef): number {
    const { blocks, tree, histories } = this.#parts;
    histories.freeing(blocks.modRevision(ref));
    let cost = 1;
    // A tombstone borrows the key of its predecessor, and the index may not have loaded that key yet.
    const lastKey = blocks.isLive(ref) || blocks.next(ref) !== NO_REF ? null : blocks.key(ref);
    if (lastKey !== null) {
      const newest = tree.find(lastKey);
      assert(newest === ref, () => `the index has another version of ${JSON.stringify(lastKey)} than its last one`);
      tree.removeFound();
    }
    for (let old = blocks.previous(ref); old !== NO_REF; old = blocks.previous(ref)) {
      cost += this.#costOfFreeing(old);
      this.#host.onFree(old);
      blocks.unlink(old);
      blocks.remove(old);
    }
    if (blocks.isLive(ref)) return cost;
    this.#host.onFree(ref);
    blocks.unlink(ref); // `#removeDead` frees it, because the log still refers to it
    return cost + costOfBytes(blocks.keyBytes(ref));
  }

  #costOfFreeing(ref: VersionRef): number {
    return Math.floor(this.#parts.blocks.bytes(ref) / FREED_BYTES);
  }

  /** Drops the revisions before this one, whose remaining versions stay readable. */
  #forget(revision: number): void {
    const { log } = this.#parts;
    log.dropBefore(revision);
    if (this.#dead.length === 0) return void (this.#live.length = 0);
    log.replace(revision, new LoggedRevision(this.#live, null, false));
    this.#live = [];
  }

  /** Frees tombstones to which the log no longer refers. @returns the remaining budget */
  #removeDead(budget: number): number {
    let left = budget;
    while (left > 0 && this.#dead.length > 0) {
      const ref = this.#dead.pop()!;
      left -= 1 + this.#costOfFreeing(ref);
      this.#parts.blocks.remove(ref);
    }
    return left;
  }

  /** Updates all references to a moved version. */
  #moved(from: VersionRef, to: VersionRef): void {
    const { blocks, tree, histories, log } = this.#parts;
    if (blocks.next(to) === NO_REF) {
      const key = blocks.key(to);
      const isListed = tree.find(key) === from;
      // A tombstone that is about to be freed is no longer in the index.
      assert(isListed || !blocks.isLive(to), () => `the index has another version of ${JSON.stringify(key)} than its last one`);
      if (isListed) tree.setFound(key, to);
    }
    const revision = blocks.modRevision(to);
    if (revision > this.#host.revision()) {
      const pending = this.#host.pending();
      const at = pending.indexOf(from);
      assert(at >= 0, () => `a version of the open revision ${revision} is not among its writes`);
      pending[at] = to;
    } else if (revision >= log.first) log.moved(revision, from, to);
    histories.moved(from, to);
  }
}
