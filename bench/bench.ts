/**
 * `npm run bench`: measures Quorate and its installed peers in turn, and prints one table at the end. `npm run bench -- put watch` runs
 * only these workloads. `--rounds N` and `--seconds N` set the run length, and `--json FILE` also writes the rows to a file. `--case TEXT`
 * selects cases of `call-floor`, `fleet`, `breadth`, `gateway`, `bystander` and `extremes` by name. docs/reference/performance.md explains the results.
 */
import { writeFileSync } from "node:fs";
import { cpus, totalmem } from "node:os";
import { scriptArguments } from "../scripts/script-arguments.ts";
import { etcdVersion } from "../test/support/programs/start-etcd.ts";
import { builtCommand, contenders } from "./contender.ts";
import { consulVersion } from "./fleet/consul.ts";
import { haproxyVersion } from "./gateway/haproxy.ts";
import { UNARY_WORKLOADS } from "./load/requests.ts";
import { hasH2load } from "./load/h2load.ts";
import { hasWrk } from "./load/run-load.ts";
import { packageVersion } from "./peers/packages.ts";
import { postgresVersion } from "./postgres.ts";
import { redisVersion } from "./redis.ts";
import { table, type NamedRow, type Progress, type Row, type Run } from "./row.ts";
import { busyApp } from "./workloads/app.ts";
import { breadth } from "./workloads/breadth.ts";
import { bystander, bystanderAtExtremes } from "./workloads/bystander.ts";
import { callFloor } from "./workloads/call-floor.ts";
import { memoryAndRestart } from "./workloads/memory-and-restart.ts";
import { clusterThroughput, failover } from "./workloads/cluster.ts";
import { distantMembers } from "./workloads/distant-members.ts";
import { production } from "./workloads/production.ts";
import { firstCall } from "./workloads/first-call.ts";
import { fleet } from "./workloads/fleet.ts";
import { gateway } from "./workloads/gateway.ts";
import { jobs } from "./workloads/jobs.ts";
import { lockedUpdate } from "./workloads/locked-update.ts";
import { hostedRows } from "./workloads/hosted-rows.ts";
import { steadyState } from "./workloads/steady-state.ts";
import { LARGE_STORE, SMALL_STORE, restore } from "./workloads/restore.ts";
import { oneConnection, throughput } from "./workloads/throughput.ts";
import { grpcThroughput } from "./workloads/grpc.ts";
import { workerdBinary } from "../runtime-worker/local/workerd.ts";
import { JSON_FAN_OUTS, grpcFanOut, watchFanOut } from "./workloads/watch-fan-out.ts";

const { values, positionals } = scriptArguments(import.meta.filename, {
  allowPositionals: true,
  options: {
    rounds: { type: "string", default: "3" },
    seconds: { type: "string", default: "3" },
    json: { type: "string" },
    case: { type: "string", default: "" },
  },
});
const rounds = positive("rounds", values.rounds);
const seconds = positive("seconds", values.seconds);
const progress: Progress = (text) => process.stderr.write(`  ${text}\n`);
const runOptions = { rounds, seconds, progress, only: values.case };

/** Runs `work` if the machine has what it needs. */
const ifPresent =
  (isThere: () => boolean, missing: string, work: () => Promise<readonly Row[]>): (() => Promise<readonly Row[]>) =>
  async () => {
    if (isThere()) return work();
    progress(missing);
    return [];
  };

const grpcCalls = (concurrencies: readonly number[]): (() => Promise<readonly Row[]>) =>
  ifPresent(hasH2load, "h2load is not installed (Debian: nghttp2-client), so gRPC calls are skipped", () =>
    grpcThroughput(concurrencies, runOptions),
  );

