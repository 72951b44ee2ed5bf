/** State of the cluster. Each member is polled separately, to detect unreachable ones. */
import { errNoLeader, isQuorateError } from "../../../core/errors.ts";
import { isTransient } from "../../../core/recipes/retry.ts";
import { MEMBER_LIST, addressesOf, v3Read, updateReachable, lastMemberPoll, send } from "../../api.ts";
import { STORE } from "../../base.ts";
import { token } from "../../state.ts";
import { SharedPoll } from "../shared-poll.ts";
import { type Polled, usePoll } from "../poll.ts";

const EVERY_MS = 1_000;
/** Time after which the page shows what is known, even if some members have not responded yet. */
const PARTIAL_RESULT_MS = 700;
/** Timeout after which a member counts as down. Long enough for a slow member. */
const DOWN_MS = 2_500;
const NO_LEADER = errNoLeader().message;
/** With `?serializable`, a password is accepted, which is all that a user has who signed in without a leader. */
const STATUS = v3Read("maintenance/status?serializable");

export interface MemberInfo {
  readonly ID: string;
  readonly name?: string;
  readonly clientURLs?: readonly string[];
  readonly isLearner?: boolean;
}

export interface Status {
  readonly header: { readonly member_id: string; readonly revision?: string };
  readonly version: string;
  readonly dbSize?: string;
  readonly isLearner?: boolean;
  readonly leader?: string;
  readonly raftTerm?: string;
  readonly raftIndex?: string;
  /** Errors of the member, and the alarms of all members as text. Every member reports every alarm. */
  readonly errors?: readonly string[];
}

export type Role = "leader" | "follower" | "learner" | "no leader" | "down";

export interface MemberState {
  readonly id: string;
  readonly name: string;
  /** Advertised client URLs. */
  readonly urls: readonly string[];
  /** URLs that this page uses. */
  readonly endpoints: readonly string[];
  readonly role: Role;
  /** Also known while it is down. Learners do not count for the quorum. */
  readonly isLearner: boolean;
  /** undefined: the member did not respond. */
  readonly status: Status | undefined;
  /** Number of log entries the member is missing. undefined: it did not respond. */
  readonly behind: number | undefined;
  /** Errors that the member reports, without alarms. */
  readonly problems: readonly string[];
}

export interface Alarm {
  readonly memberID: string;
  readonly alarm: string;
}

export interface ClusterState {
  readonly members: readonly MemberState[];
  readonly alarms: readonly Alarm[];
  readonly term: number;
}

/** State of the cluster, updated every second. */
export function useCluster(): Polled<ClusterState> {
  return usePoll(pollShared, EVERY_MS);
}

const sharedPoll = new SharedPoll<ClusterState>();

async function pollShared(signal: AbortSignal): Promise<ClusterState> {
  const state = await sharedPoll.get(`cluster ${STORE} ${token.value}`, readCluster, signal);
  const reachable = state.members.flatMap(({ endpoints, status }) =>
    status === undefined ? [] : [{ urls: endpoints, leader: status.leader, isLearner: status.isLearner }],
  );
  updateReachable(reachable);
  Object.assign(lastMemberPoll, { ms: performance.now(), count: reachable.length });
  return state;
}

/** Last status of each member by ID, and members with a request in progress. */
const statusOf = new Map<string, Status>();
const pending = new Set<string>();

async function readStatus(ID: string, at: string | undefined, signal: AbortSignal): Promise<void> {
  if (at === undefined || pending.has(ID)) return;
  pending.add(ID);
  try {
    statusOf.set(ID, await send<Status>({ ...STATUS, at }, AbortSignal.any([signal, AbortSignal.timeout(DOWN_MS)])));
  } catch {
    if (!signal.aborted) statusOf.delete(ID); // the member is shown as down
  } finally {
    pending.delete(ID);
  }
}

/** The last member list. It is still shown during an election, when the cluster cannot return one. */
let lastMembers: readonly MemberInfo[] = [];

async function readCluster(signal: AbortSignal): Promise<ClusterState> {
  const waitMs = lastMembers.length === 0 ? DOWN_MS : PARTIAL_RESULT_MS;
  const soon = AbortSignal.any([signal, AbortSignal.timeout(waitMs)]);
  const listed = send<{ readonly members: readonly MemberInfo[] }>(MEMBER_LIST, soon).catch((error: unknown) => {
    // A permanent error, such as an expired session, also fails the status requests. After a timeout, other members may respond.
    if (lastMembers.length === 0 || (isQuorateError(error) && !isTransient(error))) throw error;
    return { members: lastMembers };
  });
  listed.catch(() => {}); // it is awaited later
  const infos = lastMembers.length > 0 ? lastMembers : (await listed).members;
  const late = new Promise((resolve) => setTimeout(resolve, waitMs));
  await Promise.race([late, Promise.all(infos.map((member) => readStatus(member.ID, addressesOf(member, infos)[0], signal)))]);
  ({ members: lastMembers } = await listed);
  const statuses = infos.map(({ ID }) => statusOf.get(ID));
  if (statuses.every((status) => status === undefined)) throw new Error("No member is responding.");
  const term = Math.max(0, ...statuses.map((status) => Number(status?.raftTerm ?? 0)));
  const index = Math.max(0, ...statuses.map((status) => Number(status?.raftIndex ?? 0)));
  const states = infos.map((member, at): MemberState => {
    const status = statuses[at];
    return {
      id: member.ID,
      name: member.name || "(not started yet)",
      urls: member.clientURLs ?? [],
      endpoints: addressesOf(member, infos),
      role: roleOf(status, term),
      // The member list shows a new voter as a voter, but it cannot vote until it has started and caught up.
      isLearner: status === undefined ? member.isLearner === true || !member.name : status.isLearner === true,
      status,
      behind: status === undefined ? undefined : index - Number(status.raftIndex ?? 0),
      // Every page already reports a missing leader.
      problems: (status?.errors ?? []).filter((error) => alarmIn(error).length === 0 && error !== NO_LEADER),
    };
  });
  const errors = new Set(statuses.flatMap((status) => status?.errors ?? []));
  return { members: states.toSorted((a, b) => (a.name < b.name ? -1 : 1)), alarms: [...errors].flatMap(alarmIn), term };
}

function alarmIn(error: string): Alarm[] {
  const [, memberID, alarm] = /^memberID:(\d+) alarm:(\w+)/.exec(error) ?? [];
  return memberID === undefined || alarm === undefined ? [] : [{ memberID, alarm }];
}

/** A former leader may still claim leadership, but only in an older term. */
function roleOf(status: Status | undefined, term: number): Role {
  if (status === undefined) return "down";
  if (status.leader === status.header.member_id && Number(status.raftTerm) === term) return "leader";
  if (status.isLearner === true) return "learner";
  return (status.leader ?? "0") === "0" ? "no leader" : "follower";
}
