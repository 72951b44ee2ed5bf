/**
 * Ends the calls that wait for a leader which has been replaced and is silent. If its machine has failed, the connection stays open for
 * several more seconds. A former leader that still responds, such as after a transfer of leadership, may finish its calls.
 */
import { type QuorateError, errLeaderChanged, isReason } from "../../errors.ts";
import type { NodeId } from "../../raft/types.ts";
import { FORWARD_MS_MAX } from "../limits.ts";
import type { Transport } from "../transport-port.ts";

/** A member that leads or has led. */
interface Callee {
  /** For each pending call, the function that fails it. */
  readonly pending: Set<(error: QuorateError) => void>;
  silentTicks: number;
  isProbing: boolean;
}

/** The part of an election timeout that one tick can count. After a pause of this process, responses may be waiting unread. */
const TICK_PART_MAX = 1 / 4;

/** The calls of one member to its leaders. */
export class LeaderCalls {
  readonly #transport: Pick<Transport, "call">;
  readonly #electionTicks: number;
  readonly #callees = new Map<NodeId, Callee>();

  constructor(transport: Pick<Transport, "call">, electionTicks: number) {
    this.#transport = transport;
    this.#electionTicks = electionTicks;
  }

  /** See `Transport.call`. @throws QuorateError also leaderChanged, whose outcome is unknown */
  call(leader: NodeId, request: unknown, timeoutMs: number): Promise<unknown> {
    const { pending } = this.#calleeOf(leader);
    return new Promise((resolve, reject) => {
      pending.add(reject);
      void this.#transport
        .call(leader, request, timeoutMs)
        .then(resolve, reject)
        .then(() => pending.delete(reject));
    });
  }

  /** Records that a member has sent something. */
  heard(from: NodeId): void {
    const callee = this.#callees.get(from);
    if (callee !== undefined) callee.silentTicks = 0;
  }

  /** @param leader null during an election, which the last leader may still win */
  tick(ticks: number, leader: NodeId | null): void {
    if (leader !== null) this.#calleeOf(leader); // its silence counts before the first call too
    for (const [id, callee] of this.#callees) {
      callee.silentTicks += Math.min(ticks, this.#electionTicks * TICK_PART_MAX);
      if (id === leader) continue;
      const isLost = leader !== null && callee.silentTicks >= this.#electionTicks;
      if (isLost) for (const reject of callee.pending) reject(errLeaderChanged());
      if (isLost || callee.pending.size === 0) this.#callees.delete(id);
      else if (!callee.isProbing) void this.#probe(id, callee);
    }
  }

  #calleeOf(id: NodeId): Callee {
    if (!this.#callees.has(id)) this.#callees.set(id, { pending: new Set(), silentTicks: 0, isProbing: false });
    return this.#callees.get(id)!;
  }

  /** Followers send each other no messages. Every release refuses an empty call at once, which shows that it is running. */
  async #probe(id: NodeId, callee: Callee): Promise<void> {
    callee.isProbing = true;
    const response = await this.#transport.call(id, {}, FORWARD_MS_MAX).catch((error: unknown) => error);
    callee.isProbing = false;
    const isUnanswered = isReason(response, "timeout") || isReason(response, "notSent");
    if (!isUnanswered) callee.silentTicks = 0;
  }
}
