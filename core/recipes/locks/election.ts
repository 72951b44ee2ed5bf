/**
 * Leader election: one leader at a time, in the order in which candidates apply. The keys are those of etcd's `concurrency` package, so
 * that `etcdctl elect /quorate/elections/<name>` and a Go `concurrency.Election` can take part.
 *
 * The leader is the candidate whose key was created first. That revision is its term, and the fencing token for what it does. The candidate
 * chooses the value of its key, for example an address.
 */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import { errConflict, errHeld, errSessionLost } from "../../errors.ts";
import type { KeyValue, LeaseId, TxnRequest } from "../../store/command.ts";
import type { CallOptions, ReadOptions, RecipeContext } from "../client-port.ts";
import { Hold, ownKey } from "../session/hold.ts";
import { firstOp, followFirst, leaseWaitQueue } from "./wait-queue.ts";
import { prefixOf } from "../names.ts";
import { commit, readKeys } from "../retry.ts";
import { createdAt, deleteOp, foundAt, keysUnder, modifiedAt, oneKey, putOp, rangeOp, readOf, recordOps, txnOf } from "../requests.ts";
import {
  type LeaveOptions,
  type WaitQueue,
  type Queued,
  type Ticket,
  type AcquireOptions,
  type WaitOptions,
  leaveWaitQueue,
  acquireOrQueue,
  resumeAcquisition,
  acquireOrLeave,
} from "./acquisition.ts";
import { LatestWrite } from "../latest-write.ts";
import { refuseOptions, refuseUnknown } from "../unknown-options.ts";
import { withJson } from "../with-json.ts";

const KIND = "elections";

export interface Candidate {
  /** ID of the lease that keeps it alive. */
  lease: LeaseId;
  /** Key that represents it in the store. */
  key: string;
  /** Revision at which the candidate joined. For the leader, this is its term. */
  term: bigint;
  /** The value that the candidate has published, such as its address. */
  value: Bytes;
  /** Revision at which the value was set. */
  changed: number;
}

/** A candidate that is waiting. */
export type Candidature = Ticket;

export interface ElectionState {
  /** The current leader; null if there is none. */
  leader: Candidate | null;
  /** Waiting candidates, in order. */
  line: readonly Candidate[];
  /** Revision of the store as of which this result is correct. */
  revision: number;
}

/** The leader as of a revision. `leader` is null if there is none. */
export interface Observation {
  /** The current leader; null if there is none. */
  leader: Candidate | null;
  /** Revision of the store as of which this result is correct. */
  revision: number;
}

/** Leadership of an election. */
export class Leadership extends Hold {
  readonly #value = new LatestWrite(Number(this.fence));

  /** Number of this leadership, which increases from leader to leader. */
  get term(): bigint {
    return this.fence;
  }

  /**
   * Changes the value that observers see. If calls overlap, the value of the last one stays.
   * @throws QuorateError `sessionLost` if this is no longer the leader
   */
  async proclaim(value: Bytes): Promise<void> {
    refuseOptions("leadership.proclaim", arguments[1]);
    const { key, lease, session } = this;
    if (this.context.store.isMember === true) {
      // A member has a new object for each request. Reading the revision of the value saves it a transaction that would fail.
      const own = await ownKey(this.context, key, session.signal);
      if (own !== undefined && own.value !== value) this.#value.modRevision = own.modRevision;
    }
    await this.#value.write(async (expected) => {
      // With this condition, a duplicate of the write can neither notify observers again nor replace a later value.
      const request = this.guard(txnOf([modifiedAt(key, expected)], [putOp(key, value, lease)], [rangeOp(oneKey(key))]));
      const result = await commit(this.context, request, { signal: session.signal });
      if (result.succeeded) return { isDone: true, modRevision: result.revision };
      const [own] = foundAt(result, 0);
      if (own?.createRevision !== Number(this.fence)) throw errSessionLost("it is no longer the leader", { lease });
      return { isDone: own.value === value, modRevision: own.modRevision };
    });
  }

  /** Resigns. The next candidate becomes the leader at once. */
  async resign(): Promise<void> {
    refuseOptions("leadership.resign", arguments[0]);
    await this[Symbol.asyncDispose]();
  }
}

/**
 * Waits until this client is the leader. Another call with the same `id` or session continues the same candidature, with the value it
 * already has.
 * @throws QuorateError `held` on timeout, `sessionLost`, `badField`; the signal's reason
 */
export async function campaign(context: RecipeContext, name: string, value: Bytes, options: AcquireOptions = {}): Promise<Leadership> {
  return campaignUnder(context, prefixOf(KIND, name), value, options, name);
}

/** Like `campaign`, under a custom prefix, as `etcdctl elect` uses. @param prefix ends with a slash @param name name for errors */
export async function campaignUnder(
  context: RecipeContext,
  prefix: Bytes,
  value: Bytes,
  options: AcquireOptions,
  name: string,
): Promise<Leadership> {
  refuseUnknown("campaignUnder", options, ["wait", "ttl", "id", "session", "signal"]);
  const entry = await acquireOrLeave(
    context,
    leaseWaitQueue(context, prefix, () => value),
    options,
  );
  if (entry === null) throw errHeld(`the leadership of ${JSON.stringify(name)}`);
  return new Leadership(context, entry);
}

