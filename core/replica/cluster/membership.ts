/**
 * Cluster membership: adding, removing, updating and promoting members, and transferring leadership. The leader decides, and other members
 * forward requests to it. Rules and error messages are those of etcd 3.4 (Cluster service, server/etcdserver/api/membership); see also
 * dissertation §4.
 *
 * A new voter joins as a learner and is promoted by the leader once it has caught up, so that a member that has not even been started does
 * not delay commits (§4.2.1). Names and client URLs of members are part of the Raft configuration: it is included in snapshots, and takes
 * effect as soon as it is written.
 */
import { hexId } from "../../bytes/hex-id.ts";
import {
  errBadField,
  errBadLeaderTransferee,
  errLearnerNotReady,
  errLeaderTransferTimeout,
  errMemberNotFound,
  errMemberNotLearner,
  errMemberRemoved,
  errNotEnoughStarted,
  errNotLeader,
  errPeerUrlExists,
  errTimeout,
  errTooManyLearners,
  errUnhealthy,
  errUnsupported,
  isQuorateError,
} from "../../errors.ts";
import type { ConfigChange } from "../../raft/config-change.ts";
import type { Status } from "../../raft/status.ts";
import type { NodeId } from "../../raft/types.ts";
import { type Consensus, type ConsensusMember, type MemberMeta, formatMemberMeta } from "../consensus/consensus-port.ts";
import { CATCH_UP_MS_MAX, FORWARD_MS_MAX } from "../limits.ts";
import type { ClusterChange, MembershipChange, PeerInfo } from "../member.ts";
import { type Published, isPublished, isSuperseded, supportsRulesSince } from "./published-attributes.ts";

/** What a member publishes about itself. */
export interface MemberAttributes {
  readonly name: string;
  readonly clientUrls: readonly string[];
  /** Used if the configuration contains no peer URLs for this member. */
  readonly peerUrls: readonly string[];
  /** See `MemberMeta.rules`. */
  readonly rules?: number;
}

export interface MembershipOptions {
  readonly consensus: Consensus;
  readonly randomBytes: (count: number) => Uint8Array;
  readonly monotonicMs: () => number;
  /** Time of the store in milliseconds. */
  readonly storeMs: () => number;
  /** Refuse changes after which the running members would not be a quorum. */
  readonly strictReconfigCheck: boolean;
  /** Largest number of members that were added as learners. Default: no limit. */
  readonly maxLearners?: number | undefined;
  readonly attributes: () => MemberAttributes | null;
  /** Sends a request to the leader, or calls `here` if this member leads. `here` resolves to undefined if it turns out not to lead. */
  readonly callLeader: (request: unknown, here: () => Promise<unknown>) => Promise<unknown>;
  readonly readBarrier: () => Promise<void> | undefined;
  /** Resolves at the next tick or change of leader. */
  readonly untilTick: () => Promise<void>;
  readonly onNotice: (level: "info" | "warn", message: string, details?: Record<string, unknown>) => void;
}

/** A request to the leader. `publish` stores a member's own attributes. */
export type MembershipRequest = MembershipChange | ({ readonly op: "publish"; readonly id: NodeId } & Published);

/** Transient refusals, after which the change is retried. */
const TEMPORARY = new Set(["config-pending", "term-not-committed", "transferring"]);

/** Errors after which the change may have been made. */
const UNKNOWN = new Set(["leaderChanged", "timeout", "stopped"]);

/** Ticks of the replica between two attempts to publish this member's attributes. */
const PUBLISH_RETRY_TICKS = 10;

/** Manages the members of the cluster. */
export class Membership {
  readonly #options: MembershipOptions;
  /** Cached per member list. A configuration change replaces the list. */
  #role: { readonly members: readonly ConsensusMember[]; readonly learner: boolean } = { members: [], learner: false };
  #publishing = false;
  #publishBackoff = 0;

  constructor(options: MembershipOptions) {
    this.#options = options;
  }

  /** See `Cluster.isLearner`. */
  get isLearner(): boolean {
    const { consensus } = this.#options;
    const members = consensus.members();
    if (members !== this.#role.members) {
      this.#role = { members, learner: !members.some(({ id, learner }) => id === consensus.identity.memberId && !learner) };
    }
    return this.#role.learner;
  }

  /** See `MemberMeta.foundedAt`. Every member gets a copy when it starts, so that it outlasts the founders. */
  get foundedAt(): number | undefined {
    return this.#options.consensus.members().find(({ meta }) => meta.foundedAt !== undefined)?.meta.foundedAt;
  }

