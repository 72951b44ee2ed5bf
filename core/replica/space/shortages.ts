/**
 * Tracks which members are short of disk space or memory, so that the shortage of a minority stops no writes.
 *
 * A member with a shortage tells all voters at once and then every second, and learns their state from the responses. They keep asking it until it has room
 * again. Without a shortage, nothing is sent. None of this is replicated, and it changes only what is proposed and who leads.
 */
import type { NodeId } from "../../raft/types.ts";
import type { ConsensusMember } from "../consensus/consensus-port.ts";

export type Resource = "disk" | "memory";

/** The peer call, and its response. */
export interface ShortageReport {
  readonly shortOf: readonly Resource[];
  /** Size of all stores on that member. */
  readonly dataBytes: number;
}

export interface ShortagesOptions {
  readonly memberId: () => NodeId;
  readonly members: () => readonly ConsensusMember[];
  readonly ownReport: () => ShortageReport;
  /** See `Transport.call`. Absent: no peer is asked, and none counts as having room. */
  readonly call: ((to: NodeId, request: unknown, timeoutMs: number) => Promise<unknown>) | undefined;
}

interface Peer extends ShortageReport {
  /** Whether the last call succeeded. */
  readonly isReachable: boolean;
}

const INTERVAL_MS = 1_000;
const TIMEOUT_MS = 1_000;

/** What one member knows about the shortages in its cluster. */
export class Shortages {
  readonly #options: ShortagesOptions;
  readonly #peers = new Map<NodeId, Peer>();
  readonly #calling = new Set<NodeId>();
  #calledAtMs = -Infinity;
  /** What this member lacked at the last tick. */
  #shortOf = "";

  constructor(options: ShortagesOptions) {
    this.#options = options;
  }

  /**
   * Whether the voters with disk space are too few to be a majority. A member that is merely down does not count as full, or each restart
   * would raise an alarm.
   */
  majorityLacksDisk(isOwnDiskFull: boolean): boolean {
    if (!isOwnDiskFull && this.#peers.size === 0) return false;
    if (this.#options.call === undefined) return isOwnDiskFull;
    const ownId = this.#options.memberId();
    const isFull = (id: NodeId): boolean => (id === ownId ? isOwnDiskFull : this.#peers.get(id)?.shortOf.includes("disk") === true);
    return !this.#isMajority(this.#voters().filter((id) => !isFull(id)));
  }

  /** Whether a majority can continue without this member, as far as is known. A peer that has not been asked yet counts as having room. */
  get othersMayHaveRoom(): boolean {
    if (this.#options.call === undefined) return false;
    const unasked = this.#otherVoters().filter((id) => !this.#peers.has(id));
    return this.#isMajority([...unasked, ...this.votersWithRoom()]);
  }

  /** Whether such a majority has confirmed it. */
  get othersHaveRoom(): boolean {
    return this.#isMajority(this.votersWithRoom());
  }

  /** The other voters that have responded without a shortage. @param resource only a shortage of this resource counts */
  votersWithRoom(resource?: Resource): NodeId[] {
    return this.#otherVoters().filter((id) => {
      const peer = this.#peers.get(id);
      if (peer?.isReachable !== true) return false;
      return resource === undefined ? peer.shortOf.length === 0 : !peer.shortOf.includes(resource);
    });
  }

  /** The largest size of the data among the voters with room. */
  get othersDataBytes(): number {
    return Math.max(0, ...this.votersWithRoom().map((id) => this.#peers.get(id)!.dataBytes));
  }

  /** Handles the unvalidated call of a peer. */
  answer(from: NodeId, call: unknown): ShortageReport {
    this.#peers.set(from, { ...parseReport(call), isReachable: true });
    return this.#options.ownReport();
  }

  /** @param isShort whether this member has a shortage */
  tick(nowMs: number, isShort: boolean): void {
    const shortOfBefore = this.#shortOf;
    this.#shortOf = isShort ? this.#options.ownReport().shortOf.join() : "";
    if (!isShort && this.#peers.size === 0) return;
    const voters = this.#otherVoters();
    // The room of a peer is only current while this member keeps asking.
    for (const [id, { shortOf }] of this.#peers) if (!voters.includes(id) || (!isShort && shortOf.length === 0)) this.#peers.delete(id);
    // A change cannot wait, because large writes use up the reserve of a log in less than the interval.
    if (this.#shortOf === shortOfBefore && nowMs - this.#calledAtMs < INTERVAL_MS) return;
    this.#calledAtMs = nowMs;
    for (const id of isShort ? voters : this.#peers.keys()) void this.#ask(id);
  }

  async #ask(id: NodeId): Promise<void> {
    const { call, ownReport } = this.#options;
    if (call === undefined || this.#calling.has(id)) return;
    this.#calling.add(id);
    try {
      this.#peers.set(id, { ...parseReport(await call(id, ownReport(), TIMEOUT_MS)), isReachable: true });
    } catch {
      this.#peers.set(id, { shortOf: [], dataBytes: Infinity, ...this.#peers.get(id), isReachable: false });
    } finally {
      this.#calling.delete(id);
    }
  }

  #voters(): NodeId[] {
    return this.#options.members().flatMap(({ id, learner }) => (learner ? [] : [id]));
  }

  #otherVoters(): NodeId[] {
    return this.#voters().filter((id) => id !== this.#options.memberId());
  }

  #isMajority(voters: readonly NodeId[]): boolean {
    return 2 * voters.length > this.#voters().length;
  }
}

/** Ignores resources that a later release may add. */
function parseReport(value: unknown): ShortageReport {
  const { shortOf, dataBytes } = (value ?? {}) as Record<string, unknown>;
  const named: readonly unknown[] = Array.isArray(shortOf) ? shortOf : [];
  return {
    shortOf: (["disk", "memory"] as const).filter((resource) => named.includes(resource)),
    dataBytes: typeof dataBytes === "number" ? dataBytes : Infinity,
  };
}
