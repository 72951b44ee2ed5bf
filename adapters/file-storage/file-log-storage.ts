/**
 * The durable log of one member in a directory: identity, lock, log segments and snapshots.
 *
 *     DIRECTORY/identity   identity, and number of openings            identity-file.ts
 *     DIRECTORY/origin     shows whether the directory is a copy       origin-file.ts
 *     DIRECTORY/lock       empty file, locked while the log is open
 *     DIRECTORY/log/       segments                                    segment.ts, batch-frame.ts, records.ts
 *     DIRECTORY/log/latest shows whether the log is an older copy      latest-file.ts
 *     DIRECTORY/snapshots/ the two newest snapshots                    snapshot-file.ts
 *
 * Group commit: only one durable write is in progress at a time. Everything appended in the meantime forms the next write. A batch is never
 * written before the previous one is durable, which recovery relies on (recovery.ts).
 *
 * Invariants: after the first device failure, nothing is written any more, and every call rejects with the same error; each segment begins
 * with the hard state and the marks of the kept snapshots, so that older segments can be deleted.
 * Format: docs/formats/log.md. Design: docs/internals/decisions.md.
 */
import { InvariantError, assert } from "../../core/invariant.ts";
import {
  QuorateError,
  errDataLoss,
  errNotCovered,
  errStopped,
  errStorageFailed,
  errStorageLocked,
  isQuorateError,
} from "../../core/errors.ts";
import { decodeConfig } from "../../core/raft/config-change.ts";
import type { HardState, Index, SnapshotMeta } from "../../core/raft/types.ts";
import type { Batch, Identity, LogStorage, Recovered, Restore, SnapshotWriter } from "../../core/replica/log-storage-port.ts";
import { SECTOR_BYTES, batchLength, sealBatch } from "./batch-frame.ts";
import type { FileSystem } from "./file-system.ts";
import { IDENTITY_NAME, readIdentityFile, writeIdentityFile } from "./identity-file.ts";
import { LatestFile, readLatestFile } from "./latest-file.ts";
import { LogIndex } from "./log-index.ts";
import { NodeFileSystem } from "./node-file-system.ts";
import {
  type FoundOrigin,
  NOTHING_FOUND,
  ORIGIN_NAME,
  openOrigin,
  readOriginFile,
  withoutOriginFile,
  writeOriginFile,
} from "./origin-file.ts";
import { RecordWriter, entryBytes } from "./records.ts";
import type { SnapshotMark } from "./records.ts";
import { recoverLog } from "./recovery.ts";
import type { RecoveredLog } from "./recovery.ts";
import { SEGMENT_HEADER_BYTES, SPARE_NAME, createSegment, isFull, segmentNumber } from "./segment.ts";
import { type Schedule, SegmentPool } from "./segment-pool.ts";
import type { SnapshotPace } from "./snapshot-file.ts";
import { SNAPSHOTS_KEPT, SnapshotStore } from "./snapshot-store.ts";
import { AHEAD_AT_START, touchMemory } from "./touched-memory.ts";

export interface FileLogStorageOptions {
  readonly directory: string;
  /**
   * Default: 16 MiB. At least 4 KiB, and a multiple of 512. The next segment is created in advance, so at least twice this size is used on
   * disk.
   */
  readonly segmentBytes?: number;
  /** Interval between attempts to create a segment on a full disk, in milliseconds. Default: 5,000. */
  readonly retryMs?: number;
  /** Default: a timer of the runtime. */
  readonly schedule?: Schedule;
  /** Milliseconds since 1970. Default: the clock of the machine. */
  readonly now?: () => number;
  readonly fileSystem?: FileSystem;
  /** Count a copy of the directory as complete, even if the member had not stopped in order before. Default: false. */
  readonly trustsCopies?: boolean;
  /** Default: so little at once that writes of the log hardly wait for a snapshot. */
  readonly snapshotPace?: SnapshotPace;
}

const SEGMENT_BYTES = 16 << 20;
const SEGMENT_BYTES_MIN = 4 << 10;
const RETRY_MS = 5_000;
/**
 * Maximum size of records combined into one write: as much as a disk writes in a few milliseconds. A larger single append is written as a
 * whole.
 */
