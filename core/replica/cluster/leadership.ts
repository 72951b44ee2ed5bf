/** Tracks who leads the cluster as far as this member knows, reports changes to the operator, and sends requests to the leader. */
import { hexId } from "../../bytes/hex-id.ts";
import { QuorateError, errNoLeader, isQuorateError, isReason } from "../../errors.ts";
import type { NodeId, Term } from "../../raft/types.ts";
import type { AccessChecks, CheckedAt } from "../access-checks.ts";
import type { Clock } from "../clock-port.ts";
import type { Consensus } from "../consensus/consensus-port.ts";
import { FORWARD_MS_MAX } from "../limits.ts";
import type { CredentialCheck } from "../member.ts";

export interface LeadershipOptions {
  readonly consensus: Consensus;
  readonly access: AccessChecks;
  readonly clock: Clock;
  /** @throws QuorateError stopped, if the member is stopping */
  readonly throwIfStopped: () => void;
  /** See `ReplicaOptions`. */
  readonly leaderlessBytesMax: number;
  readonly onNewLeader: () => void;
  readonly onNotice: (level: "info" | "warn", message: string, details?: Record<string, unknown>) => void;
}

/** How a request is sent to the leader. */
export interface LeaderCallOptions {
  /** The memory of its keys and values. */
  readonly contentBytes?: number;
  /** Stops the retries, so that an abandoned renewal does not extend a lease when a partition heals. */
  readonly signal?: AbortSignal | undefined;
  /** For the response, once the request is sent. */
  readonly timeoutMs?: number;
  /** Whether it may be sent to a new leader although the last one may have received it. */
  readonly isIdempotent?: boolean;
  /** See access-checks.ts. */
  readonly checkCredentials?: CredentialCheck | undefined;
}

/** Errors of `callLeader` that prove that the request had no effect, so that it can safely be repeated. */
const SAFE_TO_RETRY = new Set(["noLeader", "notLeader", "notSent"]);

/** Upper bound of the memory of a request, besides its content. */
const REQUEST_BYTES = 16 * 1024;

/** Time without a leader after which `onLeaderless` fires. An ordinary election ends sooner, and interrupts no stream. */
const LEADERLESS_MS = 3_000;
/** Time after its start at which a member that has seen no leader says so. The other members may start a little later. */
const FIRST_LEADER_MS = 30_000;
/** Listeners called per tick. Each ends a request, and ending all at once would delay the election. */
const LISTENERS_PER_TICK = 1_000;

/**
 * The refusal of a stalled member. It has the reason `noLeader`, after which clients of every release try another member. etcd's
 * JSON gateway carries no reason, so there they recognize it by the end of the message.
 * @param details `isUnsent` if it refuses a write, which then certainly has no effect
 */
export function errStalled(details: { readonly isUnsent?: true } = {}): QuorateError {
  const message = `this member cannot apply writes because of its disk or memory, so use another member: ${errNoLeader().message}`;
  return new QuorateError("unavailable", "noLeader", message, details);
}

/** The current leader, from the point of view of one member. */
export class Leadership {
  readonly #options: LeadershipOptions;
  #leading = false;
  #term: Term = 0;
  #leader: NodeId | null = null;
  #since = 0;
  /** The latest leader, even if there is none now. */
  #lastLeader: NodeId | null = null;
  /** The leader in the latest log message. */
  #loggedLeader: NodeId | null = null;
  /** Whether the log says that there is no quorum. */
  #hasLoggedNoQuorum = false;
  /** Callers that wait for a leader. Woken by every tick and every change of leader. */
  #waiting: (() => void)[] = [];
  /** Memory of the requests that were admitted, and are not done. */
  #bytes = 0;
  /** The first tick since the leader was lost, on the monotonic clock; Infinity while there is one. */
  #leaderlessSinceMs = Infinity;
  readonly #leaderlessListeners = new Set<() => void>();
  /** See `MemberStatus.isStalled`. As of the last tick. */
  #isStalled = false;
  readonly #stalledListeners = new Set<() => void>();

  constructor(options: LeadershipOptions) {
    this.#options = options;
  }

  get leading(): boolean {
    return this.#leading;
  }

  /** The current term, whether or not this member leads. */
  get term(): Term {
    return this.#term;
  }

