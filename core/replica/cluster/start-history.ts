/**
 * Determines whether this process is the latest start of its member. A copy of the disk can run instead of the original or beside it, and
 * lacks the votes and acknowledgements made since the copy (core/raft/amnesia.ts).
 */
import type { MemberMeta } from "../consensus/consensus-port.ts";
import type { Recovered, Start } from "../log-storage-port.ts";

export class StartHistory {
  readonly #current: Start;
  #known: readonly Start[];

  constructor({ boot, starts }: Pick<Recovered, "boot" | "starts">, id: number) {
    this.#current = { boot, id };
    this.#known = starts ?? [this.#current];
  }

  /** The starts recorded on this disk, oldest first. Peers compare them with the starts that they have seen. */
  get known(): readonly Start[] {
    return this.#known;
  }

  /**
   * Stops claiming earlier starts, because a peer has seen one that this disk lacks.
   * @returns false if nothing was claimed
   */
  disown(): boolean {
    const claimed = this.#known.length > 1;
    this.#known = [this.#current];
    return claimed;
  }

  /** Which start of this member has published these values. */
  publisher({ boot = 0, start }: MemberMeta): "earlier" | "this" | "other" {
    if (boot !== this.#current.boot) return boot < this.#current.boot ? "earlier" : "other";
    // A leader of a release before 0.2 has stored only the boot number.
    return start === undefined || start === this.#current.id ? "this" : "other";
  }
}

/**
 * Whether a member lacks a start that it published, which means that its disk is an older copy.
 * @param claimed the starts on its disk.
 */
export function forgetsStart({ boot: last, start }: MemberMeta, boot: number, claimed: readonly Start[] = []): boolean {
  if (last === undefined || boot < last) return last !== undefined;
  const reachesBack = boot === last || claimed.some((one) => one.boot <= last);
  return start !== undefined && reachesBack && !claimed.some((one) => one.boot === last && one.id === start);
}