const WRITE_BYTES_MAX = 2 << 20;
/** Upper bound for the overhead of an append in addition to its entries. */
const APPEND_OVERHEAD_BYTES = 64;

const hostTimer: Schedule = (ms, act) => {
  const timer = setTimeout(act, ms).unref();
  return () => clearTimeout(timer);
};

/** A call that waits for its records to be durable. */
interface Waiting {
  readonly batch: Batch;
  readonly mark: SnapshotMark | null;
  readonly bytes: number;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

export class FileLogStorage implements LogStorage {
  readonly #directory: string;
  readonly #logDirectory: string;
  readonly #segmentBytes: number;
  readonly #fileSystem: FileSystem;
  readonly #pool: SegmentPool;
  readonly #snapshots: SnapshotStore;
  readonly #records = new RecordWriter(64 << 10);
  readonly #index = new LogIndex(1);

  #state: "new" | "opening" | "open" | "closed" = "new";
  #failure: QuorateError | InvariantError | null = null;
  #release: (() => void) | null = null;
  #boot = 0;
  #identity: Identity | null = null;
  #origin = NOTHING_FOUND.origin;
  readonly #latest: LatestFile;
  readonly #trustsCopies: boolean;
  readonly #now: () => number;

  /** Limited by the number of appends that the caller has in progress. */
  #queue: Waiting[] = [];
  #running: Promise<void> | null = null;
  /** The latest requested state. The written state may be older. */
  #hard: HardState = { term: 0, vote: null, commit: 0 };
  #writtenHard: HardState = this.#hard;
  /** A commit index that is written with the next append. */
  #hint: HardState | null = null;
  /** Runs compactions one after another. Never rejects. */
  #compacting: Promise<void> = Promise.resolve();

  #nextNumber = 1;
  #prevCrc = 0;
  #prevEnd = 0;
  /** Position of the next batch in the current segment. */
  #at = SEGMENT_HEADER_BYTES;
  /** Number of the segment with the last durable batch. */
  #durableSegment = 0;
  /** Kept snapshots that are marked in the log. */
  #marked: SnapshotMeta[] = [];

