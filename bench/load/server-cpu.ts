/** Measures the CPU time that servers spend on an operation. Only on Linux. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { connectRedis, hasRedis, startRedis } from "../redis.ts";
import type { ThroughputOptions } from "../workloads/throughput.ts";
import { median } from "./load-result.ts";
import { type PeerOperation, REDIS_SETUP } from "./recipe-operations.ts";

/** Each has one operation in progress at a time. */
export const CLIENTS = 16;
const WARM_UP_SECONDS = 1;

/** A running server with its clients. */
export interface Measured<Operation> {
  readonly name: string;
  readonly pid: number;
  /** How long each operation runs before it is measured. Default: one second. */
  readonly warmUpSeconds?: number;
  readonly clients: readonly ((operation: Operation, n: number) => Promise<unknown>)[];
}

/** @returns the microseconds of each operation, or undefined if Redis is not installed */
export async function redisCosts(operations: readonly PeerOperation[], options: ThroughputOptions): Promise<number[] | undefined> {
  if (!hasRedis()) {
    options.progress("redis-server is not installed, so Redis is skipped");
    return undefined;
  }
  const server = await startRedis();
  try {
    const connections = await Promise.all(Array.from({ length: CLIENTS }, () => connectRedis(server.port)));
    await connections[0]!.send(...REDIS_SETUP);
    const clients = connections.map((redis) => (operation: PeerOperation, n: number) => operation.redis(redis, n));
    const [costs] = await costsOf(operations, [{ name: "Redis", pid: server.pid, clients }], options);
    for (const connection of connections) connection.close();
    return costs;
  } finally {
    await server.stop();
  }
}

/** @returns for each server, the microseconds of each operation */
export async function costsOf<Operation extends PeerOperation>(
  operations: readonly Operation[],
  servers: readonly Measured<Operation>[],
  { rounds, seconds, progress }: ThroughputOptions,
): Promise<number[][]> {
  const ticksPerSecond = Number(execFileSync("getconf", ["CLK_TCK"], { encoding: "utf8" }));
  const samples = servers.map(() => operations.map((): number[] => []));
  let uses = 0;
  // Each round has all operations, so that a change in the machine's speed affects the put as well.
  for (let round = 0; round <= rounds; round++) {
    for (const [at, operation] of operations.entries()) {
      for (const [side, { name, pid, clients, warmUpSeconds = WARM_UP_SECONDS }] of servers.entries()) {
        const [ticksBefore, usesBefore] = [cpuTicks(pid), uses];
        const until = performance.now() + 1_000 * (round === 0 ? warmUpSeconds : seconds);
        const loops = clients.map(async (use) => {
          while (performance.now() < until) await use(operation, ++uses);
        });
        await Promise.all(loops);
        if (round === 0) continue;
        const microseconds = ((cpuTicks(pid) - ticksBefore) * 1e6) / ticksPerSecond / (uses - usesBefore);
        progress(`${operation.title} round ${round} ${name}: ${Math.round(microseconds)} µs`);
        samples[side]![at]!.push(microseconds);
      }
    }
  }
  return samples.map((all) => all.map(median));
}

/** User and system time of all threads: fields 14 and 15 of proc_pid_stat(5). The second field is a name, which may contain spaces. */
function cpuTicks(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  const [user, system] = stat
    .slice(stat.lastIndexOf(")") + 2)
    .split(" ")
    .slice(11);
  return Number(user) + Number(system);
}
