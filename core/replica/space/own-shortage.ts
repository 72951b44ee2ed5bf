/**
 * Keeps a shortage of disk space or memory from affecting more than this member, as long as a majority has room.
 *
 * - A leader hands over its leadership.
 * - A follower on a full disk uses up the reserve of its log, and then waits for space (raft-consensus.ts).
 * - A follower whose data exceeds its memory accepts no more entries.
 *
 * If no majority has room, the quota manager refuses writes instead.
 */
import { hexId } from "../../bytes/hex-id.ts";
import { isQuorateError } from "../../errors.ts";
import type { NodeId } from "../../raft/types.ts";
import type { Consensus, ConsensusPeers } from "../consensus/consensus-port.ts";
import { HISTORY_QUOTA_PART } from "../limits.ts";
import { type Resource, type ShortageReport, Shortages } from "./shortages.ts";

export interface OwnShortageOptions {
  readonly consensus: Pick<Consensus, "identity" | "members" | "status" | "raftStatus" | "transferLeadership">;
  readonly peers?: ConsensusPeers | undefined;
  readonly logReserve: () => "ok" | "low";
  /** The stores, each with its configured quota. Memory pressure lowers the quota of the store itself. */
  readonly keyspaces: () => Iterable<{
    readonly quotaBytes: number;
    readonly store: { readonly quotaBytes: number; sizeInUseBytes(): number };
  }>;
  /** Number of commands that this member has proposed and not applied yet. */
  readonly pendingProposals: () => number;
  readonly onNotice: (level: "info" | "warn", message: string, details?: Record<string, unknown>) => void;
}

/**
 * Fraction of a lowered quota above which a member reports a shortage. Well below the fraction at which a leader hands over, so that
 * members with equal memory do not pass leadership around.
 */
const SHORT_QUOTA_PART = 0.5;
/** A member that has stopped for lack of memory catches up when the others have less than this fraction of its data. */
const SHRUNK_PART = 0.9;
/** How long new writes wait for pending ones before a hand-over. The outcome of a write that is still pending then is unknown. */
const HOLD_MS_MAX = 1_000;
/** Time until the next attempt to hand over. Each one delays writes. */
const RETRY_MS = 5_000;

const OUT_OF_MEMORY = "the memory is used up: this member applies no writes until it has more memory, or the data is smaller";

/** Reacts to the shortages of this member. */
export class OwnShortage {
  readonly #options: OwnShortageOptions;
  readonly #shortages: Shortages;
  /** Since when new proposals wait for a hand-over; null if they do not. */
  #heldSinceMs: number | null = null;
  #retryAtMs = -Infinity;
  #hasLoggedDisk = false;

  constructor(options: OwnShortageOptions) {
    const { consensus, peers } = options;
    this.#options = options;
    this.#shortages = new Shortages({
      memberId: () => consensus.identity.memberId,
      members: () => consensus.members(),
      ownReport: () => this.#report(),
      call: peers && ((...call) => peers.callPeer(...call)),
    });
  }

  /** Whether new proposals must wait, because this member is about to hand over. */
  get isHandingOver(): boolean {
    return this.#heldSinceMs !== null;
  }

  /** See `Shortages.majorityLacksDisk`. */
  get majorityLacksDisk(): boolean {
    return this.#shortages.majorityLacksDisk(this.isDiskFull);
  }

  /** See `Shortages.othersMayHaveRoom`. */
  get othersMayHaveRoom(): boolean {
    return this.#shortages.othersMayHaveRoom;
  }

  /** See `Shortages.answer`. */
  answer(from: NodeId, call: unknown): ShortageReport {
    return this.#shortages.answer(from, call);
  }

  tick(nowMs: number): void {
    const { consensus, peers } = this.#options;
    if (peers === undefined) return;
    const memoryPart = this.#memoryPart();
    this.#shortages.tick(nowMs, this.isDiskFull || memoryPart > SHORT_QUOTA_PART);
    this.#logDisk();
    const { leading } = consensus.status();
    peers.pauseLog(!leading && memoryPart > 1 && this.#mayStayBehind() ? OUT_OF_MEMORY : null);
    const successor = leading && nowMs >= this.#retryAtMs ? this.#successor(memoryPart) : undefined;
    if (successor === undefined) this.#heldSinceMs = null;
    else this.#handOver(successor, nowMs);
  }

  /** Whether this member has no disk space beyond the reserve of its log. */
  get isDiskFull(): boolean {
    const { logReserve, peers } = this.#options;
    return logReserve() === "low" || peers?.lacksSpace === true;
  }

  /** The largest fraction of a lowered quota that a store uses; 0 if no quota is lowered. */
  #memoryPart(): number {
    let part = 0;
    for (const { store, quotaBytes } of this.#options.keyspaces()) {
      if (store.quotaBytes < quotaBytes) part = Math.max(part, store.sizeInUseBytes() / Math.max(1, store.quotaBytes));
    }
    return part;
  }

  #report(): ShortageReport {
    const shortOf: Resource[] = [];
    if (this.isDiskFull) shortOf.push("disk");
    if (this.#memoryPart() > SHORT_QUOTA_PART) shortOf.push("memory");
    return { shortOf, dataBytes: this.#dataBytes() };
  }

  #dataBytes(): number {
    return [...this.#options.keyspaces()].reduce((sum, { store }) => sum + store.sizeInUseBytes(), 0);
  }

  /** Not if the others need this member, nor if they have deleted data, because it frees memory only by following them. */
  #mayStayBehind(): boolean {
    const { othersHaveRoom, othersDataBytes } = this.#shortages;
    return othersHaveRoom && othersDataBytes >= this.#dataBytes() * SHRUNK_PART;
  }

  /** The voter that should take over; undefined if this member has no shortage, or a hand-over would not help. */
  #successor(memoryPart: number): NodeId | undefined {
    const shortages = this.#shortages;
    const isForDisk = this.isDiskFull && !this.majorityLacksDisk;
    // From this fraction on, a leader deletes the history of all members.
    const isForMemory = memoryPart > HISTORY_QUOTA_PART && shortages.othersHaveRoom;
    if (!isForDisk && !isForMemory) return undefined;
    const { progress } = this.#options.consensus.raftStatus()!;
    const candidates = [...shortages.votersWithRoom(), ...(isForDisk ? shortages.votersWithRoom("disk") : [])];
    return candidates.find((id) => progress[id]?.caughtUp === true);
  }

  #handOver(successor: NodeId, nowMs: number): void {
    const { consensus, pendingProposals, onNotice } = this.#options;
    this.#heldSinceMs ??= nowMs;
    if (pendingProposals() > 0 && nowMs - this.#heldSinceMs < HOLD_MS_MAX) return;
    this.#heldSinceMs = null;
    this.#retryAtMs = nowMs + RETRY_MS;
    onNotice("warn", `handing over leadership for lack of ${this.isDiskFull ? "disk space" : "memory"}`, { to: hexId(successor) });
    try {
      consensus.transferLeadership(successor);
    } catch (error) {
      if (!isQuorateError(error)) throw error;
      onNotice("info", "leadership was not handed over", { error: String(error) }); // for example, `move-leader` is in progress
    }
  }

  #logDisk(): void {
    const { logReserve, onNotice } = this.#options;
    const isLow = logReserve() === "low";
    if (isLow === this.#hasLoggedDisk) return;
    this.#hasLoggedDisk = isLow;
    if (isLow) onNotice("warn", "the disk is almost full: there is no space for the next file of the log");
    else onNotice("info", "the disk has free space again");
  }
}
