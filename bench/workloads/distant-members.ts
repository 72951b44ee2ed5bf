/** Three members with a delay between them, and none to their clients. The latency of a call shows how many round trips it needs. */
import { equal } from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { type Defer, withCleanup } from "../cleanup.ts";
import { type Contender, contenders } from "../contender.ts";
import { awayFrom } from "../load/distance.ts";
import { latencies, median } from "../load/load-result.ts";
import { CALL_NAMES, type CallName, type MemberCalls, NAMESPACE, etcdMembers, quorateMembers } from "../load/member-calls.ts";
import { metric, readMetrics } from "../metrics-page.ts";
import { type Sample, compareInRounds } from "../rounds.ts";
import type { Row } from "../row.ts";
import type { ThroughputOptions } from "./throughput.ts";

/** Several times the processing time of a call, even without optimized code. */
const ROUND_TRIP_MS = 50;
const CALLS_PER_ROUND = 7;
/** Lets the previous call reach all members, so that the next one does not wait for it. */
const PAUSE_MS = 1.5 * ROUND_TRIP_MS;
/** The calls start on schedule, so those at different members overlap. */
const SHARED_LIMIT = { calls: 300, intervalMs: 50 };

interface System {
  readonly name: string;
  /** The leader first. */
  readonly members: readonly MemberCalls[];
  /** @throws AssertionError if another member has become the leader */
  checkLeader(): Promise<void>;
}

/** Takes about two minutes with three rounds. */
export function distantMembers(options: ThroughputOptions): Promise<Row[]> {
  return withCleanup(async (defer) => {
    const systems: System[] = [];
    for (const contender of contenders()) systems.push(await start(contender, defer));
    const rows: Row[] = [];
    for (const name of CALL_NAMES) {
      const able = systems.filter(({ members }) => name in members[0]!.timed);
      if (able.length > 0)
        rows.push(...(await compareInRounds(`distant members, ${name}`, able, options, (system) => measure(system, name))));
    }
    const withLimits = systems.filter(({ members }) => members[0]!.takeShared !== undefined);
    if (withLimits.length === 0) return rows;
    // Only one round, because a median of rounds could hide denied calls.
    return [...rows, ...(await compareInRounds("distant members, shared rate limit", withLimits, { ...options, rounds: 1 }, sharedLimit))];
  });
}

async function start(contender: Contender, defer: Defer): Promise<System> {
  const isEtcd = contender.api === "etcd";
  const cluster = await contender.startCluster({
    flags: isEtcd ? [] : [`--namespaces=${NAMESPACE}`],
    async advertise({ peerUrl }) {
      const distance = await awayFrom(Number(new URL(peerUrl).port), ROUND_TRIP_MS);
      defer(() => distance.close());
      return distance.url;
    },
  });
  defer(() => cluster.stop());
  const { url: leaderUrl } = cluster.member(await cluster.untilLeader());
  const urls = [leaderUrl, ...cluster.urls.filter((url) => url !== leaderUrl)];
  return {
    name: contender.name,
    members: await (isEtcd ? etcdMembers : quorateMembers)(urls),
    checkLeader: async () =>
      equal(metric(await readMetrics(leaderUrl), "etcd_server_is_leader"), 1, "the leader has changed; is the machine busy?"),
  };
}

async function measure(system: System, name: CallName): Promise<Sample> {
  const medianAt = async (member: MemberCalls): Promise<number> => {
    const latenciesMs: number[] = [];
    while (latenciesMs.length < CALLS_PER_ROUND) {
      await sleep(PAUSE_MS);
      latenciesMs.push(await member.timed[name]!());
    }
    return median(latenciesMs);
  };
  const [leader, follower] = system.members;
  const sample = { "ms at the leader": await medianAt(leader!), "ms at a follower": await medianAt(follower!) };
  await system.checkLeader();
  return sample;
}

/** Calls the members in turn, as a load balancer does. */
async function sharedLimit({ members }: System): Promise<Sample> {
  const { calls, intervalMs } = SHARED_LIMIT;
  const latenciesMs = new Float32Array(calls);
  let denied = 0;
  const take = async (n: number): Promise<void> => {
    await sleep(n * intervalMs);
    const startMs = performance.now();
    if (!(await members[n % members.length]!.takeShared!())) denied++;
    latenciesMs[n] = performance.now() - startMs;
  };
  await Promise.all(Array.from({ length: calls }, (_, n) => take(n)));
  const { p50, p99 } = latencies(latenciesMs);
  return { denied, "median ms": p50, "p99 ms": p99 };
}
