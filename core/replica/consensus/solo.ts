/**
 * Consensus with a single member: a log, and no peers to agree with. For platforms that replicate storage themselves, and for single
 * processes. An entry is committed when it is durable.
 *
 * Group commit: while one write is in progress, further proposals are collected. When it is durable, the next write begins first, and then
 * the finished batch is applied, so that the disk works while responses are sent.
 */
import { must } from "../../invariant.ts";
import { errStopped } from "../../errors.ts";
import type { Entry, Index, SnapshotMeta, Term } from "../../raft/types.ts";
import type { Consensus, ConsensusHost, ConsensusStatus, MemberMeta, Proposed } from "./consensus-port.ts";
import type { Identity, LogStorage, Recovered } from "../log-storage-port.ts";
import { EntryBatcher, WithoutPeers } from "./without-peers.ts";

/** Number of entries applied at once during replay, which limits how long the event loop is blocked. */
const REPLAY_SLICE = 5_000;

export interface SoloOptions {
  readonly storage: LogStorage;
  /** Called if the storage is new. */
  readonly newIdentity: () => Identity;
  /** How this member appears in the list of members. */
  readonly meta: MemberMeta;
  /**
   * Runs a task a little later, for example at the end of the current event-loop iteration. Proposals made until then share one write.
   * Default: `queueMicrotask`.
   */
  readonly defer?: (task: () => void) => void;
  /** Called with the repairs made by recovery, one sentence each. */
  readonly onRepairs?: (repairs: readonly string[]) => void;
}

/** A member without peers, with a log. */
export class Solo extends WithoutPeers implements Consensus {
  readonly #storage: LogStorage;
  readonly #options: SoloOptions;
  #boot = 0;
  #host: ConsensusHost | null = null;
  #identity: Identity | null = null;
  #term: Term = 0;
  #last: Index = 0;
  #applied: Index = 0;
  readonly #gathered: EntryBatcher;
  #writing = false;
  #stopped = false;
  #idle: (() => void)[] = [];

  constructor(options: SoloOptions) {
    super(options.meta);
    this.#options = options;
    this.#gathered = new EntryBatcher(() => this.#write(), options.defer);
    this.#storage = options.storage;
  }

  /** Ids of the cluster and the member. Available after `start` has opened the storage. */
  get identity(): Identity {
    return must(this.#identity, () => "identity is not known before start");
  }

  get boot(): number {
    return this.#boot;
  }

  async start(host: ConsensusHost): Promise<void> {
    const recovered: Recovered = await this.#storage.open();
    this.#boot = recovered.boot;
    this.#identity = recovered.identity;
    if (this.#identity === null) {
      this.#identity = this.#options.newIdentity();
      await this.#storage.initialise(this.#identity);
    }
    if (recovered.repairs.length > 0) this.#options.onRepairs?.(recovered.repairs);
    if (recovered.snapshot) {
      await host.restore(recovered.snapshot, this.#storage.readSnapshot(recovered.snapshot.id, { isForRestore: true }), true);
      this.#applied = this.#last = recovered.snapshot.index;
    }
    const { entries } = recovered;
    for (let at = 0; at < entries.length; at += REPLAY_SLICE) host.apply(entries.slice(at, at + REPLAY_SLICE));
    const tail = entries.at(-1);
    if (tail) this.#applied = this.#last = tail.index;
    this.#term = Math.max(recovered.hard.term, tail?.term ?? 0, recovered.snapshot?.term ?? 0) + 1;
    await this.#storage.append({ hard: { term: this.#term, vote: this.#identity.memberId, commit: this.#last }, entries: [] }, true);
    this.#host = host;
    host.leadershipChanged(true, this.#term, this.#identity.memberId);
  }

  propose(data: Uint8Array): Proposed {
    if (this.#stopped || this.#host === null) return { ok: false, why: "stopped", leader: null };
    if (!this.#gathered.hasCapacity(data.length)) return { ok: false, why: "overloaded", leader: this.identity.memberId };
    const entry: Entry = { term: this.#term, index: ++this.#last, kind: "data", data };
    this.#gathered.add(entry);
    return { ok: true, term: entry.term, index: entry.index };
  }

  #write(): void {
    if (this.#writing) return;
    const entries = this.#gathered.take();
    if (entries.length === 0) {
      for (const resolve of this.#idle.splice(0)) resolve();
      return;
    }
    this.#writing = true;
    this.#storage.append({ entries }, true).then(
      () => this.#written(entries),
      (error: unknown) => this.#fail(error),
    );
  }

  #written(entries: readonly Entry[]): void {
    this.#writing = false;
    const host = this.#host;
    if (host === null) return; // failed in the meantime
    this.#gathered.settled(entries);
    this.#write();
    try {
      host.apply(entries);
      this.#applied = entries.at(-1)!.index;
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    const host = this.#host;
    this.#host = null;
    this.#stopped = true;
    // No write is in progress any more, so `stop` need not wait for one.
    this.#writing = false;
    this.#gathered.take();
    for (const resolve of this.#idle.splice(0)) resolve();
    host?.failed(error instanceof Error ? error : new Error(String(error)));
  }

  readBarrier(): Promise<void> | undefined {
    // Entries are durable before they are applied, and no other member orders commands, so reads of the applied state are linearizable.
    if (this.#host === null) throw errStopped();
    return undefined;
  }

  status(): ConsensusStatus {
    const leading = this.#host !== null;
    return {
      leader: leading ? this.identity.memberId : null,
      leading,
      term: this.#term,
      commit: this.#applied,
      applied: this.#applied,
      last: this.#last,
      problem: null,
    };
  }

  async snapshot(
    meta: { readonly index: Index; readonly term: Term; readonly id: string },
    chunks: AsyncIterable<Uint8Array>,
  ): Promise<SnapshotMeta> {
    const { memberId } = this.identity;
    const writer = await this.#storage.createSnapshot({
      ...meta,
      size: 0,
      configIndex: 0,
      config: { voters: [memberId], outgoing: [], learners: [], learnersNext: [], removed: [], meta: {} },
    });
    let done: SnapshotMeta;
    try {
      for await (const chunk of chunks) await writer.write(chunk);
      done = await writer.commit();
    } catch (error) {
      await writer.abort();
      throw error;
    }
    await this.#storage.compact(done.index);
    return done;
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    if (this.#writing || !this.#gathered.isEmpty) await new Promise<void>((resolve) => this.#idle.push(resolve));
    this.#host = null;
    await this.#storage.close();
  }
}
