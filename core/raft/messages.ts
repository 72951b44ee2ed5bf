/**
 * Messages between members. They are immutable plain data; the transport frame around them carries the cluster id. Snapshot chunks are
 * transferred by the hosts and never pass through the core.
 *
 * - `term` is the sender's current term, except in a preVote and a granted preVoteReply, where it is the term of the proposed election
 *   (§9.6).
 * - `boot` counts how often the sender's storage was opened. It identifies messages from before a restart.
 * - `readSeq` is the number of the leader's latest read round, which replies echo (§6.4). It is a number and not the context of the
 *   request because a reused context allowed an old reply to confirm a new read (etcd issue 20418).
 */
import { isConfig } from "./config-change.ts";
import type { Entry, Index, NodeId, SnapshotMeta, Term } from "./types.ts";

interface Envelope {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: Term;
  readonly boot: number;
}

/** RequestVote, and its pre-vote variant (§3.4, §9.6). */
export interface VoteRequest extends Envelope {
  readonly kind: "preVote" | "vote";
  readonly lastTerm: Term;
  readonly lastIndex: Index;
  /** The election was requested by the leader to transfer leadership (§3.10). Leader stickiness does not apply. */
  readonly transfer: boolean;
}
export interface VoteReply extends Envelope {
  readonly kind: "preVoteReply" | "voteReply";
  readonly granted: boolean;
  /** The latest configuration that the sender knows to be committed has removed the candidate. */
  readonly removed: boolean;
  /**
   * Not granted, but to be counted in this term if all voters agree (see amnesia.ts). Absent in other replies.
   */
  readonly pledge?: Term;
}
/** AppendEntries (§3.5). */
export interface Append extends Envelope {
  readonly kind: "append";
  readonly prevIndex: Index;
  readonly prevTerm: Term;
  readonly entries: readonly Entry[];
  readonly commit: Index;
  readonly readSeq: number;
  /** All voters agreed to the election of this leader. Absent otherwise. */
  readonly unanimous?: boolean;
  /**
   * Index of the first entry of this leader's term. Every entry that was committed before is below it. Sent until the logs are known to
   * match.
   */
  readonly termStart?: Index;
}
export interface AppendReply extends Envelope {
  readonly kind: "appendReply";
  /** `prevIndex` of the request. */
  readonly prevIndex: Index;
  readonly readSeq: number;
  readonly accepted: boolean;
  /** If accepted: the log matches the leader's up to this index, and is durable. If rejected: 0. */
  readonly index: Index;
  /** If rejected: the highest index that may still match, and its term. The term is 0 if it is unknown. */
  readonly hintIndex: Index;
  readonly hintTerm: Term;
  readonly lastIndex: Index;
  readonly amnesiac: boolean;
  /** See `RaftState.regained`. Absent if it is 0. */
  readonly regained?: Index;
}
/** Asserts leadership and advances the commit index. Carries no entries and, unlike an append, proves nothing about the log. */
export interface Heartbeat extends Envelope {
  readonly kind: "heartbeat";
  /** Never above what this peer has acknowledged. */
  readonly commit: Index;
  readonly readSeq: number;
}
export interface HeartbeatReply extends Envelope {
  readonly kind: "heartbeatReply";
  readonly readSeq: number;
  readonly lastIndex: Index;
  readonly amnesiac: boolean;
  readonly regained?: Index;
}
/** Tells the successor to start an election at once (§3.10). */
export interface TimeoutNow extends Envelope {
  readonly kind: "timeoutNow";
}
/** Offers a snapshot to a follower whose next entry is no longer in the leader's log. The follower's host fetches it. */
export interface SnapshotOffer extends Envelope {
  readonly kind: "snapshotOffer";
  readonly meta: SnapshotMeta;
}
/** Reports that fetching an offered snapshot has failed. Success is reported by an appendReply. */
export interface SnapshotReply extends Envelope {
  readonly kind: "snapshotReply";
  readonly id: string;
  readonly ok: boolean;
}
/** Forwards a linearizable read from a follower to the leader. */
export interface ReadRequest extends Envelope {
  readonly kind: "readRequest";
  readonly ctx: string;
}
/** The index that the follower must have applied before it serves the read. */
export interface ReadReply extends Envelope {
  readonly kind: "readReply";
  readonly ctx: string;
  readonly index: Index;
  readonly ok: boolean;
}

