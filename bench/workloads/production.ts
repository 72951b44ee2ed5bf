/**
 * Separate clients, which cannot batch their calls, with authentication and TLS. Each store is called through its usual JavaScript client, whose CPU
 * time is reported too, because a client can limit the rate. Only on Linux.
 */
import { withCleanup } from "../cleanup.ts";
import { median } from "../load/load-result.ts";
import { KEYS, type Operations } from "../load/production-operations.ts";
import { cpuMicroseconds } from "../process-cpu.ts";
import { type Sample, compareInRounds } from "../rounds.ts";
import type { Row } from "../row.ts";
import { openClient } from "../secured-clients.ts";
import { startSecuredStores } from "../secured-stores.ts";
import type { ThroughputOptions } from "./throughput.ts";

const CALLERS = 16;
/** The just-in-time compiler needs some thousand calls of each kind, in Quorate and in every client. */
const WARM_UP = { calls: 5_000, seconds: 4 };

interface Load {
  readonly name: string;
  readonly pid: number;
  readonly clients: readonly Operations[];
}

export function production(options: ThroughputOptions): Promise<Row[]> {
  return withCleanup(async (defer) => {
    const stores: Load[] = [];
    for (const { name, pid, newAccess } of await startSecuredStores(defer, options.progress)) {
      const clients: Operations[] = [];
      while (clients.length < CALLERS) clients.push(await openClient(await newAccess(), defer));
      stores.push({ name, pid, clients });
    }
    // This writes every key, and warms up the code that all operations share.
    for (const store of stores) await measure(store, "put", { calls: 5 * KEYS });
    const { seconds } = options;
    const rows: Row[] = [];
    for (const name of ["put", "get", "lock + release", "locked update", "rate limit"] as const) {
      const able = stores.filter(({ clients }) => name in clients[0]!);
      for (const store of able) await measure(store, name, WARM_UP);
      rows.push(...(await compareInRounds(`${name}, ${CALLERS} callers`, able, options, (store) => measureWarm(store, name, seconds))));
    }
    for (const name of ["put", "get"] as const) {
      const alone = await compareInRounds(`${name}, 1 caller`, stores, options, (store) =>
        measureWarm({ ...store, clients: store.clients.slice(0, 1) }, name, seconds),
      );
      rows.push(...alone.filter((row) => row.measure === "median ms"));
    }
    return rows;
  });
}

/** A store is idle while the others run, and V8 can discard optimized code in that time. */
async function measureWarm(store: Load, name: keyof Operations, seconds: number): Promise<Sample> {
  await measure(store, name, WARM_UP);
  return measure(store, name, { seconds });
}

/** Each client repeats the operation until one of the limits is reached. */
async function measure({ pid, clients }: Load, name: keyof Operations, { calls = Infinity, seconds = Infinity }): Promise<Sample> {
  const latenciesMs: number[] = [];
  const [serverBefore, clientBefore, startMs] = [cpuMicroseconds(pid), process.cpuUsage(), performance.now()];
  let count = 0;
  const loops = clients.map(async (client) => {
    while (count < calls && performance.now() < startMs + 1_000 * seconds) {
      const calledMs = performance.now();
      await client[name]!(count++);
      latenciesMs.push(performance.now() - calledMs);
    }
  });
  await Promise.all(loops);
  const { user, system } = process.cpuUsage(clientBefore);
  return {
    "operations/s": (1_000 * count) / (performance.now() - startMs),
    "median ms": median(latenciesMs),
    "server CPU µs": (cpuMicroseconds(pid) - serverBefore) / count,
    "client CPU µs": (user + system) / count,
  };
}
