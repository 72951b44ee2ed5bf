/**
 * The snapshots of one member: the two newest that the log refers to, and at most one that is being written.
 *
 * A file is valid only when the log refers to it. Recovery removes all others. If the disk is full, only the snapshot that is being written
 * is lost. Any other device error while writing is final for the whole storage.
 */
import { InvariantError, assert } from "../../core/invariant.ts";
import { QuorateError, errDataLoss, errDiskFull, errSnapshotOutdated, errStorageFailed, isQuorateError } from "../../core/errors.ts";
import type { Index, NodeId, SnapshotMeta } from "../../core/raft/types.ts";
import type { SnapshotWriter } from "../../core/replica/log-storage-port.ts";
import { errorCode } from "./file-system.ts";
import type { FileSystem } from "./file-system.ts";
import { isFull } from "./segment.ts";
import { TEMPORARY_SUFFIX } from "./replaced-file.ts";
import { touchMemory } from "./touched-memory.ts";
import { SnapshotFileWriter, type SnapshotPace, indexInName, readSnapshotFile, readSnapshotMeta, snapshotName } from "./snapshot-file.ts";

/** Number of snapshots kept: the newest one and a fallback. */
export const SNAPSHOTS_KEPT = 2;
export const SNAPSHOT_SUFFIX = ".snap";

export interface SnapshotStoreHost {
  /** See `FileLogStorageOptions.snapshotPace`. */
  readonly pace: SnapshotPace | undefined;
  /** Throws if the storage has failed or is closed. */
  check(): void;
  /** Marks the snapshot in the log. The mark is durable when the promise resolves. */
  mark(meta: SnapshotMeta): Promise<void>;
  /** Called when the device has failed. Stops the storage. @returns the error to throw */
  fail(path: string, action: string, cause: unknown): Error;
}

/** Where a log ends. */
export interface LogEnd {
  readonly last: Index;
  readonly path: string;
  readonly end: number;
}

/** See `Restore` in the port. */
type Load = (meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>) => Promise<void>;

interface KeptSnapshot {
  readonly meta: SnapshotMeta;
  readonly bytes: number;
}

export class SnapshotStore {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #host: SnapshotStoreHost;
  /** In ascending order of index. */
  #kept: KeptSnapshot[] = [];
  #writing: { abort(): Promise<void> } | null = null;
  /** The snapshot that `recover` has loaded. */
  #loaded: SnapshotMeta | null = null;

