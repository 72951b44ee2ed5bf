/**
 * 1,000 clients wait for one lock, each on its own connection. Measures the memory per waiter, and the time from a release until the next
 * client gets the lock, over v1 for Quorate and over the v3 gateway for etcd.
 */
import { Agent, request } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import type { ServerProcess } from "../../test/helpers/start-server.ts";
import { contenders, withServers } from "../contender.ts";
import { median } from "../load/load-result.ts";
import { base64 } from "../load/requests.ts";
import { residentMegabytes } from "../resident-memory.ts";
import type { Progress, Row } from "../row.ts";

const WAITERS = 1_000;
const RELEASES = 200;
const SETTLE_MS = 2_000;

interface Side {
  /** Resolves when this client has the lock. */
  acquire(id: number): Promise<void>;
  release(id: number): Promise<void>;
}

/** Clients that wait at one server. */
interface WaitQueue {
  readonly kilobytes: number;
  /** Releases the lock. @returns the milliseconds until the next client has it */
  handOver(): Promise<number>;
}

export async function waiters({ progress }: { readonly progress: Progress }): Promise<Row[]> {
  const list = contenders();
  const agent = new Agent({ keepAlive: true, maxSockets: Infinity });
  return withServers(list, [], async (servers) => {
    try {
      const queues: WaitQueue[] = [];
      for (const [n, server] of servers.entries()) {
        queues.push(await enqueueWaiters(server, (list[n]!.api === "quorate" ? v1 : gateway)(poster(server, agent))));
        progress(`${list[n]!.name}: all clients wait`);
      }
      // Interleaved, because this process gets faster as it warms up.
      const times = queues.map((): number[] => []);
      for (let round = 0; round < RELEASES; round++) for (const [n, queue] of queues.entries()) times[n]!.push(await queue.handOver());
      const [ours, etcd] = times.map(median);
      const workload = `${WAITERS.toLocaleString("en-US")} wait for one lock`;
      return [
        { workload, measure: "memory kB per waiter", ours: queues[0]!.kilobytes, etcd: queues[1]?.kilobytes },
        { workload, measure: "release to next p50 ms", ours: ours!, etcd },
      ];
    } finally {
      agent.destroy();
    }
  });
}

async function enqueueWaiters(server: ServerProcess, side: Side): Promise<WaitQueue> {
  await side.acquire(1);
  await sleep(SETTLE_MS);
  const before = residentMegabytes(server.pid);
  const acquisitions = new Map<number, Promise<void>>();
  // Started one after another, so that their order is known.
  for (let id = 2; id < WAITERS + 2; id++) {
    const acquisition = side.acquire(id);
    acquisition.catch(() => {}); // disconnected at the end
    acquisitions.set(id, acquisition);
    if (id % 20 === 0) await sleep(20);
  }
  await sleep(SETTLE_MS);
  let holder = 1;
  return {
    kilobytes: ((residentMegabytes(server.pid) - before) * 1024) / WAITERS,
    handOver: async () => {
      const next = Promise.race([...acquisitions].map(([id, acquisition]) => acquisition.then(() => id)));
      const begun = performance.now();
      await side.release(holder);
      holder = await next;
      acquisitions.delete(holder);
      return performance.now() - begun;
    },
  };
}

type Post = (method: string, path: string, body?: object) => Promise<void>;

const v1 = (post: Post): Side => ({
  acquire: (id) => post("POST", `/v1/locks/one?id=${id}&ttl=5m&wait=55s`),
  release: (id) => post("DELETE", `/v1/locks/one/${id}`),
});

const gateway = (post: Post): Side => ({
  acquire: async (id) => {
    await post("POST", "/v3/lease/grant", { TTL: "300", ID: String(id) });
    await post("POST", "/v3/lock/lock", { name: base64("one"), lease: String(id) });
  },
  release: (id) => post("POST", "/v3/lock/unlock", { key: base64(`one/${id.toString(16)}`) }),
});

function poster({ port }: ServerProcess, agent: Agent): Post {
  return (method, path, body) =>
    new Promise((resolve, reject) => {
      const text = body === undefined ? "" : JSON.stringify(body);
      const sent = request(
        { host: "127.0.0.1", port, method, path, agent, headers: { "content-length": Buffer.byteLength(text) } },
        (reply) => {
          reply.resume();
          reply.once("end", () => (reply.statusCode! < 400 ? resolve() : reject(new Error(`${method} ${path}: ${reply.statusCode}`))));
        },
      );
      sent.on("error", reject);
      sent.end(text);
    });
}
