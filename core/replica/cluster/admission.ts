/**
 * Decides which peers may connect. A member is identified by its id, its disk id and the recent starts recorded on that disk. Refused are
 * removed members, members with a replaced disk (their votes and acknowledgements are lost), and releases too old to read the log. A member
 * with an old copy of its disk is refused until it stops claiming complete state (docs/formats/peer.md).
 */
import { hexId } from "../../bytes/hex-id.ts";
import { isGone, membersOf } from "../../raft/config-change.ts";
import type { Config, NodeId } from "../../raft/types.ts";
import { type MemberMeta, parseMemberMeta } from "../consensus/consensus-port.ts";
import { FIRST_STATE_VERSION } from "../../store/state-machine-version.ts";
import { forgetsStart } from "./start-history.ts";
import type { PeerClaim, PeerRefusal } from "../transport-port.ts";

/** What this member knows about the cluster configuration. */
export interface KnownConfig {
  readonly current: Config;
  /** Whether `current` is known to be committed. */
  readonly committed: boolean;
  /** The latest configuration that this member knows to be committed. */
  readonly agreed: Config | undefined;
  /** The active state-machine version. */
  readonly rules: number;
}

/** Decides on connections, and remembers the boot numbers that peers have claimed. */
export class Admission {
  /** Highest boot number that each peer has claimed on a connection. */
  readonly #boots = new Map<NodeId, number>();

  /**
   * Decides whether to talk to a peer.
   * @returns the reason for refusing it; null if it is admitted
   */
  judge(
    { id, boot, diskId, starts, rules: knownRules = FIRST_STATE_VERSION }: PeerClaim,
    { current, committed, agreed, rules }: KnownConfig,
  ): PeerRefusal | null {
    const name = `member ${hexId(id)}`;
    if (committed && isGone(current, id)) return { kind: "removed", message: `${name} was removed from the cluster` };
    if (knownRules < rules) {
      return { kind: "replaced", message: `${name} runs a release that is too old for this cluster: install the release of the others` };
    }
    const known = parseMemberMeta(agreed?.meta[id]);
    if (isOtherDisk(known, diskId)) {
      return { kind: "replaced", message: `${name} has a different disk than before: remove it, and add it as a new member` };
    }
    if (forgetsStart(known, boot, starts)) {
      return { kind: "stale", message: `${name} has started from a copy of an old disk` };
    }
    // Values that are not committed yet, or were only claimed on a connection, are no proof that this peer is outdated. Refuse it for now,
    // and let it try again.
    const newest = parseMemberMeta(current.meta[id]);
    if (isOtherDisk(newest, diskId) || boot < Math.max(newest.boot ?? 0, this.#boots.get(id) ?? 0)) {
      return { kind: "stranger", message: `another process with a different disk or a newer boot has connected as ${name}` };
    }
    if (membersOf(current).includes(id)) this.#boots.set(id, boot);
    return null;
  }

  /** Forgets peers that are no longer members. */
  keepOnly(members: readonly NodeId[]): void {
    for (const id of this.#boots.keys()) if (!members.includes(id)) this.#boots.delete(id);
  }
}

function isOtherDisk({ diskId: known }: MemberMeta, diskId: string): boolean {
  return known !== undefined && known !== "0" && known !== diskId;
}
