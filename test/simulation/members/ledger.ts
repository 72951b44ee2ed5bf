/**
 * The common record of what all members have applied. An entry at an index must be the same on all members, and members that have applied
 * the same entries must have the same state.
 *
 * Members report through a `RecordedConsensus`, which is placed between the replica and its consensus and changes nothing.
 */
import { crc32 } from "../../../core/bytes/crc32.ts";
import { type ConfigChange, decodeConfig } from "../../../core/raft/config-change.ts";
import type { Entry, Index, NodeId, SnapshotMeta, Term } from "../../../core/raft/types.ts";
import {
  type Consensus,
  type ConsensusHost,
  type ConsensusMember,
  type ConsensusStatus,
  type Proposed,
  parseMemberMeta,
} from "../../../core/replica/consensus/consensus-port.ts";
import type { RaftConsensus } from "../../../core/replica/consensus/raft-consensus.ts";
import { decodeCommand } from "../../../core/store/command-codec.ts";
import type { Command } from "../../../core/store/command.ts";
import { demand } from "../violation.ts";
import type { Life } from "./life.ts";

export interface Applied {
  readonly index: Index;
  readonly term: Term;
  readonly kind: Entry["kind"];
  readonly crc: number;
  readonly bytes: number;
  readonly command: Command | null;
  /** When a member first applied the entry. */
  readonly at: number;
}

export class Ledger {
  readonly #applied: Applied[] = [];
  readonly #hashes = new Map<Index, number>();
  readonly #leaders = new Map<Term, NodeId>();
  /** Number of the latest start that each member has published. */
  readonly #boots = new Map<NodeId, number>();
  readonly #now: () => number;
  readonly #onApplied: (applied: Applied) => void;

  /** @param onApplied called for each entry when the first member applies it */
  constructor(now: () => number, onApplied: (applied: Applied) => void) {
    this.#now = now;
    this.#onApplied = onApplied;
  }

  get top(): Index {
    return this.#applied.length;
  }

  get leaderTerms(): number {
    return this.#leaders.size;
  }

  at(index: Index): Applied | undefined {
    return this.#applied[index - 1];
  }

  all(): readonly Applied[] {
    return this.#applied;
  }

  /**
   * Records that a member applies an entry.
   * @returns the entry if no member had applied it before, otherwise null
   */
  entry(by: NodeId, { index, term, kind, data }: Entry): Applied | null {
    const crc = crc32(data);
    const known = this.#applied[index - 1];
    if (known !== undefined) {
      const same = known.term === term && known.kind === kind && known.bytes === data.length && known.crc === crc;
      demand(
        same,
        "one log",
        () =>
          `member ${by} applies ${kind} of term ${term} at index ${index}, where ${known.kind} of term ${known.term} was applied before`,
      );
      return null;
    }
    demand(
      index === this.#applied.length + 1,
      "one log",
      () => `member ${by} applies index ${index}, but the last one so far is ${this.#applied.length}`,
    );
    if (kind === "config") this.#configured(data);
    const command = kind === "data" ? decodeCommand(data) : null;
    const applied: Applied = { index, term, kind, crc, bytes: data.length, command, at: this.#now() };
    this.#applied.push(applied);
    this.#onApplied(applied);
    return applied;
  }

  /** An earlier start must not take the place of a later one, or copies of its disk would be trusted again. */
  #configured(data: Uint8Array): void {
    for (const [id, text] of Object.entries(decodeConfig(data)?.meta ?? {})) {
      const before = this.#boots.get(id) ?? 0;
      const { boot = 0 } = parseMemberMeta(text);
      demand(boot >= before, "published starts", () => `member ${id} has published start ${before}, and then ${boot}`);
      this.#boots.set(id, boot);
    }
  }

  /** Records a member's state after an index. */
  state(by: NodeId, index: Index, hash: number): void {
    const known = this.#hashes.get(index);
    if (known === undefined) this.#hashes.set(index, hash);
    else demand(known === hash, "equal states", () => `member ${by} has state ${hash} at index ${index}, another one had ${known}`);
  }

  leads(id: NodeId, term: Term): void {
    const known = this.#leaders.get(term);
    this.#leaders.set(term, id);
    demand(known === undefined || known === id, "one leader per term", () => `${id} and ${known} are both leaders of term ${term}`);
  }
}