/** In the order in which they run. */
const WORKLOADS: Readonly<Record<string, () => Promise<readonly Row[]>>> = {
  app: ifPresent(
    () => process.platform === "linux",
    "processor time is read from /proc, so the app is skipped",
    () => busyApp(runOptions),
  ),
  production: ifPresent(
    () => process.platform === "linux",
    "processor time is read from /proc, so the production path is skipped",
    () => production(runOptions),
  ),
  "call-floor": ifPresent(
    () => process.platform === "linux",
    "processor time is read from /proc, so the comparison with a minimal server is skipped",
    () => callFloor(runOptions),
  ),
  "first-call": () => firstCall(runOptions),
  "locked-update": () => lockedUpdate(runOptions),
  jobs: ifPresent(
    () => process.platform === "linux",
    "processor time is read from /proc, so jobs are skipped",
    () => jobs(runOptions),
  ),
  fleet: ifPresent(
    () => process.platform === "linux",
    "processor time is read from /proc, so the fleet is skipped",
    () => fleet(runOptions),
  ),
  breadth: ifPresent(
    () => process.platform === "linux",
    "processor time is read from /proc, so the cost of each feature is skipped",
    () => breadth(runOptions),
  ),
  gateway: ifPresent(
    () => process.platform === "linux",
    "a silent zone is simulated with the accept queues of Linux, so the gateway is skipped",
    () => gateway(runOptions),
  ),
  ...Object.fromEntries(UNARY_WORKLOADS.map((name) => [name, () => throughput([name], runOptions)])),
  one: () => oneConnection(runOptions),
  watch: () => watchFanOut(JSON_FAN_OUTS, runOptions),
  grpc: grpcCalls([1, 64]),
  "grpc-512": grpcCalls([512]),
  "grpc-watch": () => watchFanOut([1, 64].map(grpcFanOut), runOptions),
  "grpc-watch-512": () => watchFanOut([grpcFanOut(512)], runOptions),
  memory: () => memoryAndRestart(runOptions),
  "steady-state": () => steadyState(builtCommand(), runOptions),
  restore: () => restore(SMALL_STORE, runOptions),
  "restore-large": () => restore(LARGE_STORE, runOptions),
  cluster: () => clusterThroughput(runOptions),
  "distant-members": () => distantMembers(runOptions),
  "hosted-rows": ifPresent(
    () => workerdBinary() !== undefined,
    "workerd is not available for this machine, so written rows are skipped",
    () => hostedRows(runOptions),
  ),
  failover: () => failover(runOptions),
  bystander: () => bystander(runOptions),
  extremes: () => bystanderAtExtremes(runOptions),
};

/** It takes longer than all others together. */
const ONLY_BY_NAME = "extremes";

for (const name of positionals) {
  if (!Object.hasOwn(WORKLOADS, name)) stop(`unknown workload ${name}; there are: ${Object.keys(WORKLOADS).join(" ")}`);
}

const startedAt = performance.now();
const rows: NamedRow[] = [];
for (const [name, run] of Object.entries(WORKLOADS)) {
  if (positionals.length > 0 ? !positionals.includes(name) : name === ONLY_BY_NAME) continue;
  try {
    for (const row of await run()) rows.push({ name, ...row });
    progress(`${name} is done, ${Math.round((performance.now() - startedAt) / 1_000)} s after the start`);
  } catch (error) {
    // The others may have taken half an hour.
    console.error(`${name} has failed:`, error);
    process.exitCode = 1;
  }
}

const machine = `${cpus().length} × ${cpus()[0]?.model ?? "unknown"}, ${Math.round(totalmem() / 2 ** 30)} GiB`;
console.log(
  `Node ${process.version}, etcd ${etcdVersion() ?? "not installed"}, load by ${hasWrk() ? "wrk" : "our own generator"}, ${machine}`,
);
console.log(`medians of ${rounds} rounds of ${seconds} s; ${Math.round((performance.now() - startedAt) / 1_000)} s in total\n`);
console.log(table(rows, contenders()[1]?.name));
const versions = {
  Node: process.versions.node,
  etcd: etcdVersion(),
  Redis: redisVersion(),
  PostgreSQL: postgresVersion(),
  Consul: consulVersion(),
  HAProxy: haproxyVersion(),
  BullMQ: packageVersion("bullmq"),
  "Graphile Worker": packageVersion("graphile-worker"),
};
const run: Run = { command: positionals.join(" "), machine, versions, rounds, seconds, rows };
if (values.json !== undefined) writeFileSync(values.json, `${JSON.stringify(run, null, 2)}\n`);

function positive(name: string, text: string): number {
  const value = Number(text);
  if (!(value > 0) || !Number.isInteger(value)) stop(`--${name} must be a whole number above 0, but is "${text}"`);
  return value;
}

function stop(message: string): never {
  console.error(message);
  process.exit(2);
}
