/**
 * The processor time that a server spends on one use of each recipe, also as a multiple of its own put: Quorate, etcd, and Redis with
 * `appendfsync always`. Only on Linux.
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { Agent, type IncomingMessage, request } from "node:http";
import { text } from "node:stream/consumers";
import { contenders, withServers } from "../contender.ts";
import { median } from "../load/load-result.ts";
import { RECIPE_OPERATIONS, REDIS_SETUP, type RecipeOperation, type Send } from "../load/recipe-operations.ts";
import { connectRedis, hasRedis, startRedis } from "../redis.ts";
import type { Row } from "../row.ts";
import type { ThroughputOptions } from "./throughput.ts";

const CLIENTS = 16;
const WARM_UP_SECONDS = 1;

/** A running server with its clients. */
interface Measured {
  readonly name: string;
  readonly pid: number;
  readonly clients: readonly ((operation: RecipeOperation, n: number) => Promise<unknown>)[];
}

export async function recipeCpu(options: ThroughputOptions): Promise<Row[]> {
  const list = contenders();
  if (list.length === 1) options.progress("etcd is not installed, so its recipes are skipped");
  const [ours, etcd] = await withServers(list, [], async (servers) => {
    const agent = new Agent({ keepAlive: true });
    const measured = servers.map(({ pid, port }, at): Measured => {
      const [{ name, api }, send] = [list[at]!, senderTo(port, agent)];
      return { name, pid, clients: Array.from({ length: CLIENTS }, () => (operation, n) => operation[api](send, n)) };
    });
    return costsOf(measured, options).finally(() => agent.destroy());
  });
  const redis = await redisCosts(options);
  return RECIPE_OPERATIONS.flatMap(({ title, putsMax }, at): Row[] => {
    const workload = `${title}, ${CLIENTS} clients`;
    const inPuts = (costs: readonly number[]): number => costs[at]! / costs[0]!;
    const target = putsMax !== undefined && { target: { of: "ours", atMost: putsMax } as const };
    return [
      { workload, measure: "CPU µs", ours: ours![at]!, etcd: etcd?.[at] },
      { workload, measure: "÷ put", ours: inPuts(ours!), etcd: etcd && inPuts(etcd), ...target },
      ...(redis === undefined
        ? []
        : [
            { workload, measure: "Redis CPU µs", ours: redis[at]!, etcd: undefined },
            { workload, measure: "Redis ÷ put", ours: inPuts(redis), etcd: undefined },
          ]),
    ];
  });
}

async function redisCosts(options: ThroughputOptions): Promise<number[] | undefined> {
  if (!hasRedis()) {
    options.progress("redis-server is not installed, so Redis is skipped");
    return undefined;
  }
  const server = await startRedis();
  try {
    const connections = await Promise.all(Array.from({ length: CLIENTS }, () => connectRedis(server.port)));
    await connections[0]!.send(...REDIS_SETUP);
    const clients = connections.map((redis) => (operation: RecipeOperation, n: number) => operation.redis(redis, n));
    const [costs] = await costsOf([{ name: "Redis", pid: server.pid, clients }], options);
    for (const connection of connections) connection.close();
    return costs;
  } finally {
    await server.stop();
  }
}

/** @returns for each server, the microseconds of each operation */
async function costsOf(servers: readonly Measured[], { rounds, seconds, progress }: ThroughputOptions): Promise<number[][]> {
  const ticksPerSecond = Number(execFileSync("getconf", ["CLK_TCK"], { encoding: "utf8" }));
  const samples = servers.map(() => RECIPE_OPERATIONS.map((): number[] => []));
  let uses = 0;
  // Each round has all operations, so that a change in the machine's speed affects the put as well.
  for (let round = 0; round <= rounds; round++) {
    for (const [at, operation] of RECIPE_OPERATIONS.entries()) {
      for (const [side, { name, pid, clients }] of servers.entries()) {
        const [ticksBefore, usesBefore] = [cpuTicks(pid), uses];
        const until = performance.now() + 1_000 * (round === 0 ? WARM_UP_SECONDS : seconds);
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

function senderTo(port: number, agent: Agent): Send {
  const headers = { "quorate-secret": "the secret of all instances" };
  return async <T>(method: string, path: string, body: string | object = ""): Promise<T> => {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const sent = request({ host: "127.0.0.1", port, method, path, agent, headers }, resolve).on("error", reject);
      sent.end(typeof body === "string" ? body : JSON.stringify(body));
    });
    const content = await text(response);
    if (response.statusCode! >= 300) throw new Error(`${method} ${path}: ${response.statusCode} ${content}`);
    return (content === "" ? undefined : JSON.parse(content)) as T;
  };
}
