/**
 * How far a call is from the least that Node needs for it (load/floor-server.ts). 16 callers, each with its own scoped token, TLS connection
 * and one call in progress. The SDK is compared with a bare socket, both at the floor server. Only on Linux.
 */
import { fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { connect } from "../../client/all.ts";
import { freePort } from "../../test/support/host/free-port.ts";
import { tempDir } from "../../test/support/host/temp-dir.ts";
import { type Defer, withCleanup } from "../cleanup.ts";
import type { FloorSetup } from "../load/floor-server.ts";
import { KEYS } from "../load/production-operations.ts";
import { type BareCaller, type Recording, type SdkCall, bareCaller, record } from "../load/recorded-calls.ts";
import { threadsCpuMs } from "../process-cpu.ts";
import { compareInRounds, medianRows } from "../rounds.ts";
import type { Row } from "../row.ts";
import { startSecuredQuorates } from "../secured-stores.ts";
import type { ThroughputOptions } from "./throughput.ts";

const CALLERS = 16;
const CALLS_PER_SECOND = 2_000;
/** The just-in-time compiler needs this many calls of each kind. */
const WARM_UP_CALLS = 6_000;
const COLD_CALLS = 2_000;
const VALUE = "v".repeat(100);
const GRANTS = ["kv:key*:read,write", "limits:*:take", "locks:lock*:acquire", "counters:*:add", "queues:*:put"];

interface Case {
  readonly call: SdkCall;
  /** Whether its floor is that of a read. */
  readonly isRead?: true;
  /** Of its replies. Default: 2xx. */
  readonly statuses?: RegExp;
}

const CASES = {
  put: { call: (q, n) => q.kv.put(`key${n % KEYS}`, VALUE) },
  get: { call: (q, n) => q.kv.get(`key${n % KEYS}`), isRead: true },
  "rate limit": { call: (q, n) => q.limiter("api", { limit: 100_000, per: "1h", timeout: "20s" }).take(`key${n % KEYS}`) },
  "refused rate limit": {
    call: (q, n) => q.limiter("one", { limit: 1, per: "1h", timeout: "20s" }).take(`key${n % KEYS}`),
    isRead: true,
    statuses: /200|429/,
  },
  "counter add": { call: (q, n) => q.counter(`key${n % KEYS}`).add(1n) },
  "add to one counter": { call: (q) => q.counter("hot").add(1n) },
  enqueue: { call: (q, n) => q.queue(`key${n % KEYS}`).put(VALUE) },
  "lock + release": { call: async (q, n) => (await q.lock(`lock${n}`)).release() },
} as const satisfies Record<string, Case>;

interface Server {
  readonly name: string;
  readonly pid: number;
  readonly callers: readonly BareCaller[];
}

let count = 0;

export function callFloor(options: ThroughputOptions & { readonly only: string }): Promise<Row[]> {
  return withCleanup(async (defer) => {
    const { stores, cert, key } = await startSecuredQuorates(GRANTS, defer);
    const members: (Server & { readonly url: string; readonly tokens: readonly string[] })[] = [];
    for (const { name, pid, newAccess } of stores) {
      const accesses = await Promise.all(Array.from({ length: CALLERS }, newAccess));
      const [{ url }, tokens] = [accesses[0]!, accesses.map(({ secret }) => secret)];
      members.push({ name, pid, url, tokens, callers: await callersAt(Number(new URL(url).port), tokens, defer) });
    }
    const { url, tokens, callers } = members[0]!;
    const [put, get] = [await record(url, tokens[0]!, CASES.put.call), await record(url, tokens[0]!, CASES.get.call)];
    const cold = [];
    for (const system of members) cold.push({ system, samples: [{ "server CPU µs": await serverCpu(system, put, COLD_CALLS) }] });
    const rows = medianRows(`put, first ${COLD_CALLS.toLocaleString("en-US")} calls`, cold);

    const port = await freePort();
    const replies = { read: await callers[0]!(get, 1), write: await callers[0]!(put, 1) };
    const pid = await startFloor({ port, cert, key, log: join(tempDir("floor"), "log"), replies }, defer);
    const floor = { name: "floor", pid, callers: await callersAt(port, tokens, defer) };
    for (const recording of [get, put]) await serverCpu(floor, recording, WARM_UP_CALLS);

    const calls = CALLS_PER_SECOND * options.seconds;
    for (const [name, { call, isRead, statuses }] of Object.entries<Case>(CASES).filter(([one]) => one.includes(options.only))) {
      const recording = await record(url, tokens[0]!, call);
      for (const member of members) await serverCpu(member, recording, WARM_UP_CALLS, statuses);
      const sampleOf = async (member: Server) => {
        const least = recording.length * (await serverCpu(floor, isRead ? get : put, calls));
        const cpu = await serverCpu(member, recording, calls, statuses);
        return { "server CPU µs": cpu, "÷ floor": cpu / least };
      };
      rows.push(...(await compareInRounds(`${name}, bare sockets`, members, options, sampleOf)));
    }
    if (!"SDK put".includes(options.only)) return rows;

    const clients = tokens.map((token) => connect({ url: url.replace(/:\d+/, `:${port}`), token }));
    const sdkCpu = (times: number): Promise<number> => cpuPerCall(process.pid, clients, times, CASES.put.call);
    await sdkCpu(WARM_UP_CALLS);
    const sampleOf = async () => {
      const least = await cpuPerCall(process.pid, floor.callers, calls, (send, n) => send(put, n));
      const cpu = await sdkCpu(calls);
      return { "client CPU µs": cpu, "÷ bare socket": cpu / least };
    };
    return [...rows, ...(await compareInRounds("SDK put", members.slice(0, 1), options, sampleOf))];
  });
}

const callersAt = (port: number, tokens: readonly string[], defer: Defer): Promise<BareCaller[]> =>
  Promise.all(tokens.map((token) => bareCaller(port, token, defer)));

/** @returns its process ID */
async function startFloor(setup: FloorSetup, defer: Defer): Promise<number> {
  const child = fork(new URL("../load/floor-server.ts", import.meta.url));
  defer(() => void child.kill());
  child.send(setup);
  await once(child, "message");
  return child.pid!;
}

function serverCpu({ pid, callers }: Server, recording: Recording, calls: number, statuses = /2../): Promise<number> {
  return cpuPerCall(pid, callers, calls, async (send, n) => {
    const reply = await send(recording, n);
    if (!statuses.test(reply.slice(9, 12))) throw new Error(`${recording[0]!.path}: ${reply}`);
  });
}

/** @returns the CPU time of a process for each call, in microseconds */
async function cpuPerCall<C>(pid: number, callers: readonly C[], calls: number, call: (caller: C, n: number) => Promise<unknown>) {
  const [beforeMs, end] = [threadsCpuMs(pid), count + calls];
  const loops = callers.map(async (caller) => {
    while (count < end) await call(caller, count++);
  });
  await Promise.all(loops);
  return (1_000 * (threadsCpuMs(pid) - beforeMs)) / calls;
}