  constructor(fileSystem: FileSystem, directory: string, host: SnapshotStoreHost) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#host = host;
  }

  /** Metadata of the kept snapshots, in ascending order of index. */
  get metas(): readonly SnapshotMeta[] {
    return this.#kept.map(({ meta }) => meta);
  }
  get newest(): SnapshotMeta | null {
    return this.#kept.at(-1)?.meta ?? null;
  }
  get bytes(): number {
    return this.#kept.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** The newest file, which may be damaged, or one to which the log does not refer. Index and size are 0 if there is none. */
  async newestFile(): Promise<{ readonly index: Index; readonly bytes: number }> {
    const names = await this.#fileSystem.list(this.#directory);
    const name = names
      .filter((one) => indexInName(one) !== undefined)
      .toSorted()
      .at(-1);
    if (name === undefined) return { index: 0, bytes: 0 };
    // Errors are reported later, when the file is read.
    const bytes = await this.#sizeOf(`${this.#directory}/${name}`).catch(() => 0);
    return { index: indexInName(name)!, bytes: typeof bytes === "number" ? bytes : 0 };
  }

  /**
   * Finds the newest intact snapshot that the log refers to, and the one before it.
   * @param marks snapshots in the order of the log
   * @param load see `LogStorage.open`
   * @returns the skipped snapshots, and the error of the newest one if it is damaged
   */
  async recover(marks: readonly SnapshotMeta[], load?: Load): Promise<{ repairs: string[]; fault: QuorateError | null }> {
    const repairs: string[] = [];
    let fault: QuorateError | null = null;
    this.#kept = [];
    for (const meta of marks.toSorted((a, b) => b.index - a.index)) {
      if (this.#kept.length === SNAPSHOTS_KEPT) break;
      const found = this.#kept.length === 0 ? await this.#check(meta, load) : await this.#sizeOf(this.#path(meta));
      if (typeof found === "number") {
        this.#kept.unshift({ meta, bytes: found });
      } else if (this.#kept.length === 0 && (fault === null || found.details["missing"] !== true)) {
        fault ??= found;
        repairs.push(`skipped a snapshot: ${found.message}`);
      }
    }
    return { repairs, fault };
  }

  /**
   * Checks that this member has not taken a snapshot of entries that the log lacks. The log is then an older copy of itself, and the snapshot
   * has what is missing. A crash leaves no such file: a member applies only what its log has. It may leave one of a leader, though.
   * @param last the last entry in the log, and the end of the file that contains it
   * @throws QuorateError `damaged`
   */
  async checkLog({ last, path: log, end }: LogEnd, memberId: NodeId): Promise<void> {
    for (const name of await this.#fileSystem.list(this.#directory)) {
      if ((indexInName(name) ?? 0) <= last) continue;
      const path = `${this.#directory}/${name}`;
      const meta = await readSnapshotMeta(this.#fileSystem, path);
      if (meta === undefined || meta.config.outgoing.length > 0 || meta.config.voters.join() !== memberId) continue;
      throw errDataLoss(log, end, `the log is an older copy: ${path} has the state at entry ${meta.index}, but the last entry is ${last}`);
    }
  }

  /** Removes all files that are not kept snapshots: unfinished, outdated or damaged ones, and those that the log does not refer to. */
  async tidy(): Promise<void> {
    await this.#removeAllBut(new Set(this.#kept.map(({ meta }) => snapshotName(meta))));
  }

  /** Finds out whether a snapshot is intact. @returns its size, or what is wrong with its file */
  async #check(meta: SnapshotMeta, load: Load | undefined): Promise<number | QuorateError> {
    if (load === undefined) return this.#readAll(meta);
    if (this.#loaded?.id === meta.id) return this.#sizeOf(this.#path(meta));
    try {
      await load(meta, this.#chunks(meta, true));
    } catch (error) {
      // Read the whole file to distinguish damage, and its location, from an intact state that this member cannot use.
      const found = await this.#readAll(meta);
      if (typeof found === "number") throw error;
      return found;
    }
    this.#loaded = meta;
    return this.#sizeOf(this.#path(meta));
  }

  async #readAll(meta: SnapshotMeta): Promise<number | QuorateError> {
    try {
      for await (const chunk of readSnapshotFile(this.#fileSystem, this.#path(meta), meta, { reuses: true })) void chunk;
      return (await this.#sizeOf(this.#path(meta))) as number;
    } catch (error) {
      const known = readErrorOf(this.#path(meta), error);
      if (isQuorateError(known) && known.reason === "damaged") return known;
      throw known;
    }
  }

  async #sizeOf(path: string): Promise<number | QuorateError> {
    try {
      const file = await this.#fileSystem.open(path, "read");
      try {
        return await file.size();
      } finally {
        await file.close();
      }
    } catch (error) {
      if (errorCode(error) === "ENOENT") return errMissing(path);
      throw error;
    }
  }

  async #removeAllBut(names: ReadonlySet<string>): Promise<void> {
    let removed = false;
    for (const name of await this.#fileSystem.list(this.#directory)) {
      const ours = name.endsWith(SNAPSHOT_SUFFIX) || name.endsWith(TEMPORARY_SUFFIX);
      if (!ours || names.has(name)) continue;
      await this.#fileSystem.remove(`${this.#directory}/${name}`);
      removed = true;
    }
    if (removed) await this.#fileSystem.syncDirectory(this.#directory);
  }

  async create(meta: SnapshotMeta): Promise<SnapshotWriter> {
    assert(this.#writing === null, () => "createSnapshot: another snapshot is in progress");
    const newest = this.newest?.index ?? 0;
    if (meta.index <= newest) throw errSnapshotOutdated(meta.index, newest);
    const writing = new SnapshotInProgress(this.#fileSystem, this.#directory, this.#host, meta, (done) => {
      this.#writing = null;
      if (done) this.#kept.push(done);
    });
    this.#writing = writing;
    await writing.begin();
    return writing;
  }

  /** @param isForRestore see `LogStorage.readSnapshot` */
  async *read(id: string, isForRestore = false): AsyncIterable<Uint8Array> {
    this.#host.check();
    const found = this.#kept.find(({ meta }) => meta.id === id);
    if (!found) throw new QuorateError("notFound", "notFound", `no snapshot "${id}"`, { id });
    const endTouching = isForRestore ? touchMemory(this.#fileSystem, found.meta.size) : undefined;
    try {
      yield* this.#chunks(found.meta, isForRestore);
    } finally {
      await endTouching?.();
    }
  }

  /** Removes all snapshots except the two newest. */
  async prune(): Promise<void> {
    while (this.#kept.length > SNAPSHOTS_KEPT) {
      await this.#fileSystem.remove(this.#path(this.#kept[0]!.meta));
      await this.#fileSystem.syncDirectory(this.#directory);
      this.#kept.shift();
    }
  }

  /** Discards the snapshot that is being written. */
  async stop(): Promise<void> {
    await this.#writing?.abort();
  }

  async *#chunks(meta: SnapshotMeta, isForRestore: boolean): AsyncGenerator<Buffer, void, undefined> {
    const path = this.#path(meta);
    try {
      yield* readSnapshotFile(this.#fileSystem, path, meta, { reuses: isForRestore, isChecked: isForRestore });
    } catch (error) {
      throw readErrorOf(path, error);
    }
  }

  #path(meta: SnapshotMeta): string {
    return `${this.#directory}/${snapshotName(meta)}`;
  }
}

/** What an error means that was thrown while a snapshot was read. */
function readErrorOf(path: string, error: unknown): unknown {
  if (errorCode(error) === "ENOENT") return errMissing(path);
  return isQuorateError(error) || errorCode(error) === undefined ? error : errStorageFailed(path, "read", error);
}

function errMissing(path: string): QuorateError {
  return new QuorateError("dataLoss", "damaged", `a snapshot is missing: ${path}`, { file: path, offset: 0, missing: true });
}

/** A snapshot that is being written: temporary file, sync, rename, sync of the directory, mark in the log. */
class SnapshotInProgress implements SnapshotWriter {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #host: SnapshotStoreHost;
  readonly #meta: SnapshotMeta;
  readonly #onEnd: (done: KeptSnapshot | null) => void;
  readonly #temporary: string;
  #file: SnapshotFileWriter | null = null;
  #ended = false;
  /** The current call. Never rejects. `abort` waits for it. */
  #busy: Promise<unknown> = Promise.resolve();

  constructor(
    fileSystem: FileSystem,
    directory: string,
    host: SnapshotStoreHost,
    meta: SnapshotMeta,
    onEnd: (done: KeptSnapshot | null) => void,
  ) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#host = host;
    this.#meta = meta;
    this.#onEnd = onEnd;
    this.#temporary = `${directory}/${snapshotName(meta)}${TEMPORARY_SUFFIX}`;
  }

  begin(): Promise<void> {
    return this.#step("create", async () => {
      this.#file = await SnapshotFileWriter.create(this.#fileSystem, this.#temporary, this.#meta, this.#host.pace);
    });
  }

  write(chunk: Uint8Array): Promise<void> {
    return this.#step("write", () => this.#open().write(chunk));
  }

  async commit(): Promise<SnapshotMeta> {
    const { size, fileBytes } = await this.#step("sync", () => this.#open().finish());
    this.#file = null;
    this.#ended = true;
    const meta = { ...this.#meta, size };
    const path = `${this.#directory}/${snapshotName(meta)}`;
    try {
      await this.#fileSystem.rename(this.#temporary, path);
      await this.#fileSystem.syncDirectory(this.#directory);
    } catch (error) {
      this.#onEnd(null);
      throw this.#host.fail(path, "name", error);
    }
    try {
      await this.#host.mark(meta);
    } catch (error) {
      this.#onEnd(null);
      throw error;
    }
    this.#onEnd({ meta, bytes: fileBytes });
    return meta;
  }

  async abort(): Promise<void> {
    await this.#busy;
    if (this.#ended) return;
    await this.#discard();
  }

  #open(): SnapshotFileWriter {
    if (this.#ended || this.#file === null) throw new QuorateError("failedPrecondition", "stopped", "the snapshot was discarded");
    return this.#file;
  }

  async #discard(): Promise<void> {
    this.#ended = true;
    const file = this.#file;
    this.#file = null;
    this.#onEnd(null);
    try {
      await file?.close();
      await this.#fileSystem.remove(this.#temporary);
    } catch (error) {
      // The next opening removes leftovers. The log does not refer to the snapshot.
      if (errorCode(error) === undefined) throw error;
    }
  }

  async #step<T>(action: string, work: () => Promise<T>): Promise<T> {
    this.#host.check();
    const running = work();
    this.#busy = running.catch(() => undefined);
    try {
      return await running;
    } catch (error) {
      if (isQuorateError(error) || error instanceof InvariantError) throw error;
      if (isFull(error)) {
        await this.#discard();
        throw errDiskFull(this.#temporary);
      }
      throw this.#host.fail(this.#temporary, action, error);
    }
  }
}