  constructor(options: FileLogStorageOptions) {
    this.#directory = options.directory;
    this.#logDirectory = `${options.directory}/log`;
    this.#segmentBytes = options.segmentBytes ?? SEGMENT_BYTES;
    assert(this.#segmentBytes >= SEGMENT_BYTES_MIN && this.#segmentBytes % SECTOR_BYTES === 0, () => `segmentBytes ${this.#segmentBytes}`);
    this.#fileSystem = options.fileSystem ?? new NodeFileSystem();
    this.#trustsCopies = options.trustsCopies === true;
    this.#now = options.now ?? Date.now;
    const schedule = options.schedule ?? hostTimer;
    this.#latest = new LatestFile(this.#fileSystem, this.#logDirectory, schedule);
    this.#pool = new SegmentPool({
      fileSystem: this.#fileSystem,
      directory: this.#logDirectory,
      segmentBytes: this.#segmentBytes,
      retryMs: options.retryMs ?? RETRY_MS,
      schedule,
      onFailure: (path, action, cause) => void this.#fail(path, action, cause),
    });
    this.#snapshots = new SnapshotStore(this.#fileSystem, `${options.directory}/snapshots`, {
      pace: options.snapshotPace,
      check: () => this.#check(),
      mark: (meta) => this.#mark(meta),
      fail: (path, action, cause) => this.#fail(path, action, cause),
    });
  }

  async open(startId?: number, restore?: Restore): Promise<Recovered> {
    assert(this.#state === "new", () => "open: already opened or closed");
    this.#state = "opening";
    // Tools write no promises of a member.
    if (startId === undefined) this.#latest.halt();
    try {
      const recovered = await this.#open(startId, restore);
      this.#state = "open";
      if (recovered.identity !== null) this.#pool.prepare();
      return recovered;
    } catch (error) {
      this.#state = "closed";
      this.#latest.halt();
      await this.#pool.stop();
      this.#release?.();
      if (isQuorateError(error) || error instanceof InvariantError) throw error;
      throw this.#errorOf(this.#directory, "open", error);
    }
  }

  async #open(startId: number | undefined, restore: Restore | undefined): Promise<Recovered> {
    const fileSystem = this.#fileSystem;
    await fileSystem.makeDirectory(this.#logDirectory);
    await fileSystem.makeDirectory(`${this.#directory}/snapshots`);
    const release = await fileSystem.lock(`${this.#directory}/lock`);
    if (release === undefined) throw errStorageLocked(this.#directory);
    this.#release = release;
    const names = await fileSystem.list(this.#directory);
    const segments = await fileSystem.list(this.#logDirectory);
    if (segments.includes(SPARE_NAME)) await this.#remove(this.#logDirectory, SPARE_NAME);

    const known = names.includes(IDENTITY_NAME) ? await readIdentityFile(fileSystem, this.#directory) : null;
    this.#boot = (known?.boot ?? 0) + 1;
    this.#identity = known?.identity ?? null;
    const latest = await readLatestFile(fileSystem, this.#logDirectory);
    let recovered: Recovered;
    if (this.#identity === null) {
      await this.#removeEmptyLog(segments);
      recovered = { identity: null, boot: this.#boot, hard: this.#hard, snapshot: null, entries: [], repairs: [] };
    } else {
      recovered = await this.#recover(this.#identity, Math.max(known?.batches ?? 0, latest.batches), restore);
    }
    const found = await this.#findOrigin(names);
    const settled = await this.#settle(recovered, found, latest.isCopy, startId);
    // A tool leaves a log that was copied alone to the next start of the member, which may refuse it.
    if (latest.isCopy && (found.isCopy || startId !== undefined)) await this.#latest.forgetCopy();
    const next = { identity: this.#identity, boot: this.#boot, batches: this.#nextNumber - 1 };
    const originWritten = writeOriginFile(fileSystem, this.#directory, this.#origin);
    // For a copy, the order matters: an identity that is newer than the origin counts as written by a release before 0.2.
    if (settled.hard.amnesiac === true) await originWritten;
    await finishAll([originWritten, writeIdentityFile(fileSystem, this.#directory, next)]);
    return settled;
  }

  #findOrigin(names: readonly string[]): Promise<FoundOrigin> {
    if (names.includes(ORIGIN_NAME)) return readOriginFile(this.#fileSystem, this.#directory);
    return names.includes(IDENTITY_NAME) ? withoutOriginFile(this.#fileSystem, this.#directory) : Promise.resolve(NOTHING_FOUND);
  }

  /** Finds out whether the directory is a copy, and determines the number of this start. */
  async #settle(recovered: Recovered, found: FoundOrigin, isLogCopy: boolean, startId: number | undefined): Promise<Recovered> {
    // Peers would supply the entries that a log lacks. This member has no peers, and its directory was not moved as a whole.
    const isDoubtful = isLogCopy && !found.isCopy && !this.#trustsCopies;
    if (startId !== undefined && isDoubtful && isAlone(recovered)) throw errOtherLog(this.#logDirectory);
    const { boot, amnesiac, origin } = openOrigin(found, {
      boot: this.#boot,
      now: this.#now(),
      startId,
      isNew: recovered.identity === null,
      wasAmnesiac: recovered.hard.amnesiac === true,
      trustsCopies: this.#trustsCopies,
      isLogCopy,
    });
    const hard = amnesiac ? { ...recovered.hard, amnesiac } : recovered.hard;
    // This must be durable before the evidence is replaced.
    if (amnesiac && recovered.hard.amnesiac !== true) await this.#writeHard(hard);
    this.#boot = boot;
    this.#origin = origin;
    const { starts, intact } = origin;
    const repairs = found.damage === null ? recovered.repairs : [...recovered.repairs, found.damage];
    return { ...recovered, boot, hard, repairs, ...(starts.length > 0 ? { starts } : {}), ...(intact ? { intact } : {}) };
  }

  async #writeHard(hard: HardState): Promise<void> {
    const ignore = (): void => undefined;
    await this.#write([{ batch: { hard, entries: [] }, mark: null, bytes: APPEND_OVERHEAD_BYTES, resolve: ignore, reject: ignore }]);
    this.#hard = hard;
  }

  async #remove(directory: string, name: string): Promise<void> {
    await this.#fileSystem.remove(`${directory}/${name}`);
    await this.#fileSystem.syncDirectory(directory);
  }

  /** After a crash in `initialise`, there may be a log without an identity. It must be empty. */
  async #removeEmptyLog(names: readonly string[]): Promise<void> {
    const found = names.filter((name) => segmentNumber(name) !== undefined);
    if (found.length === 0) return;
    const first = found.toSorted()[0]!;
    if (found.length > 1 || segmentNumber(first) !== 1) {
      throw errDataLoss(`${this.#directory}/${IDENTITY_NAME}`, 0, "there is a log, but no identity");
    }
    const log = await recoverLog(this.#fileSystem, this.#logDirectory, 0, this.#segmentBytes);
    if (log.nextNumber > 2 || log.entries.length > 0 || log.marks.length > 0)
      throw errDataLoss(`${this.#directory}/${IDENTITY_NAME}`, 0, "there is a log, but no identity");
    await this.#remove(this.#logDirectory, first);
  }

  async #recover(identity: Identity, batchesMin: number, restore: Restore | undefined): Promise<Recovered> {
    let found: Awaited<ReturnType<SnapshotStore["recover"]>> = { repairs: [], fault: null };
    const { index, bytes } = await this.#snapshots.newestFile();
    const endTouching = touchMemory(this.#fileSystem, restore === undefined ? 0 : bytes, AHEAD_AT_START);
    const log = await recoverLog(this.#fileSystem, this.#logDirectory, batchesMin, this.#segmentBytes, {
      index,
      findUsable: async (marks) => {
        found = await this.#snapshots.recover(marks, restore && ((meta, chunks) => restore(identity, meta, chunks)));
        return this.#snapshots.newest?.index ?? 0;
      },
    }).finally(endTouching);
    const { repairs, fault } = found;
    const snapshot = this.#snapshots.newest;
    const after = snapshot?.index ?? 0;
    if (log.base > after + 1) throw fault ?? errDataLoss(log.segments[0]!.path, 0, `entries ${after + 1} to ${log.base - 1} are missing`);
    const last = Math.max(after, log.base + log.entries.length - 1);
    const end = { last, path: log.segments[log.current]!.path, end: log.end };
    // The leader sends a member that has forgotten entries a snapshot with them, which may be one that this member took when it was alone.
    if (log.hard.amnesiac !== true) await this.#snapshots.checkLog(end, identity.memberId);
    // The process may have been killed before the name of its newest segment was durable, and the next write goes there.
    await finishAll([this.#rewriteLastBatch(log.lastBatch), this.#fileSystem.syncDirectory(this.#logDirectory)]);
    await this.#snapshots.tidy();

    this.#index.reset(log.base);
    this.#index.append(log.entries);
    if (this.#index.last < after) this.#index.reset(after + 1);
    this.#hard = this.#writtenHard = log.hard;
    this.#marked = [...this.#snapshots.metas];
    this.#nextNumber = log.nextNumber;
    this.#prevCrc = log.prevCrc;
    this.#prevEnd = log.prevEnd;
    this.#at = log.end;
    this.#durableSegment = log.lastBatch?.segment ?? 0;
    await this.#pool.adopt(log.segments, log.current);
    if (log.unrecordedBatch !== null) await this.#pool.recordBegun(log.unrecordedBatch);
    const entries = after < log.base ? log.entries : log.entries.slice(after + 1 - log.base);
    return {
      identity,
      boot: this.#boot,
      hard: { ...log.hard, commit: Math.max(log.hard.commit, after) },
      snapshot,
      entries,
      repairs: [...log.repairs, ...repairs],
    };
  }

  /**
   * Writes the last batch again to make sure that it is durable. It may exist only in the page cache: either the process was killed before
   * the sync, or the sync failed and the kernel marked the pages as clean without writing them. All earlier batches were durable before
   * the next one was written.
   */
  async #rewriteLastBatch(last: RecoveredLog["lastBatch"]): Promise<void> {
    if (last === null) return;
    const file = await this.#fileSystem.open(last.path, "log");
    try {
      const buffer = Buffer.allocUnsafe(last.length);
      if ((await file.read(buffer, last.at)) !== last.length) throw errDataLoss(last.path, last.at, "a segment is truncated");
      const written = await file.writeDurably(buffer, last.at);
      if (written !== last.length) throw new Error(`short write: ${written} of ${last.length} bytes`);
    } finally {
      await file.close();
    }
  }

  async initialise(identity: Identity): Promise<void> {
    this.#check();
    assert(this.#identity === null, () => "initialise: the storage already has an identity");
    for (const id of [identity.clusterId, identity.memberId, identity.diskId])
      assert(/^\d{1,20}$/.test(id), () => `"${id}" is not a valid ID`);
    try {
      const segment = await createSegment(this.#fileSystem, this.#logDirectory, 1, this.#segmentBytes);
      await this.#pool.adopt([segment], 0);
      // The first batch must be durable before the identity: a log with an identity but without a batch counts as damaged, not as new.
      await this.#write([]);
      await writeIdentityFile(this.#fileSystem, this.#directory, { identity, boot: this.#boot, batches: 1 });
    } catch (error) {
      throw this.#fail(this.#directory, "initialise", error);
    }
    this.#identity = identity;
    this.#pool.prepare();
  }

  append(batch: Batch, sync: boolean): Promise<void> {
    try {
      this.#check();
      this.#index.append(batch.entries);
    } catch (error) {
      return Promise.reject(error);
    }
    const { hard } = batch;
    const hintOnly = hard !== undefined && batch.entries.length === 0 && isSameVote(hard, this.#hard);
    if (hard) this.#hard = hard;
    if (hintOnly && !sync) {
      this.#hint = hard;
      return Promise.resolve();
    }
    return this.#enqueue(batch, null);
  }

  #enqueue(batch: Batch, mark: SnapshotMark | null): Promise<void> {
    let bytes = APPEND_OVERHEAD_BYTES;
    for (const entry of batch.entries) bytes += entryBytes(entry);
    const withHint = this.#hint !== null && batch.hard === undefined ? { ...batch, hard: this.#hint } : batch;
    this.#hint = null;
    return new Promise((resolve, reject) => {
      this.#queue.push({ batch: withHint, mark, bytes, resolve, reject });
      // Defer the write to a microtask, so that all appends made until then are combined into one write.
      this.#running ??= Promise.resolve().then(() => this.#run());
    });
  }

  /** Writes until the queue is empty. Never rejects: errors are passed to the waiting calls. */
  async #run(): Promise<void> {
    while (this.#queue.length > 0) {
      const taken = this.#take();
      try {
        await this.#write(taken);
      } catch (error) {
        const failure = this.#fail(this.#pool.current.path, "write to", error);
        for (const waiting of taken) waiting.reject(failure);
        break;
      }
      for (const waiting of taken) waiting.resolve();
    }
    this.#running = null;
  }

  #take(): Waiting[] {
    let bytes = 0;
    let count = 0;
    for (const waiting of this.#queue) {
      bytes += waiting.bytes;
      if (count > 0 && bytes > WRITE_BYTES_MAX) break;
      count++;
    }
    if (count < this.#queue.length) return this.#queue.splice(0, count);
    const all = this.#queue;
    this.#queue = [];
    return all;
  }

  async #write(waiting: readonly Waiting[]): Promise<void> {
    this.#checkAlive();
    let body = this.#encode(waiting, this.#at === SEGMENT_HEADER_BYTES);
    if (this.#at + batchLength(body.bodyLength) > this.#pool.current.size) {
      body = this.#encode(waiting, true);
      const bytes = batchLength(body.bodyLength);
      // Only the last segment may be empty, because recovery looks for the next batch only in the next segment.
      if (this.#at === SEGMENT_HEADER_BYTES) await this.#pool.enlarge(bytes);
      else await this.#pool.advance(bytes);
      this.#checkAlive();
      this.#at = SEGMENT_HEADER_BYTES;
    }
    const { length, bodyCrc } = sealBatch(body.buffer, body.bodyLength, {
      number: this.#nextNumber,
      prevEnd: this.#prevEnd,
      prevCrc: this.#prevCrc,
    });
    const written = await this.#pool.file.writeDurably(body.buffer.subarray(0, length), this.#at);
    if (written !== length) throw new Error(`short write: ${written} of ${length} bytes`);
    // If another part of the storage has failed in the meantime, the write must not be acknowledged.
    if (this.#at === SEGMENT_HEADER_BYTES) await this.#pool.recordBegun(this.#nextNumber);
    this.#checkAlive();
    this.#at += length;
    this.#prevEnd = this.#at;
    this.#prevCrc = bodyCrc;
    this.#latest.note(this.#nextNumber++);
    this.#noteWritten(waiting);
    if (this.#origin.intact && this.#writtenHard.amnesiac !== true) await this.#endIntact();
  }

  /** The member votes again, so a later copy of the directory can lack new promises. */
  async #endIntact(): Promise<void> {
    this.#origin = { ...this.#origin, intact: false };
    await writeOriginFile(this.#fileSystem, this.#directory, this.#origin);
  }

  /** @param head whether the batch is the first of its segment */
  #encode(waiting: readonly Waiting[], head: boolean): { buffer: Buffer; bodyLength: number } {
    const records = this.#records;
    records.begin();
    if (head) {
      records.hard(this.#writtenHard);
      for (const meta of this.#marked) records.mark({ meta, resets: false });
    }
    for (const { batch, mark } of waiting) {
      records.entries(batch.entries);
      if (mark) records.mark(mark);
    }
    const hard = lastHard(waiting);
    if (hard) records.hard(hard);
    return records.end();
  }

  #noteWritten(waiting: readonly Waiting[]): void {
    const segment = this.#pool.current;
    this.#durableSegment = segment.number;
    this.#writtenHard = lastHard(waiting) ?? this.#writtenHard;
    for (const { batch, mark } of waiting) {
      const last = batch.entries.at(-1)?.index ?? 0;
      if (last > segment.maxIndex) segment.maxIndex = last;
      if (mark) this.#marked = [...this.#marked, mark.meta].slice(-SNAPSHOTS_KEPT);
    }
  }

  async createSnapshot(meta: SnapshotMeta): Promise<SnapshotWriter> {
    this.#check();
    return this.#snapshots.create(meta);
  }

  async #mark(meta: SnapshotMeta): Promise<void> {
    this.#check();
    const resets = this.#index.termAt(meta.index) !== meta.term;
    if (resets) this.#index.reset(meta.index + 1);
    await this.#enqueue({ entries: [] }, { meta, resets });
  }

  readSnapshot(id: string, { isForRestore = false } = {}): AsyncIterable<Uint8Array> {
    return this.#snapshots.read(id, isForRestore);
  }

  compact(index: Index): Promise<void> {
    const done = this.#compacting.then(() => this.#compact(index));
    this.#compacting = done.catch(() => undefined); // the caller gets the error
    return done;
  }

  async #compact(index: Index): Promise<void> {
    this.#check();
    const newest = this.#snapshots.newest?.index ?? 0;
    if (index > newest) throw errNotCovered(index, newest);
    try {
      await this.#snapshots.prune();
      // Keep the entries after the older snapshot, if they continue from it without a gap. Otherwise, they are useless.
      const [older] = this.#snapshots.metas.length > 1 ? this.#snapshots.metas : [];
      const fallback = older?.index ?? 0;
      const limit = this.#index.first <= fallback + 1 ? Math.min(index, fallback) : index;
      const oldest = this.#pool.oldest;
      await this.#pool.removeUpTo(limit, this.#durableSegment);
      if (this.#pool.oldest !== oldest) this.#index.dropUpTo(limit);
      this.#pool.retry();
    } catch (error) {
      throw this.#fail(this.#directory, "compact", error);
    }
  }

  reserve(): "ok" | "low" {
    return this.#pool.low ? "low" : "ok";
  }

  shortage(): string | null {
    const bytes = this.#pool.lacking;
    return bytes === null
      ? null
      : `the disk is full: the log needs ${Math.ceil(bytes / 2 ** 20)} MiB of free space in ${this.#logDirectory}`;
  }

  cancelSpaceWaits(): void {
    this.#pool.cancelSpaceWaits();
  }

  sizeBytes(): number {
    return this.#pool.bytes + this.#snapshots.bytes;
  }

  async close(): Promise<void> {
    if (this.#state === "closed" || this.#state === "new") {
      this.#state = "closed";
      return;
    }
    await this.#snapshots.stop();
    if (this.#hint !== null && this.#failure === null) void this.#enqueue({ entries: [] }, null).catch(() => undefined);
    this.#state = "closed";
    this.cancelSpaceWaits();
    await this.#running;
    await this.#compacting;
    await this.#pool.stop();
    await this.#latest.close();
    await this.#noteStop();
    this.#release?.();
  }

  /** Notes that the directory now contains everything that the member has promised. Without this, a copy counts as possibly incomplete. */
  async #noteStop(): Promise<void> {
    const isComplete = this.#hard.amnesiac !== true || this.#origin.intact;
    if (this.#failure !== null || this.#identity === null || !isComplete) return;
    try {
      await writeOriginFile(this.#fileSystem, this.#directory, { ...this.#origin, stopped: true });
    } catch {
      // For example because the disk is full. Nothing depends on this file as long as the directory stays where it is.
    }
  }

  #checkAlive(): void {
    if (this.#failure) throw this.#failure;
  }

  #check(): void {
    this.#checkAlive();
    if (this.#state !== "open") throw errStopped();
  }

  /** Stops the storage: nothing is written any more. @returns the first error, also if called again */
  #fail(path: string, action: string, cause: unknown): QuorateError | InvariantError {
    if (this.#failure === null) {
      const ours = isQuorateError(cause) || cause instanceof InvariantError;
      this.#failure = ours ? cause : this.#errorOf(path, action, cause);
    }
    this.#pool.halt();
    this.#latest.halt();
    for (const waiting of this.#queue.splice(0)) waiting.reject(this.#failure);
    return this.#failure;
  }

  /** On a full disk, the error has the space that a member needs to start again: for the next segment and the reserve. */
  #errorOf(path: string, action: string, cause: unknown): QuorateError {
    return errStorageFailed(path, action, cause, isFull(cause) ? { neededBytes: 2 * this.#segmentBytes } : {});
  }
}

/** Like `Promise.all`, but also waits after a failure: no write may continue once the lock of the directory is released. */
async function finishAll(writes: readonly Promise<void>[]): Promise<void> {
  await Promise.allSettled(writes);
  await Promise.all(writes);
}

/** Whether the member is the only voter, according to its log. */
function isAlone({ identity, snapshot, entries }: Recovered): boolean {
  const latest = entries.findLast(({ kind }) => kind === "config");
  const config = latest === undefined ? snapshot?.config : decodeConfig(latest.data);
  return config?.outgoing.length === 0 && config.voters.join() === identity?.memberId;
}

function errOtherLog(directory: string): QuorateError {
  return new QuorateError(
    "failedPrecondition",
    "copiedLog",
    `${directory} was replaced by a copy, and may lack what was written since. Put back the whole data directory as it was before, or start ` +
      "once with --trust-copied-data to continue with what this log has",
    { file: directory },
  );
}

function lastHard(waiting: readonly Waiting[]): HardState | undefined {
  for (let n = waiting.length - 1; n >= 0; n--) if (waiting[n]!.batch.hard) return waiting[n]!.batch.hard;
  return undefined;
}

/** Compares everything except the commit index, which is only a hint. */
function isSameVote(a: HardState, b: HardState): boolean {
  return a.term === b.term && a.vote === b.vote && (a.amnesiac ?? false) === (b.amnesiac ?? false);
}
