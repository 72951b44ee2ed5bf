/**
 * Verifies the versions of a snapshot as `VersionLoader` does, but keeps only their totals. With these and the snapshot itself, another one can
 * be written (see renewed-snapshot.ts), however large the store is.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { errMalformed } from "../../bytes/msgpack.ts";
import { NO_LEASE } from "../command.ts";
import type { V2Note } from "../v2-tree/v2-command.ts";
import type { CompactedDeletions } from "./compacted-deletions.ts";
import { type VersionLoaderOptions, type VersionSink, checkBounds, faultOf } from "./version-loader.ts";
import type { VersionRow } from "./version-row.ts";
import { type ReadVersion, finishHash, hashNumber, isLive, versionHash } from "./version.ts";

export interface VersionTotals {
  /** See `SnapshotVersions`. */
  readonly firstRecord: number;
  /** Number of keys that exist. */
  readonly keyCount: number;
  /** Sum of the hashes of their newest versions, modulo 2^32. */
  readonly hash: number;
  /** The deletions of the compacted revision; undefined if the source lacks them. */
  readonly deletions?: CompactedDeletions | undefined;
}

export class VersionTotaller implements VersionSink<VersionTotals> {
  readonly #options: VersionLoaderOptions;
  #last: ReadVersion | null = null;
  #keyCount = 0;
  #hash = 0;
  #nextRevision: number;
  /**
   * Checksums of the key count of each revision, according to the versions and to the revision records. Each sums one hash per key, because
   * a counter per revision could take too much memory.
   */
  #written = 0;
  #logged = 0;

  constructor(options: VersionLoaderOptions) {
    checkBounds(options);
    this.#options = options;
    this.#nextRevision = options.firstRecord;
  }

  version(row: VersionRow): string | null {
    const last = this.#last;
    const { key } = row;
    const wrong = faultOf(row, last?.modRevision ?? -1, last === null || key === null || key > last.key, this.#options);
    if (wrong !== null) return wrong;
    const fault = key === null ? null : this.#closeKey();
    this.#last = row.read(key ?? last!.key);
    if (row.modRevision >= this.#options.firstRecord) this.#written = (this.#written + hashOf(row.modRevision)) | 0;
    return fault;
  }

  /** @returns a description of the error in the newest version of the last key, or null */
  #closeKey(): string | null {
    const newest = this.#last;
    if (newest === null || !isLive(newest)) return null;
    this.#keyCount++;
    this.#hash = (this.#hash + versionHash(newest)) | 0;
    const isKnown = newest.lease === NO_LEASE || this.#options.leases.get(newest.lease) !== undefined;
    return isKnown ? null : `key with unknown lease ${newest.lease}`;
  }

  revision(_time: number, order: readonly number[] | null, _note: V2Note | null, _author: Bytes): void {
    const revision = this.#nextRevision++;
    const keys = order === null ? 1 : order.length;
    if (keys === 0 && revision > this.#options.compactedRevision) throw errMalformed(`revision ${revision} has no keys`);
    if (order !== null && (new Set(order).size < keys || order.some((position) => !(position >= 0 && position < keys))))
      throw errMalformed(`revision ${revision} has an invalid order`);
    this.#logged = (this.#logged + Math.imul(keys, hashOf(revision))) | 0;
  }

  finish(deletions?: CompactedDeletions): VersionTotals {
    const fault = this.#closeKey();
    if (fault !== null) throw errMalformed(fault);
    const { revision, firstRecord } = this.#options;
    if (this.#nextRevision !== revision + 1)
      throw errMalformed(`the log ends before revision ${this.#nextRevision}, but the store is at revision ${revision}`);
    if (this.#written !== this.#logged) throw errMalformed("the revisions have other keys than the versions");
    return { firstRecord, keyCount: this.#keyCount, hash: this.#hash, deletions };
  }
}

const hashOf = (revision: number): number => finishHash(hashNumber(0x3c6ef372, revision));
