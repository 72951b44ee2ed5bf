/**
 * Writes snapshots to this member's storage, one at a time: its own, and those that the leader offers to a member that is far behind. The
 * latter also replace the state.
 */
import { hexId } from "../../bytes/hex-id.ts";
import { QuorateError, errLeaderChanged, isQuorateError, isReason } from "../../errors.ts";
import { InvariantError } from "../../invariant.ts";
import type { Ready } from "../../raft/ready.ts";
import type { NodeId, SnapshotMeta } from "../../raft/types.ts";
import type { LogStorage } from "../log-storage-port.ts";
import type { Transport } from "../transport-port.ts";

export interface SnapshotTransferOptions {
  readonly storage: LogStorage;
  readonly transport: Transport;
  /** Whether the member has stopped. */
  readonly isOver: () => boolean;
  /** Replaces the state with a fetched snapshot. */
  readonly restore: (meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>) => Promise<void>;
  /** Reports the end of an installation. `ok` is false if the snapshot could not be installed. */
  readonly onInstalled: (id: string, ok: boolean) => void;
  /** Called before that if the snapshot does not fit on the disk. */
  readonly onNoSpace: (meta: SnapshotMeta) => void;
  readonly onFailed: (error: unknown) => void;
  readonly onNotice: (level: "info" | "warn", message: string, details?: Record<string, unknown>) => void;
}

/** Fetches, stores and installs snapshots. */
export class SnapshotTransfer {
  readonly #options: SnapshotTransferOptions;
  /** Id of the snapshot that is being fetched from a peer. */
  #wanted: string | null = null;
  #restoring = false;
  #work: Promise<unknown> = Promise.resolve();

  constructor(options: SnapshotTransferOptions) {
    this.#options = options;
  }

  /**
   * A fetched snapshot is durable but not loaded yet. It already contains all entries that are handed out to be applied in the meantime.
   */
  get isRestoring(): boolean {
    return this.#restoring;
  }

  /**
   * Stores a snapshot of this member after all earlier work on snapshots. @throws the error of the chunks or the storage; nothing is stored
   * then
   */
  keep(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<SnapshotMeta> {
    return this.#enqueue(() => this.#write(meta, chunks));
  }

  /**
   * Fetches and installs a snapshot that the leader offers. A newer offer replaces one that is still being fetched, which ends at its next
   * chunk.
   *
   * Once a snapshot is marked in the log, there is no way back: the log before it is gone, so it is loaded even if there is a newer offer.
   */
  install({ meta, from }: NonNullable<Ready["install"]>): void {
    if (this.#wanted === meta.id) return;
    this.#wanted = meta.id;
    this.#enqueue(async () => {
      const { isOver, onNotice } = this.#options;
      onNotice("info", "fetching a snapshot to catch up", { from: hexId(from), index: meta.index, bytes: meta.size });
      try {
        await this.#write(meta, this.#chunksFrom(from, meta));
      } catch (error) {
        if (isOver()) return;
        if (isReason(error, "noSpace")) this.#options.onNoSpace(meta);
        if (this.#wanted === meta.id) {
          onNotice("warn", "fetching a snapshot failed and will be retried", { from: hexId(from), error: String(error) });
        }
        this.#installed(meta.id, false);
        return;
      }
      if (!isOver()) await this.#restore(meta);
    }).catch(this.#options.onFailed);
  }

  /** Stops fetching. */
  cancel(): void {
    this.#wanted = null;
  }

  /** Resolves when no snapshot is being written. Never rejects. */
  async idle(): Promise<void> {
    await this.#work;
  }

  /**
   * Reports a failed device, which stops the member. It would accept no further writes, and a follower that only fetches snapshots would
   * try forever.
   */
  async stored<T>(work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (error) {
      if (error instanceof InvariantError || (isQuorateError(error) && error.reason === "storageFailed")) this.#options.onFailed(error);
      throw error;
    }
  }

  /** Runs a task after all earlier ones, whether or not they succeeded. */
  #enqueue<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#work.then(work);
    this.#work = done.catch(() => undefined); // the caller handles the error
    return done;
  }

  async #write(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<SnapshotMeta> {
    const writer = await this.stored(this.#options.storage.createSnapshot(meta));
    try {
      for await (const chunk of chunks) await this.stored(writer.write(chunk));
      return await this.stored(writer.commit());
    } catch (error) {
      await writer.abort();
      throw error;
    }
  }

  /**
   * Fetches the chunks of a snapshot. If the transfer breaks, it continues at the same position, as long as each attempt makes progress.
   * Otherwise a large snapshot might never arrive over a bad connection.
   * @throws QuorateError leaderChanged if the snapshot is no longer wanted; the error of the last attempt; `snapshotFailed` if the size is
   *   wrong
   */
  async *#chunksFrom(from: NodeId, { id, size }: SnapshotMeta): AsyncIterable<Uint8Array> {
    const { transport, onNotice } = this.#options;
    let offset = 0;
    for (;;) {
      const before = offset;
      try {
        for await (const chunk of transport.fetchSnapshot(from, id, offset)) {
          if (!this.#isWanted(id)) throw errLeaderChanged();
          offset += chunk.length;
          yield chunk;
        }
        break;
      } catch (error) {
        if (offset === before || !this.#isWanted(id)) throw error;
        onNotice("info", "resuming an interrupted snapshot transfer", { from: hexId(from), offset, error: String(error) });
      }
    }
    if (offset !== size) throw errSnapshotSize(from, offset, size);
  }

  #isWanted(id: string): boolean {
    return this.#wanted === id && !this.#options.isOver();
  }

  async #restore(meta: SnapshotMeta): Promise<void> {
    const { storage, restore, onFailed } = this.#options;
    this.#restoring = true;
    try {
      await restore(meta, storage.readSnapshot(meta.id, { isForRestore: true }));
      this.#restoring = false;
      this.#installed(meta.id, true);
    } catch (error) {
      onFailed(error); // the old state does not fit the new log, so the member cannot continue
    }
  }

  #installed(id: string, ok: boolean): void {
    if (this.#wanted === id) this.#wanted = null;
    if (!this.#options.isOver()) this.#options.onInstalled(id, ok);
  }
}

function errSnapshotSize(peer: NodeId, bytes: number, wanted: number): QuorateError {
  const message = `member ${hexId(peer)} sent ${bytes} of ${wanted} bytes of a snapshot`;
  return new QuorateError("unavailable", "snapshotFailed", message, { peer });
}
