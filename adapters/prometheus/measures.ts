/**
 * Measures writes by wrapping the file system below the log, and the consensus above it.
 */
import type { FileSystem, OpenFile, OpenMode } from "../file-storage/file-system.ts";
import type { Consensus, ConsensusHost, ConsensusMember, ConsensusStatus, Proposed } from "../../core/replica/consensus/consensus-port.ts";
import type { ConfigChange } from "../../core/raft/config-change.ts";
import type { Status } from "../../core/raft/status.ts";
import type { Index, NodeId, SnapshotMeta, Term } from "../../core/raft/types.ts";
import { Histogram, doubling } from "../../core/api/histogram.ts";
import { RecentMaximum } from "../../core/api/recent-maximum.ts";

export class Measures {
  /** Seconds per durable write to the log. */
  readonly logSync = new Histogram(doubling(0.001, 14));
  logBytes = 0;
  /** The longest of these writes, in seconds. */
  readonly slowestWrite = new RecentMaximum(() => performance.now());
  /** Seconds to apply one batch of entries to the store. */
  readonly apply = new Histogram(doubling(0.001, 14));
  /** Batches that took longer than `SLOW_APPLY_SECONDS`. */
  slowApplies = 0;
  /** Entries per batch. */
  readonly batchEntries = new Histogram(doubling(1, 14));
  /** Seconds until a snapshot is durable. */
  readonly snapshot = new Histogram(doubling(0.01, 14));
  /** Seconds from a snapshot's first chunk until its state is in use, and whether a restore is in progress. */
  readonly restore = new Histogram(doubling(0.01, 14));
  restoring = 0;
  /** Seconds per sync of a snapshot's file. */
  readonly snapshotSync = new Histogram(doubling(0.001, 14));
  /** How often jobs lacked permissions, by kind of job. */
  readonly jobsRefused: Record<"schedule" | "check" | "target", number> = { schedule: 0, check: 0, target: 0 };
}

/** As in etcd, by default. */
const SLOW_APPLY_SECONDS = 0.1;

const SNAPSHOT = /\.snap(?:\.tmp)?$/;

const seconds = (since: number): number => (performance.now() - since) / 1000;

/** Measures durable writes to files. */
export class MeasuredFileSystem implements FileSystem {
  readonly #inner: FileSystem;
  readonly #measures: Measures;

  constructor(inner: FileSystem, measures: Measures) {
    this.#inner = inner;
    this.#measures = measures;
  }

