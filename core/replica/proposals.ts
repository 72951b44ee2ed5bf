/**
 * The proposals of one member. Adds a timestamp to each command and proposes it, or forwards it to the leader, and completes it when it is
 * applied. Every caller gets the outcome of its own command, or an error that says that the outcome is unknown.
 */
import { type QuorateError, errLeaderChanged, errNotLeader, errStopped, errTimeout, errTooManyRequests } from "../errors.ts";
import { assert } from "../invariant.ts";
import type { Entry, Index, Term } from "../raft/types.ts";
import { type Applied, type Command, type CommandBody, type StoreCommand, type Outcome, isLeaderCommand } from "../store/command.ts";
import { MINIMUM_STATE_VERSION } from "../store/state-machine-version.ts";
import { decodeCommand, encodeCommand } from "../store/command-codec.ts";
import { isLong, hasLazyList, listsOf, mayBeLong, prepareAll } from "../store/long-result.ts";
import type { QueueMeter } from "../flow/queue-meter.ts";
import type { AccessChecks } from "./access-checks.ts";
import { isStoreFull } from "./space/capacity.ts";
import type { Clock } from "./clock-port.ts";
import type { Consensus } from "./consensus/consensus-port.ts";
import { HeavyWrites, LIGHT_KEYS, HEAVY_BATCH_KEYS } from "./heavy-writes.ts";
import { LatestValues } from "./latest-values.ts";
import { FORWARD_MS_MAX } from "./limits.ts";
import type { CredentialCheck, ProposalAttributes } from "./member.ts";
import { type Leadership, errStalled } from "./cluster/leadership.ts";
import type { ClockSync } from "./clock/clock-sync.ts";
import type { Keyspace } from "./keyspace.ts";
import { checkSession } from "../store/sessions.ts";
import { expectedKeysOf } from "../store/txn-extras.ts";
import { checkExpectedKeys } from "./leases/expected-keys.ts";

export interface ProposalsOptions {
  readonly consensus: Consensus;
  readonly leadership: Leadership;
  readonly access: Pick<AccessChecks, "isCurrent">;
  readonly clock: Clock;
  readonly time: Pick<ClockSync, "now" | "isKnown">;
  /** The keyspace that a command is for. */
  readonly keyspaceOf: (command: CommandBody) => Keyspace;
  /** Counters to update. */
  readonly stats: { proposalsFailed: number };
  /** Index of the last entry applied on this member. */
  readonly appliedIndex: () => Index;
  /** On a leader: whether it has applied the entries of earlier leaders, and all that it has committed. */
  readonly isCaughtUp: () => boolean;
  /** See `OwnShortage.isHandingOver`. Has the effect of `isHeld`. */
  readonly isHandingOver: () => boolean;
  /** See `AuthLimit.admit`. */
  readonly admitAuth: (command: CommandBody) => void;
  /** Yields to the event loop. */
  readonly pause: () => Promise<void>;
  /** Measures the queue of heavy writes. */
  readonly meter?: QueueMeter | undefined;
  /** @throws QuorateError stopped, if the member is stopping */
  readonly throwIfStopped: () => void;
}

/** A command with its attributes. */
export type Proposal = CommandBody & ProposalAttributes;

/** A proposal that is not applied yet. */
interface Waiter {
  readonly command: Command;
  readonly term: Term;
  readonly resolve: (applied: Applied) => void;
  readonly reject: (error: QuorateError) => void;
}

/** The leader's response to a forwarded command. */
interface Forwarded {
  /** null if the result is large: the forwarding member computes it when it applies the entry. */
  readonly applied: Applied | null;
  readonly index: Index;
}

/** Proposes commands and reports their outcomes. */
export class Proposals {
  /** While set, a leader proposes nothing. Commands wait as they do during a transfer of leadership. */
  isHeld = false;
  readonly #options: ProposalsOptions;
  readonly #waiters = new LatestValues<Waiter>();
  /** Forwarded commands that the leader has applied, but this member has not. */
  #untilIndex: { readonly index: Index; readonly deadline: number; readonly resolve: () => void }[] = [];

  readonly #heavy: HeavyWrites;
  #lastProposed: Index = 0;