export interface Recording {
  readonly inner: RaftConsensus;
  readonly ledger: Ledger;
  readonly life: Life;
  /** Hash of the replica's state. */
  readonly stateHash: () => number;
  readonly onLeadership: (leading: boolean, term: Term) => void;
  /** Called after entries were applied or a snapshot was restored. `fresh` contains the entries that no member had applied before. */
  readonly onState: (fresh: readonly Applied[]) => void;
  readonly onFault: (error: unknown) => void;
}

/** Forwards all calls, and reports them to the ledger. */
export class RecordedConsensus implements Consensus {
  readonly #recording: Recording;
  readonly #inner: RaftConsensus;
  #applied: Index = 0;
  #term: Term = 0;

  constructor(recording: Recording) {
    this.#recording = recording;
    this.#inner = recording.inner;
  }

  /** Index of the last applied entry. */
  get applied(): Index {
    return this.#applied;
  }

  get identity() {
    return this.#inner.identity;
  }

  get boot(): number {
    return this.#inner.boot;
  }

  get lacksSnapshot(): boolean {
    return this.#inner.lacksSnapshot;
  }

  get startId(): number {
    return this.#inner.startId;
  }

  start(host: ConsensusHost): Promise<void> {
    return this.#inner.start({
      apply: (entries) => {
        let fresh: readonly Applied[] = [];
        this.#checked(() => (fresh = this.#entries(entries)));
        host.apply(entries);
        this.#applied = entries.at(-1)?.index ?? this.#applied;
        this.#checked(() => {
          this.#recording.ledger.state(this.identity.memberId, this.#applied, this.#recording.stateHash());
          this.#recording.onState(fresh);
        });
      },
      restore: async (meta, chunks) => {
        await host.restore(meta, chunks);
        this.#checked(() => this.#restored(meta));
      },
      leadershipChanged: (leading, term, leader) => {
        this.#checked(() => this.#leadership(leading, term));
        host.leadershipChanged(leading, term, leader);
        if (this.#recording.life.alive) this.#recording.onLeadership(leading, term);
      },
      answer: (from, request) => host.answer(from, request),
      rules: () => host.rules(),
      failed: (error) => host.failed(error),
      removed: () => host.removed(),
    });
  }

  /** Reports an exception of a check as such, so that it does not look like a failure of the member. */
  #checked(check: () => void): void {
    if (!this.#recording.life.alive) return; // nobody can observe what a dying process did in the middle of a step
    try {
      check();
    } catch (error) {
      this.#recording.onFault(error);
    }
  }

  /** @returns the entries that no member had applied before */
  #entries(entries: readonly Entry[]): Applied[] {
    let next = this.#applied + 1;
    const fresh: Applied[] = [];
    for (const entry of entries) {
      demand(entry.index === next, "every index is applied once, in order", () => `index ${entry.index} is applied after ${next - 1}`);
      const applied = this.#recording.ledger.entry(this.identity.memberId, entry);
      if (applied !== null) fresh.push(applied);
      next++;
    }
    return fresh;
  }

  #restored(meta: SnapshotMeta): void {
    demand(
      meta.index >= this.#applied,
      "the applied index never decreases",
      () => `a snapshot at index ${meta.index} is restored after index ${this.#applied}`,
    );
    this.#applied = meta.index;
    const { ledger, stateHash } = this.#recording;
    demand(
      meta.index <= ledger.top,
      "one log",
      () => `a snapshot at index ${meta.index} is ahead of the last applied entry, ${ledger.top}`,
    );
    demand(ledger.at(meta.index)?.term === meta.term, "one log", () => `a snapshot at index ${meta.index} has the wrong term ${meta.term}`);
    ledger.state(this.identity.memberId, meta.index, stateHash());
    this.#recording.onState([]);
  }

  #leadership(leading: boolean, term: Term): void {
    const { ledger } = this.#recording;
    // This applies only within one process. A member may lose a term that was not yet durable.
    demand(
      term >= this.#term,
      "terms never decrease",
      () => `member ${this.identity.memberId} is in term ${term} after term ${this.#term}`,
    );
    this.#term = term;
    if (leading) ledger.leads(this.identity.memberId, term);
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

  raftStatus() {
    return this.#inner.raftStatus();
  }

  changeMembership(change: ConfigChange): Promise<void> {
    return this.#inner.changeMembership(change);
  }

  transferLeadership(to: NodeId): void {
    this.#inner.transferLeadership(to);
  }

  snapshot(meta: { readonly index: Index; readonly term: Term; readonly id: string }, chunks: AsyncIterable<Uint8Array>) {
    return this.#inner.snapshot(meta, chunks);
  }

  stop(): Promise<void> {
    return this.#inner.stop();
  }
}
