/**
 * 100,000 keys of 256 bytes, written one by one: the memory of the server afterwards and when it is idle, and the time from kill -9 until
 * it answers a linearizable read again.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type Defer, withCleanup } from "../cleanup.ts";
import { contenders, type Contender } from "../contender.ts";
import { median } from "../load/load-result.ts";
import { keyOf, putRequest, valueOf } from "../load/requests.ts";
import { runLoad } from "../load/run-load.ts";
import { residentMegabytes } from "../resident-memory.ts";
import type { Progress, Row } from "../row.ts";
import type { ServerProcess } from "../../test/helpers/start-server.ts";

const KEYS = 100_000;
const CONNECTIONS = 64;
/** Time for the server to release buffers. */
const SETTLE_MS = 12_000;
/** Quorate and the Go runtime both collect the garbage of an idle process after two minutes. */
const IDLE_MS = 150_000;
/** Number of times that each server is killed. */
const RESTARTS = 3;

interface Measured {
  readonly megabytes: number;
  readonly idleMegabytes: number;
  readonly readyMs: number;
}

export async function memoryAndRestart(options: { readonly progress: Progress }): Promise<Row[]> {
  const [ours, etcd] = await withCleanup((defer) => measureAll(defer, options.progress));
  if (ours === undefined) throw new Error("nothing was measured");
  const workload = `${KEYS.toLocaleString("en-US")} keys of 256 B`;
  return [
    { workload, measure: "memory MB", ours: ours.megabytes, etcd: etcd?.megabytes, target: { of: "ratio", atMost: 2 } },
    { workload, measure: "idle MB", ours: ours.idleMegabytes, etcd: etcd?.idleMegabytes },
    { workload, measure: "kill -9 to ready ms", ours: ours.readyMs, etcd: etcd?.readyMs, target: { of: "ratio", atMost: 1 } },
  ];
}

/** The servers are loaded in turn, and their idle times overlap. */
async function measureAll(defer: Defer, progress: Progress): Promise<Measured[]> {
  const requests = Array.from({ length: KEYS }, (_, n) => putRequest(keyOf(n), valueOf(n)));
  const loaded: { contender: Contender; server: ServerProcess; megabytes: number; idleAtMs: number }[] = [];
  for (const contender of contenders()) {
    const server = await contender.start();
    defer(() => server.stop());
    await runLoad({ port: server.port, connections: CONNECTIONS, requests, once: true }, "node");
    const idleAtMs = performance.now() + IDLE_MS;
    await sleep(SETTLE_MS);
    loaded.push({ contender, server, megabytes: residentMegabytes(server.pid), idleAtMs });
  }
  const measured: Measured[] = [];
  for (const { contender, server, megabytes, idleAtMs } of loaded) {
    await sleep(Math.max(0, idleAtMs - performance.now()));
    const idleMegabytes = residentMegabytes(server.pid);
    measured.push({ megabytes, idleMegabytes, readyMs: await medianRestartMs(contender, server) });
    progress(`memory and restart ${contender.name}: ${JSON.stringify(measured.at(-1))}`);
  }
  return measured;
}

async function medianRestartMs(contender: Contender, running: ServerProcess): Promise<number> {
  let server = running;
  try {
    const times: number[] = [];
    for (let n = 0; n < RESTARTS; n++) {
      await server.kill("SIGKILL");
      const begun = performance.now();
      server = await contender.start(server, { waitReady: false });
      await server.untilReady(120_000);
      times.push(performance.now() - begun);
      await checkAllThere(server);
    }
    return median(times);
  } finally {
    await server.stop();
  }
}

async function checkAllThere(server: ServerProcess): Promise<void> {
  const body = JSON.stringify({ key: "AA==", range_end: "AA==", count_only: true });
  const reply = (await (await fetch(`${server.url}/v3/kv/range`, { method: "POST", body })).json()) as { count?: string };
  if (Number(reply.count) !== KEYS) throw new Error(`${server.name} has ${reply.count} of ${KEYS} keys after a restart`);
}