/** Like `campaign`, but returns a ticket on timeout. The candidate stays queued as long as its session is renewed. */
export async function queueForElection(
  context: RecipeContext,
  name: string,
  value: Bytes,
  options: AcquireOptions = {},
): Promise<Leadership | Candidature> {
  return leadershipOr(context, await acquireOrQueue(context, waitQueueOf(context, name, value), options));
}

/** Continues a candidature by its lease, and renews it. @throws QuorateError `sessionLost` if it no longer exists */
export async function resumeCampaign(
  context: RecipeContext,
  name: string,
  lease: LeaseId,
  options: WaitOptions = {},
): Promise<Leadership | Candidature> {
  return leadershipOr(context, await resumeAcquisition(context, waitQueueOf(context, name), lease, options));
}

function waitQueueOf(context: RecipeContext, name: string, value = EMPTY): WaitQueue {
  return leaseWaitQueue(context, prefixOf(KIND, name), () => value);
}

function leadershipOr(context: RecipeContext, found: Queued): Leadership | Candidature {
  return "entry" in found ? new Leadership(context, found.entry) : found;
}

/** Resigns or stops campaigning, given only the lease, which is revoked unless it has other keys. Idempotent. */
export function releaseCandidature(context: RecipeContext, name: string, lease: LeaseId, options?: LeaveOptions): Promise<void> {
  return leaveWaitQueue(context, waitQueueOf(context, name), lease, options);
}

/** Reads the leader and the waiting candidates. */
export async function electionState(context: RecipeContext, name: string, options: ReadOptions = {}): Promise<ElectionState> {
  refuseUnknown("electionState", options, ["signal", "serializable", "minRevision"]);
  const line = readOf(keysUnder(prefixOf(KIND, name)), { sortTarget: "create", sortOrder: "ascend" });
  const { kvs, revision } = await readKeys(context, line, options);
  const [leader = null, ...rest] = kvs.map(candidateIn);
  return { leader, line: rest, revision };
}

/** Reads only the leader, without the waiting candidates. */
export async function electionLeader(context: RecipeContext, name: string, options: ReadOptions = {}): Promise<Observation> {
  const first = readOf(keysUnder(prefixOf(KIND, name)), { sortTarget: "create", sortOrder: "ascend", limit: 1, skipCount: true });
  const { kvs, revision } = await readKeys(context, first, options);
  return { leader: kvs.map(candidateIn)[0] ?? null, revision };
}

/**
 * Yields the leader, now and after each change, including a new value or having no leader. Terms only increase. Ends without an error when
 * the signal fires.
 */
export async function* observeElection(
  context: RecipeContext,
  name: string,
  options?: CallOptions | AbortSignal,
): AsyncGenerator<Observation, void, void> {
  yield* observeUnder(context, prefixOf(KIND, name), options);
}

/** Like `observeElection`, under a custom prefix. @param prefix ends with a slash */
export async function* observeUnder(
  context: RecipeContext,
  prefix: Bytes,
  options?: CallOptions | AbortSignal,
): AsyncGenerator<Observation, void, void> {
  const given = options && "aborted" in options ? { signal: options } : options;
  refuseUnknown("election.observe", given, ["signal"]);
  const signal = given?.signal;
  const read = (request: TxnRequest) => commit(context, request, { signal, until: Infinity });
  for await (const { first, revision } of followFirst(context.store, read, prefix, signal)) {
    yield { leader: first === undefined ? null : candidateIn(first), revision };
  }
}

/**
 * Transfers leadership to a waiting candidate. The leader and all candidates ahead of `to` leave the wait queue in one transaction. Any
 * that are still campaigning rejoin at its end.
 * @throws QuorateError `conflict` if `to` is not a candidate, or the wait queue has changed
 */
export async function transferElection(context: RecipeContext, name: string, to: LeaseId): Promise<void> {
  const prefix = prefixOf(KIND, name);
  const { leader, line } = await electionState(context, name);
  const all = leader === null ? [] : [leader, ...line];
  const at = all.findIndex(({ lease }) => lease === to);
  if (at < 0) throw errConflict(`${to} is not a candidate for ${JSON.stringify(name)}`, { lease: to });
  const ahead = all.slice(0, at);
  const asSeen = all.slice(0, at + 1).map(({ key, term }) => createdAt(key as Bytes, Number(term)));
  const leaving = ahead.map(({ key }) => deleteOp(oneKey(key as Bytes)));
  const { succeeded, responses } = await commit(context, txnOf(asSeen, [...leaving, ...recordOps(context)], [firstOp(prefix)]));
  if (succeeded) return;
  const response = responses[0];
  // A retry finds the result of an earlier attempt.
  if (response?.op === "range" && response.kvs[0]?.lease === to) return;
  throw errConflict("the candidates have changed in the meantime", { lease: to });
}

function candidateIn({ key, value, createRevision, modRevision, lease }: KeyValue): Candidate {
  return withJson({ lease, key, term: BigInt(createRevision), value, changed: modRevision });
}
