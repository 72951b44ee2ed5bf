/**
 * Consensus with a single member whose state is stored directly, by a platform that replicates it: a Durable Object. There is no log. A
 * batch of commands is one transaction of the storage, and is committed when it is durable.
 *
 * Group commit: while one batch is becoming durable, further proposals are collected. Neither callers nor watchers learn about a command
 * before it is durable. If a batch cannot be stored, it is rolled back as a whole, and its commands are tried one by one: those that fail
 * on their own are refused, and the others take effect.
 *
 *     propose …  | transaction | sync ……………… | notify |
 *                     propose, propose, …      | transaction | sync ……………… | notify |
 */
import { type QuorateError, errNotStored, errStopped, errUnsupported, isQuorateError } from "../../errors.ts";
import type { Entry, Index, SnapshotMeta, Term } from "../../raft/types.ts";
import type { Consensus, ConsensusStatus, MemberMeta, Proposed, StoredHost } from "./consensus-port.ts";
import type { Identity } from "../log-storage-port.ts";
import { EntryBatcher, WithoutPeers } from "./without-peers.ts";

/** The term never changes: without a log, there are no entries of earlier terms to distinguish. The value is that of a new etcd cluster. */
const TERM: Term = 2;

/** The platform's storage, in which the host keeps its state. */
export interface TransactionalStorage {
  /** Runs `work` synchronously. If it throws, its changes are rolled back and the error is thrown. */
  transaction(work: () => void): void;
  /** Resolves when all transactions so far are durable. If it rejects, their state is unknown, and the member stops. */
  sync(): Promise<void>;
}

export interface StoredSoloOptions {
  readonly storage: TransactionalStorage;
  readonly identity: Identity;
  /** Index of the last command that the stored state contains. */
  readonly appliedIndex: Index;
  /** How this member appears in the list of members. */
  readonly meta: MemberMeta;
  /** See `SoloOptions.defer`. Default: `queueMicrotask`. */
  readonly defer?: (task: () => void) => void;
}

/** A member without peers and without a log. */
export class StoredSolo extends WithoutPeers implements Consensus {
  readonly identity: Identity;
  readonly boot = 1;
  readonly #options: StoredSoloOptions;
  #host: StoredHost | null = null;
  #last: Index;
  #applied: Index;
  readonly #gathered: EntryBatcher;
  /** The sync in progress; null if there is none. Resolves even if the sync fails. */
  #syncing: Promise<void> | null = null;
  #stopped = false;

  constructor(options: StoredSoloOptions) {
    super(options.meta);
    this.#options = options;
    this.#gathered = new EntryBatcher(() => this.#write(), options.defer);
    this.identity = options.identity;
    this.#last = this.#applied = options.appliedIndex;
  }

  start(host: StoredHost): Promise<void> {
    this.#host = host;
    host.leadershipChanged(true, TERM, this.identity.memberId);
    return Promise.resolve();
  }

  propose(data: Uint8Array): Proposed {
    if (this.#stopped || this.#host === null) return { ok: false, why: "stopped", leader: null };
    if (!this.#gathered.hasCapacity(data.length)) return { ok: false, why: "overloaded", leader: this.identity.memberId };
    const entry: Entry = { term: TERM, index: ++this.#last, kind: "data", data };
    this.#gathered.add(entry);
    return { ok: true, term: entry.term, index: entry.index };
  }

  #write(): void {
    const host = this.#host;
    if (host === null || this.#syncing !== null || this.#gathered.isEmpty) return;
    const entries = this.#gathered.take();
    const complete = this.#apply(host, entries);
    this.#syncing = this.#options.storage.sync().then(
      () => this.#durable(entries, complete),
      (error: unknown) => this.#fail(error),
    );
  }

  /**
   * Applies entries in a transaction, or one by one if that fails. @returns a function that notifies their callers and watchers, in order
   */
  #apply(host: StoredHost, entries: readonly Entry[]): () => void {
    try {
      return host.applyWithin(entries, (work) => this.#options.storage.transaction(work));
    } catch (error) {
      if (entries.length === 1) return () => host.refuse(entries[0]!.index, refusalOf(error));
      const completions = entries.map((entry) => this.#apply(host, [entry]));
      return () => completions.forEach((complete) => complete());
    }
  }

  #durable(entries: readonly Entry[], complete: () => void): void {
    this.#syncing = null;
    this.#gathered.settled(entries);
    this.#applied = entries.at(-1)!.index;
    try {
      complete();
    } catch (error) {
      this.#fail(error);
    }
    this.#write();
  }

  #fail(error: unknown): void {
    this.#syncing = null;
    const host = this.#host;
    this.#host = null;
    this.#stopped = true;
    host?.failed(error instanceof Error ? error : new Error(String(error)));
  }

  readBarrier(): Promise<void> | undefined {
    if (this.#host === null) throw errStopped();
    // Applied commands may not be durable yet. Wait for them, so that a reader never sees a state that is lost in a crash.
    return this.#syncing ?? undefined;
  }

  status(): ConsensusStatus {
    const leading = this.#host !== null;
    const { memberId } = this.identity;
    return {
      leader: leading ? memberId : null,
      leading,
      term: TERM,
      commit: this.#applied,
      applied: this.#applied,
      last: this.#last,
      problem: null,
    };
  }

  snapshot(): Promise<SnapshotMeta> {
    return Promise.reject(errUnsupported("quorate: snapshots are not supported: this runtime stores the state without a log"));
  }

  /** Stops at once and discards commands that are not stored yet, because the state is being replaced. Callers get no response. */
  halt(): void {
    this.#stopped = true;
    this.#host = null;
    this.#gathered.take();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    while (this.#syncing !== null || !this.#gathered.isEmpty) await (this.#syncing ?? Promise.resolve());
    this.#host = null;
  }
}

const refusalOf = (error: unknown): QuorateError => (isQuorateError(error) ? error : errNotStored(error));
