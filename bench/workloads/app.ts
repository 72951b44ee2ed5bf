/**
 * The requests that a Hono app on Node serves if each of them calls the store, with authentication and TLS. The app has one client. The
 * load comes from another process, so that the calls do not start together. Only on Linux.
 */
import { withCleanup } from "../cleanup.ts";
import { type AppProcess, appRequest, forkApp } from "../load/app-process.ts";
import type { LoadResult } from "../load/load-result.ts";
import type { Operations } from "../load/production-operations.ts";
import { hasWrk, runLoad } from "../load/run-load.ts";
import { cpuMicroseconds } from "../process-cpu.ts";
import { type Sample, compareInRounds } from "../rounds.ts";
import type { Row } from "../row.ts";
import { startSecuredStores } from "../secured-stores.ts";
import type { ThroughputOptions } from "./throughput.ts";

const CONNECTIONS = 64;

interface System {
  readonly name: string;
  readonly storePid: number;
  readonly app: AppProcess;
}

export function busyApp(options: ThroughputOptions): Promise<Row[]> {
  return withCleanup(async (defer) => {
    const systems: System[] = [];
    for (const { name, pid, newAccess } of await startSecuredStores(defer, options.progress)) {
      systems.push({ name, storePid: pid, app: await forkApp(await newAccess(), defer) });
    }
    const rows: Row[] = [];
    for (const name of ["get", "put", "rate limit", "locked update"] as const) {
      const able = systems.filter(({ app }) => app.operations.includes(name));
      // One round that is not counted warms up the just-in-time compiler.
      for (const system of able) await load(system.app, name, options.seconds);
      rows.push(...(await compareInRounds(`app, ${name}`, able, options, (system) => measure(system, name, options.seconds))));
    }
    return rows;
  });
}

async function measure({ storePid, app }: System, name: keyof Operations, seconds: number): Promise<Sample> {
  const [serverBefore, appBefore] = [cpuMicroseconds(storePid), cpuMicroseconds(app.pid)];
  const result = await load(app, name, seconds);
  if (result.replies === 0) throw new Error(`${name}: the app answered no request in ${seconds} s; is the machine busy?`);
  return {
    "requests/s": result.replies / result.seconds,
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