  /** When the current leader was elected, in milliseconds since 1970. */
  get since(): number {
    return this.#since;
  }

  /**
   * Records a change of leader.
   * @returns whether it affects this member; false if it still leads in the same term
   */
  change(leading: boolean, term: Term, leader: NodeId | null): boolean {
    const stays = leading && this.#leading && this.#term === term;
    this.#leading = leading;
    this.#term = term;
    this.#leader = leader;
    if (leader !== null) this.#leaderlessSinceMs = Infinity;
    this.wake();
    this.#logLeader(leader);
    if (leader !== null && leader !== this.#lastLeader) {
      this.#lastLeader = leader;
      this.#options.onNewLeader();
    }
    if (!stays) this.#since = this.#options.clock.wallMs();
    return !stays;
  }

  /** See `Member.onLeaderless`. */
  onLeaderless(listener: () => void): () => void {
    if (this.isUnusable) listener();
    else this.#leaderlessListeners.add(listener);
    return () => void this.#leaderlessListeners.delete(listener);
  }

  /** See `Member.onStalled`. */
  onStalled(listener: () => void): () => void {
    if (this.#isStalled) listener();
    else this.#stalledListeners.add(listener);
    return () => void this.#stalledListeners.delete(listener);
  }

  /** See `Member.isLeaderless`. */
  get isUnusable(): boolean {
    return this.#isLeaderless || this.#isStalled;
  }

  get isStalled(): boolean {
    return this.#isStalled;
  }

  get #isLeaderless(): boolean {
    return this.#leader === null && this.#options.clock.monotonicMs() - this.#leaderlessSinceMs >= LEADERLESS_MS;
  }

