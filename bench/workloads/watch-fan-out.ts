/** Measures how many events per second reach the clients of many watch streams on one prefix, for 1,000 puts. */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { contenders, withServers } from "../contender.ts";
import { median } from "../load/load-result.ts";
import { putRequest, valueOf } from "../load/requests.ts";
import { runLoad } from "../load/run-load.ts";
import type { WatchOrder, WatchResult } from "../load/watch-streams.ts";
import { threadsCpuMs } from "../process-cpu.ts";
import type { Progress, Row, Target } from "../row.ts";

const PUTS = 1_000;
const CONNECTIONS = 64;
const TIMEOUT_MS = 60_000;

const cpuMsOf = (pid: number): number => (process.platform === "linux" ? threadsCpuMs(pid) : Number.NaN);

interface FanOut {
  readonly title: string;
  readonly protocol: WatchOrder["protocol"];
  readonly streams: number;
  readonly target?: Target;
}

export const JSON_FAN_OUTS: readonly FanOut[] = [
  { title: "100 watch streams", protocol: "json", streams: 100, target: { of: "ratio", atLeast: 3 } },
];
/** A case with this many gRPC streams. */
export const grpcFanOut = (streams: number): FanOut => ({
  title: `gRPC watch, ${streams} ${streams === 1 ? "stream" : "streams"}`,
  protocol: "grpc",
  streams,
});

export async function watchFanOut(
  fanOuts: readonly FanOut[],
  options: { readonly rounds: number; readonly progress: Progress },
): Promise<Row[]> {
  const list = contenders();
  return withServers(list, [], async (servers) => {
    const rows: Row[] = [];
    for (const [at, one] of fanOuts.entries()) {
      const rates = servers.map((): number[] => []);
      for (let round = 0; round <= options.rounds; round++) {
        for (const [n, server] of servers.entries()) {
          const cpuMsBefore = cpuMsOf(server.pid);
          const { events, seconds } = await fanOut(server.port, one, `/watched/${at}-${round}/`);
          if (round === 0) continue;
          rates[n]?.push(events / seconds);
          const cpu = `${((1_000 * (cpuMsOf(server.pid) - cpuMsBefore)) / events).toFixed(2)} µs of server CPU per event`;
          options.progress(`${one.title} round ${round} ${list[n]?.name}: ${Math.round(events / seconds)} events/s, ${cpu}`);
        }
      }
      const [ours, etcd] = rates.map(median);
      const row = { workload: `${one.title} × ${PUTS} puts`, measure: "events/s", ours: ours!, etcd };
      rows.push(one.target === undefined ? row : { ...row, target: one.target });
    }
    return rows;
  });
}

/** @param prefix unique, so that rounds do not get each other's events */
async function fanOut(port: number, { protocol, streams }: FanOut, prefix: string): Promise<WatchResult> {
  const order: WatchOrder = { protocol, port, streams, prefix, prefixEnd: `${prefix.slice(0, -1)}0`, events: PUTS };
  const child = spawn(process.execPath, [join(import.meta.dirname, "..", "load", "watch-streams.ts")], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  const timer = setTimeout(() => child.kill("SIGKILL"), TIMEOUT_MS);
  let text = "";
  let onReady: () => void = () => {};
  const ready = new Promise<void>((resolve) => (onReady = resolve));
  const ended = new Promise<number | null>((resolve, reject) => {
    child.once("error", reject);
    child.once("close", resolve);
  });
  child.stdout.on("data", (chunk: Buffer) => {
    text += chunk.toString("latin1");
    if (text.startsWith("ready\n")) onReady();
  });
  child.stdin.end(JSON.stringify(order));
  try {
    await Promise.race([ready, ended]);
    const requests = Array.from({ length: PUTS }, (_, n) => putRequest(`${prefix}${n}`, valueOf(n)));
    await runLoad({ port, connections: CONNECTIONS, requests, once: true }, "node");
    const code = await ended;
    if (code !== 0) throw new Error(`the watching process ended with ${code ?? "a signal: not all events arrived"}: ${text}`);
    return JSON.parse(text.slice("ready\n".length)) as WatchResult;
  } finally {
    clearTimeout(timer);
    child.kill("SIGKILL");
  }
}
