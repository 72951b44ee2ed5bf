/**
 * Builds the content of an in-memory store from versions in the order of their revisions, which is how etcd keeps them. (Quorate's own
 * snapshots have the order of the keys, see version-loader.ts.) Each version is written to its block at once. The input is not trusted:
 * errors in it are reported and never lead to an assertion.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { assert } from "../../invariant.ts";
import { NO_LEASE } from "../command.ts";
import type { MemoryLeaseTable } from "../lease/lease-table.ts";
import type { LoadedVersions } from "./store-parts.ts";
import { entryOf } from "./logged-revision.ts";
import { RevisionLog } from "./revision-log.ts";
import { type ReadVersion, isLive, versionBytes } from "./version.ts";
import { NO_REF, type VersionRef, VERSION_MAX } from "./version-block.ts";
import { VersionBlocks } from "./version-blocks.ts";

/** Call `add` for all versions, then `finish`. */
export class HistoryLoader {
  readonly #compacted: number;
  readonly #leases: MemoryLeaseTable;
  readonly #blocks = new VersionBlocks();
  /** The newest version of each key. */
  readonly #newest = new Map<Bytes, VersionRef>();
  readonly #log: RevisionLog;
  #bytes = 0;
  /** The revision of the last version, and the data for its log entry. */
  #open = 0;
  #written: VersionRef[] = [];
  #freed = 0;
  #hasRewrites = false;

  /**
   * @param compacted of the versions up to this revision, only those that were visible at it count; -1 if there was no compaction
   * @param leases must be complete. Keys are attached to these leases
   */
  constructor(compacted: number, leases: MemoryLeaseTable) {
    this.#compacted = compacted;
    this.#leases = leases;
    this.#log = new RevisionLog(Math.max(2, compacted));
  }

  /** The highest revision that the next version can have, because there are no gaps after the compaction. */
  get revisionMax(): number {
    return Math.max(this.#open, this.#compacted, 1) + 1;
  }

  /**
   * Adds the next version.
   * @returns a description of the error in it, or null
   */
  add(kv: ReadVersion): string | null {
    const { key, createRevision, modRevision, version } = kv;
    if (version > VERSION_MAX || createRevision > modRevision) return `it has number ${version} and was created at ${createRevision}`;
    if (modRevision < Math.max(2, this.#open)) return "it is out of order";
    if (modRevision > this.revisionMax) return `revision ${this.revisionMax} is missing`;
    if (modRevision > this.#open) {
      this.#logBefore(modRevision);
      this.#open = modRevision;
    }
    const before = this.#newest.get(key) ?? NO_REF;
    if (modRevision <= this.#compacted) this.#addCompacted(kv, before);
    else if (before !== NO_REF && this.#blocks.modRevision(before) === modRevision) this.#addAgain(kv, before);
    else this.#addReadable(kv, before);
    return null;
  }

  /** Completes the log up to, but excluding, a revision. */
  #logBefore(revision: number): void {
    if (this.#open >= this.#log.first) this.#appendOpen();
    // The log begins with the compacted revision, even if none of its versions remain.
    if (this.#log.end === this.#compacted && revision > this.#compacted) this.#appendOpen();
  }

  #appendOpen(): void {
    this.#log.append(entryOf(this.#written, null, this.#hasRewrites, this.#blocks), 0, this.#freed);
    [this.#written, this.#freed, this.#hasRewrites] = [[], 0, false];
  }

  #addReadable(kv: ReadVersion, before: VersionRef): void {
    const replaced = before !== NO_REF && this.#blocks.isLive(before);
    if (replaced) this.#freed += this.#blocks.bytes(before);
    if (!isLive(kv)) this.#freed += versionBytes(kv);
    this.#hasRewrites ||= isLive(kv) ? kv.version === 1 && replaced : !replaced;
    this.#written.push(this.#store(kv, before));
  }

  /** A transaction can put a key and delete it, or the reverse. Only the last version remains, as in our own store. */
  #addAgain(kv: ReadVersion, before: VersionRef): void {
    if (!this.#blocks.isLive(before)) this.#freed -= this.#blocks.bytes(before);
    if (!isLive(kv)) this.#freed += versionBytes(kv);
    this.#hasRewrites = true;
    const added = this.#store(kv, this.#blocks.previous(before));
    const at = this.#written.lastIndexOf(before);
    assert(at >= 0, () => `a version that is replaced within revision ${kv.modRevision} is not among its changes`);
    this.#written[at] = added;
    this.#remove(before);
  }

  /** A store whose compaction was interrupted still has unreachable versions. */
  #addCompacted(kv: ReadVersion, before: VersionRef): void {
    if (before !== NO_REF) {
      this.#written = this.#written.filter((ref) => ref !== before);
      this.#remove(before);
    }
    if (!isLive(kv)) return void this.#newest.delete(kv.key);
    const ref = this.#store(kv, NO_REF);
    if (kv.modRevision >= this.#log.first) this.#written.push(ref);
  }

  #store(kv: ReadVersion, before: VersionRef): VersionRef {
    const ref = this.#blocks.add(kv, before);
    this.#newest.set(kv.key, ref);
    this.#bytes += versionBytes(kv);
    return ref;
  }

  #remove(ref: VersionRef): void {
    this.#bytes -= this.#blocks.bytes(ref);
    this.#blocks.remove(ref);
  }

  /** Returns the result. */
  finish(): LoadedVersions {
    const revision = this.revisionMax - 1;
    this.#logBefore(revision + 1);
    const keys = [...this.#newest.keys()].sort();
    let hash = 0;
    const newest = keys.map((key) => {
      const ref = this.#attach(key, this.#newest.get(key)!);
      if (this.#blocks.isLive(ref)) hash = (hash + this.#blocks.hash(ref)) | 0;
      return ref;
    });
    this.#newest.clear();
    const [blocks, log, bytes] = [this.#blocks, this.#log, this.#bytes];
    return { revision, compactedRevision: this.#compacted, newest, blocks, log, bytes, hash };
  }

  /**
   * Attaches a key to the lease of its newest version. If that lease does not exist, it could never expire, so the key's lease is cleared.
   * @returns the ref of the newest version
   */
  #attach(key: Bytes, ref: VersionRef): VersionRef {
    const blocks = this.#blocks;
    const lease = blocks.isLive(ref) ? blocks.lease(ref) : NO_LEASE;
    if (lease === NO_LEASE) return ref;
    if (this.#leases.get(lease) !== undefined) {
      this.#leases.attach(lease, key);
      return ref;
    }
    const kv: ReadVersion = { ...blocks.read(ref, key), lease: NO_LEASE };
    const changed = blocks.add(kv, blocks.previous(ref));
    if (kv.modRevision >= this.#log.first) this.#log.moved(kv.modRevision, ref, changed);
    blocks.remove(ref);
    return changed;
  }
}