  /** All members, ordered by id. */
  list(): readonly PeerInfo[] {
    const { consensus, attributes } = this.#options;
    const byId = consensus.members().toSorted((a, b) => (BigInt(a.id) < BigInt(b.id) ? -1 : 1));
    return byId.map(({ id, learner, joining = false, meta }) => {
      // This member's own attributes are more recent than the configuration, which receives them shortly after the start.
      const own = id === consensus.identity.memberId ? attributes() : null;
      const { name, clientUrls } = own ?? meta;
      const peerUrls = meta.peerUrls.length > 0 ? meta.peerUrls : (own?.peerUrls ?? []);
      return { id, name, peerUrls, clientUrls, learner, joining };
    });
  }

  /** See `Cluster.reconfigure`. `add` also fails with listenFailed if this member cannot accept peer connections. */
  async reconfigure(change: ClusterChange): Promise<PeerInfo | undefined> {
    const { consensus, readBarrier } = this.#options;
    if (change.op === "moveLeader") return this.#moveLeader(change.id);
    this.#requireRaft(change.op === "add" ? undefined : change.id);
    const id = (await this.#sendToLeader(change)) as NodeId;
    // Wait until the local list shows the change. A member that has removed itself gets no more entries.
    if (change.op !== "remove" || change.id !== consensus.identity.memberId) await readBarrier();
    if (change.op !== "add") return undefined;
    const { peerUrls, learner } = change;
    return this.list().find((member) => member.id === id) ?? { id, name: "", peerUrls, clientUrls: [], learner: true, joining: !learner };
  }

  /**
   * Transfers leadership, and resolves when the other member leads. As in etcd, only the leader accepts this request, so that the caller
   * knows which member gives up leadership.
   * @throws QuorateError badLeaderTransferee, notLeader, leaderTransferTimeout
   */
  async #moveLeader(to: NodeId): Promise<undefined> {
    const { consensus, monotonicMs, untilTick } = this.#options;
    const target = this.#member(to);
    if (!consensus.status().leading) throw errNotLeader();
    if (target === undefined || target.learner) throw errBadLeaderTransferee();
    if (to === consensus.identity.memberId) return;
    try {
      consensus.transferLeadership(to);
    } catch (error) {
      if (isQuorateError(error) && error.details["why"] === "not-a-voter") throw errBadLeaderTransferee();
      throw error;
    }
    const deadline = monotonicMs() + FORWARD_MS_MAX;
    while (consensus.status().leader !== to) {
      const status = consensus.raftStatus();
      const failed = status !== null && status.role === "leader" && status.transferTo === null;
      if (failed || monotonicMs() > deadline) throw errLeaderTransferTimeout();
      await untilTick();
    }
  }

  // ---- on the leader

  /** Answers a request from another member. @throws QuorateError badField if the request is malformed */
  answer(request: unknown): Promise<unknown> {
    return this.#decide(checkRequest(request));
  }

  async #sendToLeader(request: MembershipRequest): Promise<unknown> {
    const { consensus, callLeader, monotonicMs, untilTick } = this.#options;
    const began = monotonicMs();
    try {
      return await callLeader({ membership: request }, async () =>
        consensus.status().leading ? ((await this.#decide(request)) ?? true) : undefined,
      );
    } catch (error) {
      // A leader that is removed is disconnected before it can answer. The configuration shows whether the change was made.
      const unknown = isQuorateError(error) && UNKNOWN.has(error.reason) && request.op !== "add" && request.op !== "publish";
      while (unknown && monotonicMs() - began < FORWARD_MS_MAX) {
        if (this.#isDone(request)) return true;
        await untilTick();
      }
      throw error;
    }
  }

  #isDone(request: MembershipRequest & { readonly id: NodeId }): boolean {
    const status = this.#options.consensus.raftStatus();
    if (status === null || status.config.outgoing.length > 0 || status.configIndex > status.commit) return false;
    const member = this.#member(request.id);
    if (request.op === "remove") return status.config.removed.includes(request.id);
    if (request.op === "promote") return member?.learner === false;
    return request.op === "update" && member?.meta.peerUrls.join() === request.peerUrls.join();
  }

  async #decide(request: MembershipRequest): Promise<unknown> {
    const { consensus, monotonicMs, untilTick } = this.#options;
    const began = monotonicMs();
    const newId = request.op === "add" ? this.#newId() : undefined;
    for (;;) {
      const status = consensus.raftStatus();
      if (status === null || status.role !== "leader") throw errNotLeader();
      if (request.op === "promote" && isCatchingUp(request.id, status) && monotonicMs() - began < CATCH_UP_MS_MAX) {
        await untilTick();
        continue;
      }
      const change = this.#changeFor(request, status, newId ?? "");
      if (change === null) return newId;
      try {
        await consensus.changeMembership(change);
        this.#logChange(request, newId);
        return newId;
      } catch (error) {
        const why = isQuorateError(error) && error.reason === "changeRefused" ? error.details["why"] : undefined;
        if (why === "not-leader") throw errNotLeader();
        if (typeof why !== "string" || !TEMPORARY.has(why)) throw error;
      }
      if (monotonicMs() - began > FORWARD_MS_MAX) throw errTimeout();
      await untilTick();
    }
  }