  async open(path: string, mode: OpenMode): Promise<OpenFile> {
    const file = await this.#inner.open(path, mode);
    if (mode === "log") return new MeasuredFile(file, this.#measures);
    return mode === "create" && SNAPSHOT.test(path) ? new MeasuredFile(file, { logSync: this.#measures.snapshotSync, logBytes: 0 }) : file;
  }
  makeDirectory(path: string): Promise<void> {
    return this.#inner.makeDirectory(path);
  }
  list(directory: string): Promise<string[]> {
    return this.#inner.list(directory);
  }
  rename(from: string, to: string): Promise<void> {
    return this.#inner.rename(from, to);
  }
  remove(path: string): Promise<void> {
    return this.#inner.remove(path);
  }
  syncDirectory(path: string): Promise<void> {
    return this.#inner.syncDirectory(path);
  }
  lock(path: string): Promise<(() => void) | undefined> {
    return this.#inner.lock(path);
  }
}

type FileMeasures = Pick<Measures, "logSync" | "logBytes"> & Partial<Pick<Measures, "slowestWrite">>;

class MeasuredFile implements OpenFile {
  readonly #inner: OpenFile;
  readonly #measures: FileMeasures;

  constructor(inner: OpenFile, measures: FileMeasures) {
    this.#inner = inner;
    this.#measures = measures;
  }

  async writeDurably(data: Uint8Array, position: number): Promise<number> {
    const began = performance.now();
    const written = await this.#inner.writeDurably(data, position);
    this.#observe(seconds(began));
    this.#measures.logBytes += written;
    return written;
  }
  async sync(): Promise<void> {
    const began = performance.now();
    await this.#inner.sync();
    this.#observe(seconds(began));
  }
  #observe(took: number): void {
    this.#measures.logSync.observe(took);
    this.#measures.slowestWrite?.observe(took);
  }
  read(into: Uint8Array, position: number): Promise<number> {
    return this.#inner.read(into, position);
  }
  async write(data: Uint8Array, position: number): Promise<number> {
    const written = await this.#inner.write(data, position);
    this.#measures.logBytes += written;
    return written;
  }
  truncate(length: number): Promise<void> {
    return this.#inner.truncate(length);
  }
  marks(): Promise<readonly string[]> {
    return this.#inner.marks();
  }
  hasCopiedTimes(): Promise<boolean> {
    return this.#inner.hasCopiedTimes();
  }
  size(): Promise<number> {
    return this.#inner.size();
  }
  close(): Promise<void> {
    return this.#inner.close();
  }
}

/** Measures applied batches and snapshots. */
export class MeasuredConsensus implements Consensus {
  readonly #inner: Consensus;
  readonly #measures: Measures;

  constructor(inner: Consensus, measures: Measures) {
    this.#inner = inner;
    this.#measures = measures;
  }

  get identity(): Consensus["identity"] {
    return this.#inner.identity;
  }
  get boot(): number {
    return this.#inner.boot;
  }
  get startId(): number {
    return this.#inner.startId;
  }
  get lacksSnapshot(): boolean {
    return this.#inner.lacksSnapshot === true;
  }
  start(host: ConsensusHost): Promise<void> {
    const measures = this.#measures;
    const { apply, batchEntries } = measures;
    return this.#inner.start({
      apply: (entries) => {
        const began = performance.now();
        host.apply(entries);
        const took = seconds(began);
        apply.observe(took);
        if (took > SLOW_APPLY_SECONDS) measures.slowApplies++;
        batchEntries.observe(entries.length);
      },
      restore: async (meta, chunks, isOwn) => {
        const began = performance.now();
        measures.restoring++;
        try {
          await host.restore(meta, chunks, isOwn);
        } finally {
          measures.restoring--;
        }
        measures.restore.observe(seconds(began));
      },
      leadershipChanged: (leading, term, leader) => host.leadershipChanged(leading, term, leader),
      answer: (from, request) => host.answer(from, request),
      rules: () => host.rules(),
      failed: (error) => host.failed(error),
      removed: () => host.removed(),
    });
  }
  propose(data: Uint8Array): Proposed {
    return this.#inner.propose(data);
  }
  readBarrier(): Promise<void> | undefined {
    return this.#inner.readBarrier();
  }
  status(): ConsensusStatus {
    return this.#inner.status();
  }
  tick(ticks: number): void {
    this.#inner.tick(ticks);
  }
  callLeader(request: unknown, timeoutMs: number): Promise<unknown> {
    return this.#inner.callLeader(request, timeoutMs);
  }
  members(): readonly ConsensusMember[] {
    return this.#inner.members();
  }
  raftStatus(): Status | null {
    return this.#inner.raftStatus();
  }
  changeMembership(change: ConfigChange): Promise<void> {
    return this.#inner.changeMembership(change);
  }
  transferLeadership(to: NodeId): void {
    this.#inner.transferLeadership(to);
  }
  async snapshot(
    meta: { readonly index: Index; readonly term: Term; readonly id: string },
    chunks: AsyncIterable<Uint8Array>,
  ): Promise<SnapshotMeta> {
    const began = performance.now();
    const made = await this.#inner.snapshot(meta, chunks);
    this.#measures.snapshot.observe(seconds(began));
    return made;
  }
  stop(): Promise<void> {
    return this.#inner.stop();
  }
}