  /** Number of commands that are being forwarded. */
  #forwarding = 0;
  /** Long results of recent entries, kept while commands are being forwarded, and the times at which they are dropped. */
  readonly #results = new Map<Index, { readonly applied: Applied; readonly deadline: number }>();

  constructor(options: ProposalsOptions) {
    this.#options = options;
    this.#heavy = new HeavyWrites({ ...options, whenOthersDone: () => this.#whenApplied() });
  }

  /** Number of commands proposed on this member and not applied yet. */
  get pending(): number {
    return this.#waiters.size;
  }

  /** Number of commands that wait for a leader, or for its response. */
  get forwarding(): number {
    return this.#forwarding;
  }

  /** See `Member.propose`. */
  propose(body: Proposal, check?: CredentialCheck): Promise<Applied> {
    return new Promise<Applied>((resolve, reject) => {
      try {
        if (body.session !== undefined) checkSession(body.session);
        const cost = this.#costOf(body);
        const hasExpectedKeys = expectedKeysOf(unwrap(body)) !== undefined;
        if (hasExpectedKeys || !this.#checkHere(check)) this.#forward(body, check).then(resolve, reject);
        else if (cost > LIGHT_KEYS) this.#proposeHeavy(body, cost, check).then(resolve, reject);
        else if (this.#propose(body, resolve, reject) === null) this.#forward(body, check).then(resolve, reject);
      } catch (error) {
        this.#options.stats.proposalsFailed++;
        if (isStoreFull(error)) this.#refuseInOrder(error).catch(reject);
        else reject(error as Error);
      }
    });
  }

  /** Checks the credentials of a command, if it has any. @returns false if this member leads, but may have missed their revocation */
  #checkHere(check: CredentialCheck | undefined): boolean {
    if (check === undefined) return true;
    check();
    const { consensus, leadership, access } = this.#options;
    if (!consensus.status().leading) return true; // the command is forwarded
    return leadership.leading && access.isCurrent;
  }

  /**
   * Proposes an encoded command that another member has forwarded.
   * @returns undefined if this member does not lead; nothing was proposed
   */
  async answer(data: Uint8Array, expectedKeys?: readonly string[]): Promise<Forwarded | undefined> {
    const body = decodeCommand(data);
    const done = await (expectedKeys === undefined ? this.#proposeHere(body) : this.#checkAndPropose(body, expectedKeys));
    if (done === undefined || done.applied === null) return done;
    const lists = listsOf(done.applied.result);
    if (hasLazyList(lists)) {
      // The response is encoded synchronously, so prepare lazy key lists in slices first.
      await this.#options.pause();
      for (const _ of prepareAll(lists)) await this.#options.pause();
    }
    return isLong(lists) ? { applied: null, index: done.index } : done;
  }

  /** @returns the index of the entry; null if nothing was proposed, because this member does not lead, or the command must wait */
  #propose(body: Proposal, resolve: Waiter["resolve"], reject: Waiter["reject"]): Index | null {
    const { consensus, time, throwIfStopped, keyspaceOf } = this.#options;
    throwIfStopped();
    const { store, lessor, quota } = keyspaceOf(body);
    const inner = unwrap(body);
    store.cost.check(inner, body.session);
    store.cost.admitForWatchers(inner);
    if (this.isHeld || this.#options.isHandingOver() || !time.isKnown()) return null;
    const command = { ...body, time: time.now() } as Command;
    lessor.admit(inner);
    // A follower may not know yet what was deleted.
    if (this.#options.leadership.leading) this.#options.admitAuth(command);
    const data = encodeCommand(command);
    if (!quota.admit(inner, data.length)) return null;
    const proposed = consensus.propose(data);
    if (!proposed.ok) {
      if (proposed.why === "overloaded") throw errTooManyRequests();
      if (proposed.why === "stopped") throw errStopped();
      return null;
    }
    lessor.proposed(proposed.index, inner);
    if (inner.kind === "alarm") quota.alarmProposed(proposed.index, inner);
    // Overwriting a waiter would leave its caller waiting forever.
    assert(!this.#waiters.has(proposed.index), () => `another command already waits for entry ${proposed.index}`);
    this.#waiters.set(proposed.index, { command, term: proposed.term, resolve, reject });
    return (this.#lastProposed = proposed.index);
  }

  /**
   * Forwards a command to the leader. It is only sent again if it certainly was not proposed. If the outcome is unknown, the caller gets an
   * error that says so.
   */
  async #forward(body: Proposal, check: CredentialCheck | undefined): Promise<Applied> {
    const holdsUnderAnyLeader = body.kind === "rules" && body.rules === MINIMUM_STATE_VERSION;
    if (isLeaderCommand(unwrap(body)) && !holdsUnderAnyLeader) throw errNotLeader();
    // The client would not find its write on this member. An alarm must pass, because the member disarms its own.
    if (this.#options.leadership.isStalled && unwrap(body).kind !== "alarm") throw errStalled({ isUnsent: true });
    this.#forwarding++;
    try {
      const { applied, index } = await this.#callLeader(body, check);
      await this.untilApplied(index);
      const known = applied ?? this.#results.get(index)?.applied;
      if (known === undefined) throw errTimeout(); // this member lags far behind, or got a snapshot instead of the entry
      return known;
    } finally {
      if (--this.#forwarding === 0) this.#results.clear();
    }
  }

  async #callLeader(body: Proposal, checkCredentials: CredentialCheck | undefined): Promise<Forwarded> {
    const { leadership } = this.#options;
    const data = encodeCommand({ ...body, time: 0 } as Command);
    const contentBytes = 2 * data.length; // decoded and encoded
    const options = { contentBytes, checkCredentials };
    const expectedKeys = expectedKeysOf(unwrap(body));
    if (expectedKeys !== undefined) {
      const here = () => this.#checkAndPropose(body, expectedKeys);
      return (await leadership.call({ proposeIf: data, leaseKeys: expectedKeys }, here, options)) as Forwarded;
    }
    return (await leadership.call({ propose: data }, () => this.#proposeHere(body), options)) as Forwarded;
  }

  /** See expected-keys.ts. A heavy command is queued after its check, so it needs the barrier. */
  async #checkAndPropose(body: Proposal, expectedKeys: readonly string[]): Promise<Forwarded | undefined> {
    const keyspace = this.#options.keyspaceOf(body);
    const { term } = this.#options.leadership;
    if (!this.#options.isCaughtUp() || this.#costOf(body) > LIGHT_KEYS) await keyspace.readBarrier();
    if (!this.#leadsIn(term)) return undefined;
    checkExpectedKeys(keyspace.store, unwrap(body), expectedKeys);
    return this.#proposeHere(body);
  }

  /** The credentials of a command are admitted for one term, because another leader may have revoked them afterwards. */
  #leadsIn(term: Term): boolean {
    const { leadership } = this.#options;
    return leadership.leading && leadership.term === term;
  }

  #costOf(body: Proposal): number {
    const inner = unwrap(body);
    return inner.kind === "put" && !inner.prevKv && !inner.ignoreValue ? 0 : this.#options.keyspaceOf(body).store.cost.estimate(inner);
  }

  /** Forwarding holds no permit: after a change of leader, two members would deadlock. */
  async #proposeHeavy(body: Proposal, cost: number, check: CredentialCheck | undefined): Promise<Applied> {
    const here = this.#options.leadership.leading ? await this.#enqueueHeavy(body, cost) : undefined;
    return here?.applied ?? this.#forward(body, check);
  }

  #proposeHere(body: Proposal): Promise<Forwarded | undefined> {
    const cost = this.#costOf(body);
    return cost > LIGHT_KEYS ? this.#enqueueHeavy(body, cost) : this.#proposeNow(body);
  }

  #enqueueHeavy(body: Proposal, cost: number): Promise<Forwarded | undefined> {
    const { term } = this.#options.leadership;
    return this.#heavy.run(cost, async () => {
      if (cost >= HEAVY_BATCH_KEYS)
        for (const _ of this.#options.keyspaceOf(body).store.cost.prepare(unwrap(body))) await this.#options.pause();
      return this.#leadsIn(term) ? this.#proposeNow(body) : undefined;
    });
  }

  /**
   * Reports that the store is full only after earlier proposals are applied. One of them may be another delivery of the same request, which
   * the caller then finds with a linearizable read.
   */
  async #refuseInOrder(error: unknown): Promise<never> {
    if (isStoreFull(error)) await this.#whenApplied();
    throw error;
  }

  /** Resolves when all proposals so far are applied, or after a timeout. */
  #whenApplied(): Promise<void> {
    return this.#waiters.size === 0 ? Promise.resolve() : this.untilApplied(this.#lastProposed);
  }

