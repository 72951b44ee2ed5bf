/**
 * The first part of a clean stop, while the member still serves clients: it fails `/readyz`, hands over leadership, and lets its deliveries
 * finish. Their handlers can still commit through it. It uses no global timers, which the tests of a host program may have faked.
 */
import { performance } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { isReason } from "../core/errors.ts";
import type { Runners } from "../core/leader/create-runners.ts";
import type { NodeId } from "../core/raft/types.ts";
import type { LocalMember } from "./open-member.ts";

/** Limits of the steps. With the grace period of the listeners, they fit into the 30 s that the files in deploy/ allow for a stop. */
export const DRAIN_MS = {
  /** For running deliveries. Less than `HANDOVER_MS.repeat`, after which the next leader repeats them. */
  deliveries: 20_000,
  /** The same, for `close` without `drain`. */
  brief: 2_000,
  /** For a transfer of leadership, during the wait for deliveries. */
  handOver: 2_000,
  /** For the followers to learn of that transfer. */
  followers: 2_000,
  /** For writes in progress, such as the records of abandoned deliveries. */
  writes: 2_000,
};
const POLL_MS = 5;
/** Members that drain at the same time must not pass leadership back and forth indefinitely. */
const HAND_OVERS_MAX = 3;

type DrainedMember = Pick<LocalMember, "replica" | "consensus" | "logger">;

/** The deliveries of all stores of a member. */
export type Deliveries = Pick<Runners, "drain" | "hasDeliveries" | "abandonDeliveries">;

/**
 * Resolves when the member can stop without loss, or the time is over. An idle member only hands over leadership.
 * @param signal ends the wait for deliveries early
 */
export async function drain(member: DrainedMember, deliveries: Deliveries, limitMs: number, signal?: AbortSignal): Promise<void> {
  const { replica, logger } = member;
  const deadlineMs = performance.now() + limitMs;
  const isOver = (): boolean => !deliveries.hasDeliveries() || signal?.aborted === true;
  deliveries.drain();
  if (!isOver()) logger.info(`waiting up to ${limitMs / 1_000} s for running deliveries`);
  // It can be elected again while it waits, such as when its successor stops too.
  for (let count = 1; ; count++) {
    const { term } = replica;
    await handOver(member);
    const leadsAgain = (): boolean => count < HAND_OVERS_MAX && replica.term > term && member.consensus.status().leading;
    await waitUntil(() => isOver() || leadsAgain(), deadlineMs - performance.now());
    if (isOver() || deadlineMs - performance.now() < DRAIN_MS.handOver + DRAIN_MS.followers) break;
  }
  await waitUntil(isOver, deadlineMs - performance.now());
  if (!deliveries.hasDeliveries()) return;
  logger.warn("abandoning the deliveries that are still running; their handlers may succeed, and may be called again");
  deliveries.abandonDeliveries();
  await waitUntil(() => !deliveries.hasDeliveries(), DRAIN_MS.writes);
  if (deliveries.hasDeliveries()) logger.warn("the outcome of some deliveries could not be stored; the next leader will repeat them");
}

/** Resolves when the member has no write in progress, or the time is over. */
export function untilWritesEnd({ replica }: Pick<LocalMember, "replica">): Promise<void> {
  return waitUntil(() => replica.writesInProgress.proposed + replica.writesInProgress.forwarded === 0, DRAIN_MS.writes);
}

/** Resolves when the member has replied to the requests that followers forwarded while it led, or the time is over. */
export async function untilPeersAreAnswered({ replica }: Pick<LocalMember, "replica">): Promise<void> {
  await waitUntil(() => replica.peerRequestsInProgress === 0, DRAIN_MS.writes);
  await new Promise((resolve) => setImmediate(resolve)); // the transport writes its frames then
}

/** If this member leads and another can take over, transfers leadership. New writes wait, and then go to the successor. */
async function handOver(member: DrainedMember): Promise<void> {
  const { replica, consensus } = member;
  if (successorsOf(member).length === 0) return;
  const deadlineMs = performance.now() + DRAIN_MS.handOver;
  replica.holdProposals(true);
  try {
    // The outcome of a write that is pending when leadership ends would be unknown.
    await waitUntil(() => replica.writesInProgress.proposed === 0 || successorsOf(member).length === 0, DRAIN_MS.handOver / 2);
    const [successor] = successorsOf(member);
    if (successor === undefined) return;
    consensus.transferLeadership(successor);
    const hasEnded = (): boolean => {
      const { leading, leader } = consensus.status();
      return leading ? !successorsOf(member).includes(successor) : leader !== null;
    };
    await waitUntil(hasEnded, deadlineMs - performance.now());
  } catch (error) {
    // For example, `move-leader` is in progress. The drain does not depend on who leads.
    member.logger.info({ error: String(error) }, "leadership was not handed over");
  } finally {
    replica.holdProposals(false);
  }
  await untilFollowersKnow(member);
}

/**
 * A follower that has not heard of the successor still forwards writes to this member. If the connection closed under them, their outcome
 * would be unknown. Its first answer shows that it has read what was waiting for it, and the second that what it sent then has arrived.
 */
async function untilFollowersKnow({ replica, consensus, logger }: DrainedMember): Promise<void> {
  const deadlineMs = performance.now() + DRAIN_MS.followers;
  const roundTrip = (id: NodeId): Promise<unknown> =>
    consensus.callPeer(id, {}, Math.max(0, deadlineMs - performance.now())).catch((error: unknown) => error);
  const peers = replica.members().filter(({ id }) => id !== replica.memberId);
  const answers = await Promise.all(peers.map(({ id }) => roundTrip(id).then(() => roundTrip(id))));
  if (answers.some((answer) => isReason(answer, "timeout"))) logger.info("a member has not answered since the transfer of leadership");
}

/** The reachable voters, the most up-to-date one first. Empty unless this member leads. */
function successorsOf({ consensus }: DrainedMember): NodeId[] {
  const status = consensus.raftStatus();
  if (status?.role !== "leader") return [];
  const { config, progress, id } = status;
  const others = config.voters.filter((voter) => voter !== id && progress[voter]?.active === true);
  return others.toSorted((a, b) => progress[b]!.match - progress[a]!.match);
}

async function waitUntil(isDone: () => boolean, limitMs: number): Promise<void> {
  const deadlineMs = performance.now() + limitMs;
  while (!isDone() && performance.now() < deadlineMs) await sleep(POLL_MS);
}
