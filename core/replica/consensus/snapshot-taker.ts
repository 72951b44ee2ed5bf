/**
 * Takes snapshots of a member's state, after a number of entries or bytes of log, and exports them for backups. The state is frozen at once
 * and read in slices, so that the member continues to serve requests.
 */
import { QuorateError, isReason } from "../../errors.ts";
import { assert } from "../../invariant.ts";
import type { Entry, Index, Term } from "../../raft/types.ts";
import type { StateWriter } from "../../store/snapshot/snapshot.ts";
import type { StateMachine } from "../../store/state-machine.ts";
import type { Clock } from "../clock-port.ts";
import type { Consensus } from "./consensus-port.ts";
import { LOG_PER_SNAPSHOT, SNAPSHOT_BACKOFF } from "../limits.ts";
import { type FrozenState, writeForMembers } from "../../store/snapshot/state-snapshots.ts";

export interface SnapshotTakerOptions {
  readonly consensus: Consensus;
  readonly store: StateMachine;
  readonly clock: Clock;
  /** Yields to the event loop. Called between slices. */
  readonly pause: () => Promise<void>;
  /** Take a snapshot after this many entries; see also `SNAPSHOT_BACKOFF`. Infinity: the host has no log, and takes none. */
  readonly entriesMax: number;
  /** Take a snapshot after this many bytes of log, or fewer if the state is small: see `LOG_PER_SNAPSHOT`. */
  readonly bytesMax: number;
  /** Identifies the current state: the cluster, and the last applied entry. */
  readonly position: () => { readonly clusterId: string; readonly index: Index; readonly term: Term };
  /** Called between slices. @throws QuorateError stopped, if the member is stopping */
  readonly throwIfStopped: () => void;
  readonly onTaken: (taken: { readonly index: Index; readonly bytes: number; readonly millis: number }) => void;
}

/** Time after a snapshot that did not fit on the disk. Each attempt uses up the remaining space for a moment. */
const NO_SPACE_RETRY_MS = 5_000;

function errExportCancelled(): QuorateError {
  const message =
    "the snapshot was cancelled, because it was read too slowly and new writes needed its space: try again when there are fewer, or raise the quota";
  return new QuorateError("resourceExhausted", "tooManyRequests", message);
}

/** Decides when snapshots are due, and takes them. */
export class SnapshotTaker {
  readonly #options: SnapshotTakerOptions;
  #entries = 0;
  #bytes = 0;
  /** Size of the last snapshot. */
  #snapshotBytes = 0;
  /** On the monotonic clock. */
  #backoffUntil = -Infinity;
  #retryAt = -Infinity;
  #running: Promise<void> | null = null;
  /** The states that are being exported. */
  readonly #exports = new Set<FrozenState>();

  constructor(options: SnapshotTakerOptions) {
    this.#options = options;
  }

  /** Counts an applied entry. */
  count({ data }: Entry): void {
    this.#entries++;
    this.#bytes += data.length;
  }

  /** Restarts counting, because the state is that of a snapshot of this size. */
  restored(snapshotBytes: number): void {
    this.#snapshotBytes = snapshotBytes;
    this.#entries = 0;
    this.#bytes = 0;
  }

  /** Whether enough entries or bytes were applied since the last snapshot. */
  get isDue(): boolean {
    const { entriesMax, bytesMax, clock } = this.#options;
    if (entriesMax === Infinity || clock.monotonicMs() < this.#retryAt) return false;
    const proportionalBytes = Math.max(LOG_PER_SNAPSHOT.BYTES_MIN, LOG_PER_SNAPSHOT.TIMES * this.#snapshotBytes);
    if (this.#bytes >= Math.min(bytesMax, proportionalBytes) || this.#entries >= entriesMax * SNAPSHOT_BACKOFF.ENTRIES_TIMES) return true;
    return this.#entries >= entriesMax && clock.monotonicMs() >= this.#backoffUntil;
  }

  /** Stores a snapshot of the current state, and drops the log before it. If a snapshot is already being taken, this joins it. */
  take(): Promise<void> {
    this.#running ??= this.#write().finally(() => (this.#running = null));
    return this.#running;
  }

  /** Resolves when no snapshot is being taken. Never rejects. */
  async idle(): Promise<void> {
    await Promise.allSettled([this.#running]);
  }

  async #write(): Promise<void> {
    const { consensus, clock, position, onTaken } = this.#options;
    const { index, term } = position();
    if (index === 0) return;
    const [entries, bytes] = [this.#entries, this.#bytes];
    this.restored(this.#snapshotBytes);
    const began = clock.monotonicMs();
    // Freeze the state before the first await. Otherwise commands applied in the meantime would be in the snapshot, and would be applied
    // again from the log.
    const { store } = this.#options;
    assert(index >= store.appliedIndex, () => `a snapshot at index ${index} has the state at ${store.appliedIndex}`);
    const frozen = store.freeze(position());
    try {
      const meta = await consensus.snapshot({ index, term, id: `${term}-${index}` }, this.#chunksOf(frozen, writeForMembers));
      this.#snapshotBytes = meta.size;
      const millis = Math.round(clock.monotonicMs() - began);
      if (millis >= SNAPSHOT_BACKOFF.MS_MIN) this.#backoffUntil = began + millis * (1 + SNAPSHOT_BACKOFF.TIMES);
      onTaken({ index, bytes: meta.size, millis });
    } catch (error) {
      this.#entries += entries;
      this.#bytes += bytes;
      if (isReason(error, "noSpace")) this.#retryAt = clock.monotonicMs() + NO_SPACE_RETRY_MS;
      throw error;
    } finally {
      frozen.release();
    }
  }

  /**
   * Exports the current state in chunks, for a backup.
   * @param store a namespace, if only that is wanted
   * @throws QuorateError tooManyRequests, after `cancelExports`
   */
  async *chunks(write?: StateWriter, store = this.#options.store): AsyncIterable<Uint8Array> {
    const frozen = store.freeze(this.#options.position());
    this.#exports.add(frozen);
    try {
      yield* this.#chunksOf(frozen, write, () => !this.#exports.has(frozen));
    } finally {
      if (this.#exports.delete(frozen)) frozen.release();
    }
  }

  /** Releases the history that exports keep in memory, even if their readers have stalled. Each fails at its next chunk. */
  cancelExports(): void {
    for (const frozen of this.#exports) frozen.release();
    this.#exports.clear();
  }

  async *#chunksOf(frozen: FrozenState, write?: StateWriter, isCancelled?: () => boolean): AsyncIterable<Uint8Array> {
    for (const chunk of frozen.chunks(write)) {
      if (chunk.length > 0) yield chunk;
      await this.#options.pause();
      this.#options.throwIfStopped();
      if (isCancelled?.()) throw errExportCancelled();
    }
  }
}