  async #proposeNow(body: Proposal): Promise<Forwarded | undefined> {
    let index: Index | null = null;
    const applied = await new Promise<Applied | null>((resolve, reject) => {
      index = this.#propose(body, resolve, reject);
      if (index === null) resolve(null);
    }).catch((error: unknown) => this.#refuseInOrder(error));
    return applied === null || index === null ? undefined : { applied, index };
  }

  // ---- outcomes

  /**
   * Returns the command in an entry. A local proposal is reused without decoding, unless the store would retain its strings, which are
   * slices of the request and would keep all of it in memory.
   */
  commandOf({ index, term, data }: Entry): Command {
    const waiter = this.#waiters.get(index);
    return waiter?.term === term && !retainsStrings(unwrap(waiter.command)) ? waiter.command : decodeCommand(data);
  }

  /** Completes the proposal at the index of an applied entry. */
  settle({ index, term }: Entry, outcome: Outcome): void {
    const waiter = this.#waiters.get(index);
    if (waiter === undefined) return this.#retainLargeResult(index, outcome);
    this.#waiters.delete(index);
    if (waiter.term !== term) waiter.reject(errLeaderChanged()); // replaced by another leader's entry: certainly lost
    else if (outcome.ok) waiter.resolve(outcome as Applied);
    else waiter.reject(outcome.error);
  }

