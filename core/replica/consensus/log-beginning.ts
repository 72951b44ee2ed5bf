/**
 * Determines the first state of a member's log: the recovered log or, for a new member, the entry on which the founders of the cluster have
 * agreed.
 */
import { must } from "../../invariant.ts";
import { foundingLog } from "../../raft/config-change.ts";
import type { Config, Entry, Index, NodeId } from "../../raft/types.ts";
import { type MemberMeta, formatMemberMeta } from "./consensus-port.ts";
import type { Identity, LogStorage, Recovered } from "../log-storage-port.ts";
import type { PeerAddress } from "../transport-port.ts";

/** How a member without a log starts. */
export interface Beginning {
  readonly identity: Identity;
  /** The founding members of a new cluster; empty if this member joins an existing one. */
  readonly founding: readonly { readonly id: NodeId; readonly meta: MemberMeta }[];
  /** Index of the entry that added this member, or of a later one; 0 for a founding member. */
  readonly joinIndex: Index;
  /** For a joining member: where to reach the others until the log contains their addresses. */
  readonly bootstrapPeers: readonly PeerAddress[];
}

/** The log with which the Raft core starts. */
export interface InitialLog {
  readonly identity: Identity;
  readonly hard: Recovered["hard"];
  readonly entries: readonly Entry[];
  /** Present if the log was empty. */
  readonly beginning?: Beginning;
}

/**
 * Returns the log to start with, and writes what is missing from it.
 * @param begin called if the log is empty, with the identity of the storage if an earlier start has stored one
 * @param onAdopted called with the index of the new entry when the log of a single member becomes that of a cluster
 */
export async function beginLog(
  storage: LogStorage,
  recovered: Recovered,
  begin: (known: Identity | null) => Promise<Beginning>,
  onAdopted: (index: Index) => void,
): Promise<InitialLog> {
  const { hard, entries, snapshot, identity } = recovered;
  if (entries.length > 0 || snapshot !== null) {
    const known = must(identity, () => "the log has no identity");
    const adopted = adoptedLog(recovered, known);
    if (adopted === null) return { identity: known, hard, entries };
    await storage.append(adopted, true);
    onAdopted(adopted.hard.commit);
    return { identity: known, hard: adopted.hard, entries: [...entries, ...adopted.entries] };
  }
  const beginning = await begin(identity);
  if (identity === null) await storage.initialise(beginning.identity);
  const { founding } = beginning;
  const known = identity ?? beginning.identity;
  if (founding.length === 0) return { identity: known, hard, entries, beginning };
  const first = foundingLog(founding.map(({ id, meta }) => ({ id, meta: formatMemberMeta(meta) })));
  // Keep a term in which this member may have voted.
  if (hard.term > first.hard.term) first.hard = { ...hard, commit: first.hard.commit };
  await storage.append(first, true);
  return { identity: known, ...first, beginning };
}

/**
 * Converts a log that a single member wrote without Raft (`Solo`, or a build before 0.1). It contains no configuration, and all its
 * entries are committed. The result is the log of a cluster with one member.
 * @returns what to append; null if the log does not need this
 */
function adoptedLog(
  { hard, entries, snapshot }: Recovered,
  { memberId }: Identity,
): { hard: Recovered["hard"]; entries: readonly Entry[] } | null {
  // A joining member may also have a log without a configuration, or one that does not name it. But it has never voted for itself.
  if (hard.vote !== memberId || entries.some((entry) => entry.kind === "config")) return null;
  if (snapshot !== null && !isOwnAlone(snapshot.config, memberId)) return null;
  const last = entries.at(-1)?.index ?? snapshot?.index ?? 0;
  const alone = foundingLog([{ id: memberId, meta: formatMemberMeta({ name: "", peerUrls: [], clientUrls: [] }) }]);
  const entry: Entry = { ...alone.entries[0]!, index: last + 1, term: hard.term };
  return { hard: { ...hard, commit: entry.index }, entries: [entry] };
}

/** Whether this is the configuration that `Solo` writes into its snapshots: this member alone, without metadata. */
function isOwnAlone({ voters, meta }: Config, memberId: NodeId): boolean {
  return voters.length === 1 && voters[0] === memberId && meta[memberId] === undefined;
}
