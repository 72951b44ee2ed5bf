/**
 * Refuses members of releases before 0.10. Their handshake is the same as that of 0.10, so a peer that names no protocol is asked for its
 * facts, and what it sends is held back until it has answered.
 */
import { hexId } from "../../core/bytes/hex-id.ts";
import { isReason } from "../../core/errors.ts";
import type { NodeId } from "../../core/raft/types.ts";
import { UPGRADE_STEP, parseMemberFacts } from "../../core/replica/cluster/member-facts.ts";
import type { PeerClaim, PeerRefusal } from "../../core/replica/transport-port.ts";
import type { Calls } from "./calls.ts";
import { FrameError } from "./frame.ts";
import { HANDSHAKE_MS_MAX } from "./handshake.ts";
import type { Link } from "./link.ts";

export class ReleaseCheck {
  /** The boot number with which each member was found to be too old. It may have another release after a restart. */
  readonly #tooOld = new Map<NodeId, number>();
  readonly #held = new WeakMap<Link, (() => void)[]>();

  /** A `stranger` keeps running. Any other refusal would let one upgraded member stop the rest of its cluster. */
  refusalOf({ id, boot }: PeerClaim): PeerRefusal | null {
    return this.#tooOld.get(id) === boot ? { kind: "stranger", message: describe(id) } : null;
  }

  /** Handles a frame of a link, unless its peer is still being checked. In that case, it is handled if the peer passes. */
  whenPassed(link: Link, handle: () => void): void {
    const held = this.#held.get(link);
    if (held === undefined) handle();
    else held.push(handle);
  }

  /** Checks the peer of a new link, and closes the link unless it passes. Never rejects. */
  async check(link: Link, calls: Calls, { id, boot }: PeerClaim): Promise<void> {
    const held: (() => void)[] = [];
    this.#held.set(link, held);
    try {
      if (!(await isSupported(link, calls))) {
        this.#tooOld.set(id, boot);
        throw new FrameError(describe(id));
      }
      this.#held.delete(link);
      for (const handle of held) if (!link.isClosed) handle();
    } catch (error) {
      link.close(error as Error);
    }
  }
}

const describe = (id: NodeId): string => `member ${hexId(id)} runs a release before 0.10, which cannot work with this one: ${UPGRADE_STEP}`;

/** @throws QuorateError if the peer has not answered, which says nothing about its release */
async function isSupported(link: Link, calls: Calls): Promise<boolean> {
  try {
    const facts = await calls.request((q) => link.send({ q, call: { facts: true } }), HANDSHAKE_MS_MAX);
    return parseMemberFacts(facts)?.readsRecordOwners === true; // reported since 0.10
  } catch (error) {
    if (isReason(error, "notLeader") || isReason(error, "badField")) return false; // release 0.1 lacks the call
    throw error;
  }
}