  /** Retains a large result, because the leader's response to a forwarded command may arrive after the entry. */
  #retainLargeResult(index: Index, outcome: Outcome): void {
    if (this.#forwarding === 0 || !outcome.ok || !mayBeLong(listsOf(outcome.result))) return;
    this.#results.set(index, { applied: outcome, deadline: this.#options.clock.monotonicMs() + FORWARD_MS_MAX });
  }

  /** Fails the proposal at the index of an entry that was skipped. */
  refuse(index: Index, error: QuorateError): void {
    const waiter = this.#waiters.get(index);
    this.#waiters.delete(index);
    waiter?.reject(error);
  }

  /** Fails all pending proposals. Their outcome is unknown. */
  abandon(error: QuorateError): void {
    for (const waiter of this.#waiters.values()) waiter.reject(error);
    this.#waiters.clear();
  }

  /**
   * Waits until this member has applied a forwarded command, so that the client finds its write here even with a serializable read. Has a
   * timeout: the command has succeeded, and reporting this must not depend on how far this member lags.
   */
  async untilApplied(index: Index): Promise<void> {
    if (this.#options.appliedIndex() >= index) return;
    const deadline = this.#options.clock.monotonicMs() + FORWARD_MS_MAX;
    await new Promise<void>((resolve) => this.#untilIndex.push({ index, deadline, resolve }));
  }

  /**
   * Completes forwarded commands that are now applied here or have waited too long. Called after applying entries and at every tick.
   * @param over complete all of them, because the member is stopping
   */
  release(over = false): void {
    if (this.#untilIndex.length === 0 && this.#results.size === 0) return;
    const applied = this.#options.appliedIndex();
    const now = this.#options.clock.monotonicMs();
    for (const [index, { deadline }] of this.#results) if (deadline < now) this.#results.delete(index);
    const waiting = this.#untilIndex;
    this.#untilIndex = [];
    for (const one of waiting) {
      if (over || one.index <= applied || one.deadline < now) one.resolve();
      else this.#untilIndex.push(one);
    }
  }
}

/** Unwraps a namespace command. */
const unwrap = (body: CommandBody): StoreCommand => (body.kind === "namespace" ? body.command : body);

/** Whether the store retains strings of a command without copying them. Keys are copied: see `standalone`. */
const retainsStrings = ({ kind }: StoreCommand): boolean => kind === "auth" || kind === "v2";