  /** Calls the listeners of `onLeaderless` and `onStalled` when they are due. */
  tick(nowMs: number): void {
    if (this.#leader === null) this.#leaderlessSinceMs = Math.min(this.#leaderlessSinceMs, nowMs);
    this.#isStalled = this.#options.consensus.status().isStalled === true;
    if (this.#isStalled) callSome(this.#stalledListeners);
    if (this.#isLeaderless) this.#logNoQuorum(nowMs - this.#leaderlessSinceMs);
    if (this.isUnusable) callSome(this.#leaderlessListeners);
  }

  /** Gives up leadership locally after a failure, whatever the other members believe. */
  resign(): void {
    this.#leading = false;
  }

  /**
   * Sends a request to the leader, or calls `here` if this member leads. Retries until a leader is found.
   * @param here resolves to undefined if this member turns out not to lead
   * @throws QuorateError noLeader if no leader was found in time, or too many wait for one; stopped
   */
  call(request: unknown, here: () => Promise<unknown>, options: LeaderCallOptions = {}): Promise<unknown> {
    const { contentBytes = 0, checkCredentials } = options;
    return this.admit(contentBytes, () =>
      checkCredentials === undefined
        ? this.#untilAnswered(request, here, options)
        : this.#options.access.send(checkCredentials, (checked) => this.#untilAnswered(request, here, options, checked)),
    );
  }

  /** Charges a request to the memory budget while it waits for a leader. @throws QuorateError noLeader if too many wait for one */
  async admit<T>(contentBytes: number, wait: () => Promise<T>): Promise<T> {
    if (!this.#hasCapacity(contentBytes)) throw errNoLeader();
    const done = this.#count(contentBytes);
    try {
      return await wait();
    } finally {
      done();
    }
  }

  /** Sends a request to the leader once. Only for requests whose loss does no harm, because failures are ignored. */
  notify(request: unknown): void {
    this.#options.consensus.callLeader(request, FORWARD_MS_MAX).catch(() => {});
  }

  async #untilAnswered(
    request: unknown,
    here: () => Promise<unknown>,
    { signal, timeoutMs = FORWARD_MS_MAX, isIdempotent = false }: LeaderCallOptions,
    checked?: CheckedAt,
  ): Promise<unknown> {
    const { access, clock, consensus, throwIfStopped } = this.#options;
    const deadline = clock.monotonicMs() + FORWARD_MS_MAX;
    for (;;) {
      throwIfStopped();
      if (this.#leading) {
        if (checked !== undefined) access.admit(checked);
        const done = await here();
        if (done !== undefined) return done;
      } else if (this.#leader !== null) {
        try {
          return await consensus.callLeader(checked === undefined ? request : { ...(request as object), checked }, timeoutMs);
        } catch (error) {
          const hadNoEffect = isQuorateError(error) && SAFE_TO_RETRY.has(error.reason);
          const isForNextLeader = isIdempotent && isReason(error, "leaderChanged");
          if (!hadNoEffect && !isForNextLeader) throw error;
        }
      }
      if (clock.monotonicMs() > deadline) throw errNoLeader();
      await this.untilTick();
      signal?.throwIfAborted();
    }
  }

  /**
   * Charges a read that begins without a leader to the same memory budget as forwarded requests. @param barrier see `Member.readBarrier`
   */
  admitRead(barrier: () => Promise<void> | undefined): Promise<void> | undefined {
    if (this.#isStalled) return Promise.reject(errStalled());
    if (this.#leader !== null) return barrier();
    return this.#hasCapacity(0) ? barrier()?.finally(this.#count(0)) : Promise.reject(errNoLeader());
  }

  /** A request waits for seconds even if its client has disconnected and retried. Large requests may only use half of the budget. */
  #hasCapacity(contentBytes: number): boolean {
    return this.#leader !== null || this.#bytes < this.#options.leaderlessBytesMax / (contentBytes > REQUEST_BYTES ? 2 : 1);
  }

  /** @returns a function to call when the request is done */
  #count(contentBytes: number): () => void {
    this.#bytes += REQUEST_BYTES + contentBytes;
    return () => void (this.#bytes -= REQUEST_BYTES + contentBytes);
  }

  /** Waits for a condition that a leader will soon make true. @throws QuorateError noLeader, stopped */
  async until(condition: () => boolean): Promise<void> {
    const { clock } = this.#options;
    const deadline = clock.monotonicMs() + FORWARD_MS_MAX;
    while (!condition()) {
      if (clock.monotonicMs() > deadline) throw errNoLeader();
      await this.untilTick();
    }
  }

  /** Resolves at the next tick or change of leader. @throws QuorateError stopped */
  async untilTick(): Promise<void> {
    await new Promise<void>((resolve) => this.#waiting.push(resolve));
    this.#options.throwIfStopped();
  }

  /** Wakes all callers of `untilTick`, which then check again. Called at every tick and when the member stops. */
  wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /** Logs who leads, and when there is no leader: this is the first thing an operator needs to know when writes fail. */
  #logLeader(leader: NodeId | null): void {
    if (leader === this.#loggedLeader) return;
    this.#loggedLeader = leader;
    const { consensus, onNotice } = this.#options;
    const term = this.#term;
    if (leader === null) {
      const previousLeader = this.#lastLeader === null ? null : hexId(this.#lastLeader);
      onNotice("warn", "no leader: writes and linearizable reads wait for a leader election", { term, previousLeader });
      return;
    }
    const name = consensus.members().find(({ id }) => id === leader)?.meta.name ?? "";
    const who = leader === consensus.identity.memberId ? "this member" : `member ${hexId(leader)}`;
    onNotice("info", `leader election finished: leader is ${who} in term ${term}`, name === "" ? {} : { name });
    if (this.#hasLoggedNoQuorum) onNotice("info", "quorum restored: writes are accepted again", { term });
    this.#hasLoggedNoQuorum = false;
  }

  /** Logs once per outage that it is more than an ordinary election. */
  #logNoQuorum(leaderlessMs: number): void {
    const hadLeader = this.#lastLeader !== null;
    if (this.#hasLoggedNoQuorum || leaderlessMs < (hadLeader ? LEADERLESS_MS : FIRST_LEADER_MS)) return;
    this.#hasLoggedNoQuorum = true;
    const what = `${hadLeader ? "quorum lost" : "no quorum"}: no leader election has succeeded for ${Math.floor(leaderlessMs / 1_000)} s`;
    const why = "a majority of the members is down, or a network partition separates this member from them";
    this.#options.onNotice("warn", `${what}; ${why} (see quorate doctor)`, { term: this.#term });
  }
}

/** Calls and removes as many listeners as one tick allows. */
function callSome(listeners: Set<() => void>): void {
  let left = LISTENERS_PER_TICK;
  for (const listener of listeners) {
    if (left-- === 0) return;
    listeners.delete(listener);
    listener();
  }
}
