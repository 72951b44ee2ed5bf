/**
 * Delays applying a change of access until this member has durably recorded that it is committed.
 *
 * The commit index is normally stored only with the next write. After a crash, a member without a quorum applies its log up to the stored
 * index, and serves serializable reads and backups from that state. Old data is acceptable there, but old permissions are not.
 */
import type { Ready } from "../../raft/ready.ts";
import type { Entry, HardState, Index } from "../../raft/types.ts";
import { mayChangeAccess } from "../../store/access-changes.ts";

/** Sits between the Raft core and the host. Every Ready passes through `admit`, in order. */
export class AccessGate {
  /** The commit index that was found at the start. Entries up to it are replayed without delay. */
  readonly #recoveredCommit: Index;
  /** The latest hard state that was passed to the log. */
  #hard: HardState;
  /** Entries in log order, each batch with the Ready that must be durable before it is applied. */
  readonly #held: { readonly seq: number; readonly entries: readonly Entry[] }[] = [];
  #durableSeq = 0;
  #lastChange: Index = 0;

  constructor(recovered: HardState) {
    this.#hard = recovered;
    this.#recoveredCommit = recovered.commit;
  }

  /** The last entry committed since the start that may change access, whether or not it is applied. */
  get lastChange(): Index {
    return this.#lastChange;
  }

  /** Returns the Ready to handle: without the entries that have to wait, and with the write that they wait for. */
  admit(ready: Ready): Ready {
    this.#hard = ready.hard ?? this.#hard;
    const { seq, apply: entries } = ready;
    if (entries.length === 0) return ready;
    const change = entries.findLast(({ kind, index, data }) => kind === "data" && index > this.#recoveredCommit && mayChangeAccess(data));
    if (change !== undefined) {
      this.#lastChange = change.index;
      // The core reports no new commit index while another write is in progress.
      this.#hard = { ...this.#hard, commit: Math.max(this.#hard.commit, entries.at(-1)!.index) };
      this.#held.push({ seq, entries });
      return { ...ready, hard: this.#hard, mustSync: true, apply: [] };
    }
    const previous = this.#held.at(-1);
    if (previous === undefined) return ready;
    this.#held.push({ seq: previous.seq, entries });
    return { ...ready, apply: [] };
  }

  /** Records that this Ready and all earlier ones are durable. */
  persisted(seq: number): void {
    this.#durableSeq = seq;
  }

  /**
   * Removes and returns the entries that no longer have to wait.
   * @param applied the last applied index. A snapshot may have overtaken entries while they waited
   */
  release(applied: Index): readonly Entry[] {
    const released: Entry[] = [];
    while (this.#held.length > 0 && this.#held[0]!.seq <= this.#durableSeq) {
      for (const entry of this.#held.shift()!.entries) if (entry.index > applied) released.push(entry);
    }
    return released;
  }
}