  #logChange(request: MembershipRequest, newId: NodeId | undefined): void {
    const { op, ...rest } = request;
    if (op === "publish") return;
    const id = newId ?? ("id" in rest ? rest.id : undefined);
    this.#options.onNotice("info", `members changed: ${op}`, id === undefined ? { ...rest } : { ...rest, id: hexId(id) });
  }

  /**
   * The configuration change for a request; null if nothing has to be changed. Determined anew for each attempt, since the configuration
   * may have changed.
   */
  #changeFor(request: MembershipRequest, status: Status, newId: NodeId): ConfigChange | null {
    if (request.op === "add") return this.#addition(request, status, newId);
    const member = this.#member(request.id);
    if (member === undefined) throw status.config.removed.includes(request.id) ? errMemberRemoved(request.id) : errMemberNotFound();
    switch (request.op) {
      case "remove":
        this.#checkRemoval(member, status);
        return { remove: [member.id] };
      case "update":
        this.#checkUrls(request.peerUrls, member.id);
        return changeOf(member, { peerUrls: request.peerUrls }, status);
      case "promote":
        if (!member.learner) throw errMemberNotLearner();
        if (status.progress[member.id]?.caughtUp !== true) throw errLearnerNotReady();
        return { add: [{ id: member.id, meta: formatMemberMeta(member.meta), as: "voter" }] };
      case "publish":
        return isSuperseded(request, member.meta) ? null : changeOf(member, this.#metaToStore(request, member.meta), status);
    }
  }

  /** What a member has published, with the times that the leader adds. */
  #metaToStore(published: Published, stored: MemberMeta): MemberMeta {
    const { consensus, storeMs } = this.#options;
    const { name, clientUrls, boot, diskId, start, rules } = published;
    const rulesSince = supportsRulesSince(published, stored, storeMs);
    const isNewCluster = consensus.members().every(({ meta }) => meta.boot === undefined && meta.predatesBudget !== true);
    const foundedAt = isNewCluster ? storeMs() : this.foundedAt;
    const peerUrls = stored.peerUrls.length > 0 ? stored.peerUrls : published.peerUrls;
    return { name, clientUrls, boot, diskId, start, rules, rulesSince, foundedAt, peerUrls };
  }

  #addition(request: MembershipRequest & { op: "add" }, status: Status, id: NodeId): ConfigChange {
    this.#checkUrls(request.peerUrls, null);
    if (request.learner) this.#checkLearners(status);
    else if (this.#options.strictReconfigCheck) this.#checkGrowth(status);
    const meta = formatMemberMeta({ name: "", peerUrls: request.peerUrls, clientUrls: [] });
    return { add: [{ id, meta, as: "learner", promote: request.learner ? "manual" : "auto" }] };
  }

  #checkUrls(peerUrls: readonly string[], except: NodeId | null): void {
    const others = this.#options.consensus.members().filter(({ id }) => id !== except);
    const taken = new Set(others.flatMap(({ meta }) => meta.peerUrls));
    if (peerUrls.some((url) => taken.has(url))) throw errPeerUrlExists();
  }

  /** Members that become voters by themselves do not count. */
  #checkLearners({ config }: Status): void {
    const learners = config.learners.filter((id) => config.autoPromote?.includes(id) !== true);
    if (learners.length >= (this.#options.maxLearners ?? Infinity)) throw errTooManyLearners();
  }

  /** The running members must also be a quorum of the enlarged cluster. A single member can always be joined by a second one. */
  #checkGrowth(status: Status): void {
    const voters = status.config.voters.length;
    if (voters === 1) return;
    const { started, active } = this.#count(status, status.config.voters);
    const quorum = Math.floor((voters + 1) / 2) + 1;
    if (started < quorum) throw errNotEnoughStarted();
    if (active < voters) throw errUnhealthy();
  }

  /** The remaining members that are running must be a quorum of the remaining cluster. The last voter cannot be removed. */
  #checkRemoval(member: ConsensusMember, status: Status): void {
    if (member.learner) return;
    const left = status.config.voters.filter((id) => id !== member.id);
    if (left.length === 0) throw errNotEnoughStarted();
    if (!this.#options.strictReconfigCheck) return;
    const { started, active } = this.#count(status, left);
    const quorum = Math.floor(left.length / 2) + 1;
    if (started < quorum) throw errNotEnoughStarted();
    if (active < quorum) throw errUnhealthy();
  }

  /** Counts started and active members. An active member counts as started, even if its attributes are not in the log yet. */
  #count(status: Status, ids: readonly NodeId[]): { started: number; active: number } {
    const isActive = (id: NodeId) => id === status.id || status.progress[id]?.active === true;
    const started = ids.filter((id) => isActive(id) || this.#member(id)?.meta.boot !== undefined).length;
    return { started, active: ids.filter(isActive).length };
  }

  #newId(): NodeId {
    const { removed = [], meta = {} } = this.#options.consensus.raftStatus()?.config ?? {};
    for (;;) {
      let id = 0n;
      for (const byte of this.#options.randomBytes(8)) id = (id << 8n) | BigInt(byte);
      const text = id.toString();
      if (id !== 0n && !removed.includes(text) && meta[text] === undefined) return text;
    }
  }

  // ---- this member's own attributes

  /** Called at every tick. Publishes this member's attributes until the configuration contains them. */
  tick(): void {
    if (this.#publishing || --this.#publishBackoff > 0) return;
    const { consensus, attributes, onNotice } = this.#options;
    const own = attributes();
    const member = this.#member(consensus.identity.memberId);
    if (own === null || member === undefined || consensus.status().leader === null || consensus.raftStatus() === null) return;
    const { boot, startId: start } = consensus;
    const { diskId, memberId: id } = consensus.identity;
    const published: Published = { ...own, boot, diskId, start };
    if (isPublished(published, member.meta)) return;
    this.#publishing = true;
    this.#sendToLeader({ op: "publish", id, ...published })
      .catch((error: unknown) =>
        onNotice("info", "publishing this member's attributes failed and will be retried", { error: String(error) }),
      )
      .finally(() => {
        this.#publishing = false;
        this.#publishBackoff = PUBLISH_RETRY_TICKS;
      });
  }

  #member(id: NodeId): ConsensusMember | undefined {
    return this.#options.consensus.members().find((member) => member.id === id);
  }

  /** Fails if there are no peers. @param id the member to change @throws QuorateError memberNotFound, unsupported */
  #requireRaft(id?: NodeId): void {
    if (this.#options.consensus.raftStatus() !== null) return;
    if (id !== undefined && this.#member(id) === undefined) throw errMemberNotFound();
    throw errUnsupported("quorate: membership cannot be changed: this runtime does not support peers");
  }
}

