/**
 * Calls by etcd's own client for Go, 64 at a time, beside etcd of the same version: the processor time that the server takes for each call,
 * and the rate. The client takes more of a small machine than the server, so the rate is also measured with h2load, which takes little.
 */
import { ETCD_OF_GO, buildGo, etcdProgram } from "../../test/helpers/go-program.ts";
import { runCommand } from "../../test/helpers/run-command.ts";
import type { ServerProcess } from "../../test/helpers/start-server.ts";
import { contenders, withServers } from "../contender.ts";
import { hasH2load } from "../load/h2load.ts";
import { median } from "../load/load-result.ts";
import { requestsOf } from "../load/requests.ts";
import { runLoad } from "../load/run-load.ts";
import { cpuSeconds } from "../metrics-page.ts";
import type { Row, Target } from "../row.ts";
import { GRPC_WORKLOADS, load } from "./grpc.ts";
import type { ThroughputOptions } from "./throughput.ts";

const CONCURRENCY = 64;
const CONNECTIONS = 8;

/** The workloads of grpc.ts, with their names for the client, and how much of etcd's processor time a call may take. */
const KINDS = [
  { kind: "put", cpu: 0.5 },
  { kind: "range", cpu: 0.33 },
  { kind: "txn", cpu: 0.5 },
] as const;
type Kind = (typeof KINDS)[number]["kind"];

interface Measured {
  readonly rate: number;
  /** Processor time of the server for each call. */
  readonly micros: number;
  readonly p99: number;
  /** Rate with h2load, or undefined if that is not installed. */
  readonly light: number | undefined;
}

/** Builds the client and the matching etcd. Returns undefined if that fails. */
async function goContenders(progress: ThroughputOptions["progress"]): Promise<ReturnType<typeof contenders> | undefined> {
  try {
    await buildGo("./load");
    return contenders(await etcdProgram("etcd"));
  } catch (error) {
    progress(`the client for Go is skipped: ${(error as Error).message}`);
    return undefined;
  }
}

/** CPU time per put in the first seconds of a new server, while V8 still compiles, and after a warm-up. */
export async function coldStart({ rounds, seconds, progress }: ThroughputOptions): Promise<Row[]> {
  const list = await goContenders(progress);
  if (list === undefined) return [];
  const results = list.map(() => ({ cold: [] as number[], warm: [] as number[] }));
  for (let round = 0; round < rounds; round++) {
    for (const [n, contender] of list.entries()) {
      await withServers([contender], [], async ([server]) => {
        const puts = async (): Promise<number> => (await runClient(server!, "put", seconds)).micros;
        await cpuSeconds(server!); // the first scrape loads the metrics library
        const [cold, , warm] = [await puts(), await puts(), await puts()];
        results[n]!.cold.push(cold);
        results[n]!.warm.push(warm);
        progress(`cold round ${round} ${contender.name}: ${cold.toFixed(1)} µs per put, warm ${warm.toFixed(1)}`);
      });
    }
  }
  return (["cold", "warm"] as const).map((phase) => {
    const [ours, etcd] = results.map((result) => median(result[phase]));
    const workload = phase === "cold" ? `gRPC put, first ${seconds} s` : `gRPC put, after ${2 * seconds} s`;
    return { workload, measure: "server µs/request", ours: ours!, etcd };
  });
}

export async function goClient({ rounds, seconds, progress }: ThroughputOptions): Promise<Row[]> {
  const list = await goContenders(progress);
  if (list === undefined) return [];
  return withServers(list, [], async (servers) => {
    const requests = requestsOf("put");
    for (const { port } of servers) await runLoad({ port, connections: 16, requests, once: true }, "node");
    const rows: Row[] = [];
    for (const { kind, cpu } of KINDS) {
      const results = list.map((): Measured[] => []);
      // The first round warms up compilers and caches, and is not counted.
      for (let round = 0; round <= rounds; round++) {
        const order = list.map((_, n) => (round % 2 === 0 ? n : list.length - 1 - n));
        for (const n of order) {
          const measured = await measure(servers[n]!, kind, round === 0 ? 1 : seconds);
          if (round === 0) continue;
          results[n]!.push(measured);
          progress(`go ${kind} round ${round} ${list[n]!.name}: ${Math.round(measured.rate)}/s, ${measured.micros.toFixed(1)} µs a call`);
        }
      }
      const compare = (what: string, of: (result: Measured) => number, target?: Target): void => {
        const [ours, etcd] = results.map((some) => median(some.map(of)));
        const workload = `${kind} by etcd's client ${ETCD_OF_GO}, ${CONCURRENCY} at a time`;
        rows.push({ workload, measure: what, ours: ours!, etcd, ...(target && { target }) });
      };
      compare("server µs/request", ({ micros }) => micros, { of: "ratio", atMost: cpu });
      compare("requests/s", ({ rate }) => rate);
      compare("p99 ms", ({ p99 }) => p99);
      if (hasH2load()) compare("requests/s with h2load", ({ light }) => light!, { of: "ratio", atLeast: 2 });
    }
    return rows;
  });
}

async function runClient(server: ServerProcess, kind: Kind, seconds: number): Promise<Omit<Measured, "light">> {
  const before = await cpuSeconds(server);
  const args = [server.url, kind, CONCURRENCY, CONNECTIONS, seconds].map(String);
  const { code, stdout, stderr } = await runCommand(await buildGo("./load"), args);
  if (code !== 0) throw new Error(`the client for Go failed at ${server.name}: ${stderr}`);
  const cpu = (await cpuSeconds(server)) - before;
  const { replies, seconds: took, p99 } = JSON.parse(stdout) as Readonly<Record<"replies" | "seconds" | "p99", number>>;
  return { rate: replies / took, micros: (cpu * 1e6) / replies, p99 };
}

async function measure(server: ServerProcess, kind: Kind, seconds: number): Promise<Measured> {
  const measured = await runClient(server, kind, seconds);
  const workload = GRPC_WORKLOADS.find(({ title }) => title === `gRPC ${kind}`)!;
  const light = hasH2load() ? await load(server, workload, CONCURRENCY, seconds) : undefined;
  return { ...measured, light: light && light.replies / light.seconds };
}