export type Message =
  | VoteRequest
  | VoteReply
  | Append
  | AppendReply
  | Heartbeat
  | HeartbeatReply
  | TimeoutNow
  | SnapshotOffer
  | SnapshotReply
  | ReadRequest
  | ReadReply;

type Fields = Readonly<Record<string, unknown>>;

function areCounts(fields: Fields, names: readonly string[]): boolean {
  return names.every((name) => Number.isSafeInteger(fields[name]) && (fields[name] as number) >= 0);
}

function isOptionalCount(value: unknown): boolean {
  return value === undefined || (Number.isSafeInteger(value) && (value as number) >= 0);
}

function areFlags(fields: Fields, names: readonly string[]): boolean {
  return names.every((name) => typeof fields[name] === "boolean");
}

function areTexts(fields: Fields, names: readonly string[]): boolean {
  return names.every((name) => typeof fields[name] === "string");
}

function isEntry(value: unknown): value is Entry {
  if (typeof value !== "object" || value === null) return false;
  const fields = value as Fields;
  const kindKnown = fields["kind"] === "data" || fields["kind"] === "noop" || fields["kind"] === "config";
  return kindKnown && areCounts(fields, ["term", "index"]) && fields["data"] instanceof Uint8Array;
}

function isSnapshotMeta(value: unknown): value is SnapshotMeta {
  if (typeof value !== "object" || value === null) return false;
  const fields = value as Fields;
  return areCounts(fields, ["index", "term", "configIndex", "size"]) && areTexts(fields, ["id"]) && isConfig(fields["config"]);
}

/** Checks that a value from the network is a well-formed message. Whether it makes sense in the current state is up to `RaftNode.step`. */
export function isMessage(value: unknown): value is Message {
  if (typeof value !== "object" || value === null) return false;
  const fields = value as Fields;
  if (!areTexts(fields, ["from", "to", "kind"]) || !areCounts(fields, ["term", "boot"])) return false;
  switch ((fields as { kind: string }).kind) {
    case "preVote":
    case "vote":
      return areCounts(fields, ["lastTerm", "lastIndex"]) && areFlags(fields, ["transfer"]);
    case "preVoteReply":
    case "voteReply":
      return areFlags(fields, ["granted", "removed"]) && isOptionalCount(fields["pledge"]);
    case "append":
      return (
        areCounts(fields, ["prevIndex", "prevTerm", "commit", "readSeq"]) &&
        isOptionalCount(fields["termStart"]) &&
        Array.isArray(fields["entries"]) &&
        fields["entries"].every(isEntry)
      );
    case "appendReply":
      return (
        areCounts(fields, ["prevIndex", "readSeq", "index", "hintIndex", "hintTerm", "lastIndex"]) &&
        areFlags(fields, ["accepted", "amnesiac"]) &&
        isOptionalCount(fields["regained"])
      );
    case "heartbeat":
      return areCounts(fields, ["commit", "readSeq"]);
    case "heartbeatReply":
      return areCounts(fields, ["readSeq", "lastIndex"]) && areFlags(fields, ["amnesiac"]) && isOptionalCount(fields["regained"]);
    case "timeoutNow":
      return true;
    case "snapshotOffer":
      return isSnapshotMeta(fields["meta"]);
    case "snapshotReply":
      return areTexts(fields, ["id"]) && areFlags(fields, ["ok"]);
    case "readRequest":
      return areTexts(fields, ["ctx"]);
    case "readReply":
      return areTexts(fields, ["ctx"]) && areCounts(fields, ["index"]) && areFlags(fields, ["ok"]);
    default:
      return false;
  }
}
