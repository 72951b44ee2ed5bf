/**
 * The requests that a Hono app on Node serves if each of them calls the store, with authentication and TLS. The app has one client. The
 * load comes from another process, so that the calls do not start together. Only on Linux.
 */
import { withCleanup } from "../cleanup.ts";
import { type LoadedSystem, RATE, compareColdAndWarm } from "../cold-and-warm.ts";
import { type AppProcess, appRequest, forkApp } from "../load/app-process.ts";
import type { LoadResult } from "../load/load-result.ts";
import type { Operations } from "../load/production-operations.ts";
import { hasWrk, runLoad } from "../load/run-load.ts";
import { cpuMicroseconds } from "../process-cpu.ts";
import type { Sample } from "../rounds.ts";
import type { Row } from "../row.ts";
import { startSecuredStores } from "../secured-stores.ts";
import type { ThroughputOptions } from "./throughput.ts";

const CONNECTIONS = 64;
/** Two operations have enough systems to fill the idle minute of each with the rounds of the others. */
const GROUPS = [
  ["get", "put"],
  ["rate limit", "locked update"],
] as const;
/** The sustained rate, as a multiple of etcd's. */
const RATE_TARGETS: Readonly<Record<string, number>> = { "app, get": 3, "app, put": 2.5, "app, locked update": 2.5 };

/** Takes about ten minutes with three rounds of three seconds. */
export async function busyApp(options: ThroughputOptions): Promise<Row[]> {
  const rows: Row[] = [];
  for (const group of GROUPS) rows.push(...(await compareOperations(group, options)));
  return rows.map((row) => {
    const atLeast = row.measure === RATE ? RATE_TARGETS[row.workload] : undefined;
    return atLeast === undefined ? row : { ...row, target: { of: "ratio", atLeast } };
  });
}

function compareOperations(operations: readonly (keyof Operations)[], options: ThroughputOptions): Promise<Row[]> {
  return withCleanup(async (defer) => {
    const systems: LoadedSystem[] = [];
    // Each operation has its own stores and apps. Operations share most of their code, so one would warm up the next.
    for (const operation of operations) {
      // Reads wait for no sync, and are faster without a pipeline.
      const isPipelined = operation !== "get";
      for (const { name, pid, newAccess } of await startSecuredStores(defer, options.progress)) {
        const app = await forkApp({ ...(await newAccess()), isPipelined }, defer);
        if (!app.operations.includes(operation)) continue;
        systems.push({ workload: `app, ${operation}`, name, load: (seconds) => measure(pid, app, operation, seconds) });
      }
    }
    return compareColdAndWarm(systems, options);
  });
}

async function measure(storePid: number, app: AppProcess, name: keyof Operations, seconds: number): Promise<Sample> {
  const [serverBefore, appBefore] = [cpuMicroseconds(storePid), cpuMicroseconds(app.pid)];
  const result = await load(app, name, seconds);
  if (result.replies === 0) throw new Error(`${name}: the app answered no request in ${seconds} s; is the machine busy?`);
  return {
    [RATE]: result.replies / result.seconds,
    "median ms": result.p50,
    "server CPU µs": (cpuMicroseconds(storePid) - serverBefore) / result.replies,
    "app CPU µs": (cpuMicroseconds(app.pid) - appBefore) / result.replies,
  };
}

async function load(app: AppProcess, name: keyof Operations, seconds: number): Promise<LoadResult> {
  const order = { port: app.port, connections: CONNECTIONS, requests: [appRequest(name)], seconds };
  const result = await runLoad(order, hasWrk() ? "wrk" : "node");
  await app.idle();
  return result;
}