/** Changes the attributes of a member without changing its role; null if they are the same. */
function changeOf(member: ConsensusMember, changed: Partial<MemberMeta>, { config }: Status): ConfigChange | null {
  const meta = formatMemberMeta({ ...member.meta, ...changed });
  if (meta === config.meta[member.id]) return null;
  const promote = config.autoPromote?.includes(member.id) === true ? "auto" : "manual";
  return { add: [member.learner ? { id: member.id, meta, as: "learner", promote } : { id: member.id, meta, as: "voter" }] };
}

/** Whether a learner answers the leader, but does not have its log yet. */
function isCatchingUp(id: NodeId, { config, progress }: Status): boolean {
  const one = progress[id];
  return config.learners.includes(id) && one !== undefined && one.active && !one.caughtUp;
}

function checkRequest(value: unknown): MembershipRequest {
  const request = (value ?? {}) as Record<string, unknown>;
  const urls = (list: unknown): boolean => Array.isArray(list) && list.length <= 64 && list.every((url) => typeof url === "string");
  const id = typeof request["id"] === "string" && /^\d{1,20}$/.test(request["id"]);
  const shape = {
    add: () => urls(request["peerUrls"]) && typeof request["learner"] === "boolean",
    remove: () => id,
    update: () => id && urls(request["peerUrls"]),
    promote: () => id,
    publish: () =>
      id &&
      urls(request["peerUrls"]) &&
      urls(request["clientUrls"]) &&
      typeof request["name"] === "string" &&
      Number.isSafeInteger(request["boot"]) &&
      typeof request["diskId"] === "string" &&
      isOptionalCount(request["start"]) &&
      isOptionalCount(request["rules"]),
  }[String(request["op"])];
  if (shape?.() !== true) throw errBadField("membership", "this member does not support this membership request");
  return value as MembershipRequest;
}

function isOptionalCount(value: unknown): boolean {
  return value === undefined || (Number.isSafeInteger(value) && Number(value) >= 0);
}
