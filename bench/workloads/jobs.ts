/**
 * A job with an empty handler, by push and by `consume()`, beside BullMQ and Graphile Worker. Each system has a store and a worker process,
 * and this process enqueues. Only on Linux.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type Defer, withCleanup } from "../cleanup.ts";
import { type JobStore, type Payload, monotonicMs } from "../jobs/job-system.ts";
import { JOB_SYSTEMS, type WorkerProcess, forkWorker } from "../jobs/worker-process.ts";
import { cpuMicroseconds } from "../process-cpu.ts";
import { type Sample, compareInRounds } from "../rounds.ts";
import type { Progress, Row } from "../row.ts";
import type { ThroughputOptions } from "./throughput.ts";

/** The number of jobs in a round of each case. */
const COUNTS = {
  first: 10_000,
  warmUp: 10_000,
  steady: 3_000,
  delayed: 500,
  idle: 30,
  burst: 10_000,
  defaultsWarmUp: 5_000,
  defaults: 1_000,
};
/** The default of push. The others run one job at a time by default. */
const CONCURRENCY = 10;
const CALLERS = 16;
const BATCH = 50;
const IDLE_PAUSE_MS = 50;
/** Long enough to enqueue all delayed jobs. */
const DELAY_MS = 1_500;
/** Jobs are acknowledged after their handlers have run, and that is part of their cost. */
const SETTLE_MS = 100;
const PADDING = "p".repeat(60);

const [RATE, LATENCY, CPU, ENTRIES] = ["jobs/s", "median ms", "CPU µs per job", "log entries per job"] as const;
const [ENQUEUES, FAILED] = ["enqueues/s", "failed"] as const;

interface Running {
  readonly name: string;
  readonly store: JobStore;
  readonly worker: WorkerProcess;
  readonly nextPayload: () => Payload;
}

/** Runs all systems with the same concurrency, and then new ones with their defaults. */
export async function jobs(options: ThroughputOptions): Promise<Row[]> {
  return [...(await withSameConcurrency(options)), ...(await withDefaults(options))];
}

function withSameConcurrency(options: ThroughputOptions): Promise<Row[]> {
  return withCleanup(async (defer) => {
    const systems = await startSystems(CONCURRENCY, defer, options.progress);
    const [compare, compareOnce] = [comparer(systems, options), comparer(systems, { ...options, rounds: 1 })];
    const cold = await compareOnce(`first ${formatCount(COUNTS.first)} jobs`, [RATE, CPU], (system) => steady(system, COUNTS.first));
    await Promise.all(systems.map((system) => steady(system, COUNTS.warmUp)));
    return [
      ...cold,
      ...(await compare("steady load", [RATE, CPU, ENTRIES], (system) => steady(system, COUNTS.steady))),
      ...(await compare("due together", [RATE, CPU, ENTRIES], (system) => dueTogether(system, COUNTS.delayed))),
      ...(await compare("idle queue", [LATENCY, ENTRIES], (system) => idle(system, COUNTS.idle))),
      // Last and only once, because its jobs stay in the queue.
      ...(await compareOnce(`burst of ${formatCount(COUNTS.burst)} enqueues`, [ENQUEUES, FAILED], (system) => burst(system, COUNTS.burst))),
    ];
  });
}

function withDefaults(options: ThroughputOptions): Promise<Row[]> {
  return withCleanup(async (defer) => {
    const systems = await startSystems(undefined, defer, options.progress);
    await Promise.all(systems.map((system) => steady(system, COUNTS.defaultsWarmUp)));
    return comparer(systems, options)("default concurrency", [RATE, CPU, ENTRIES], (system) => steady(system, COUNTS.defaults));
  });
}

const formatCount = (count: number): string => count.toLocaleString("en-US");

/** Starts those that are installed. @param concurrency undefined for the default of each */
async function startSystems(concurrency: number | undefined, defer: Defer, progress: Progress): Promise<Running[]> {
  let id = 0;
  const nextPayload = (): Payload => ({ id: id++, sentMs: monotonicMs(), padding: PADDING });
  const systems: Running[] = [];
  for (const system of JOB_SYSTEMS) {
    const { name } = system;
    const problem = system.problem?.();
    if (problem !== undefined) {
      progress(`${problem}, so ${name} is skipped`);
      continue;
    }
    const store = await system.startStore(defer);
    systems.push({ name, store, worker: await forkWorker({ name, address: store.address, concurrency }, defer), nextPayload });
  }
  return systems;
}

/** @returns a function that runs a case, and keeps the rows of some measures */
function comparer(systems: readonly Running[], options: ThroughputOptions) {
  return async (title: string, measures: readonly string[], run: (system: Running) => Promise<Sample>): Promise<Row[]> =>
    (await compareInRounds(title, systems, options, run)).filter((row) => measures.includes(row.measure));
}

function steady(system: Running, count: number): Promise<Sample> {
  let left = count;
  const caller = async (): Promise<void> => {
    while (left-- > 0) await system.store.enqueue(system.nextPayload());
  };
  return measure(system, count, () => Promise.all(Array.from({ length: CALLERS }, caller)));
}

function idle(system: Running, count: number): Promise<Sample> {
  return measure(system, count, async () => {
    for (let n = 0; n < count; n++) {
      await sleep(IDLE_PAUSE_MS);
      await system.store.enqueue(system.nextPayload());
    }
  });
}

/** The cost of enqueuing is not included. */
async function dueTogether(system: Running, count: number): Promise<Sample> {
  const due = new Date(Date.now() + DELAY_MS);
  for (let left = count; left > 0; left -= BATCH) {
    await system.store.enqueueAt(Array.from({ length: Math.min(left, BATCH) }, system.nextPayload), due);
  }
  if (Date.now() >= due.getTime()) throw new Error(`${system.name}: the jobs were due before all were enqueued; is the machine busy?`);
  return measure(system, count, async () => {});
}

async function burst({ store, worker, nextPayload }: Running, count: number): Promise<Sample> {
  await worker.stop();
  const startMs = performance.now();
  const results = await Promise.allSettled(Array.from({ length: count }, () => store.enqueue(nextPayload())));
  const failed = results.filter(({ status }) => status === "rejected").length;
  return { [ENQUEUES]: (1_000 * (count - failed)) / (performance.now() - startMs), [FAILED]: failed };
}

/** Calls `produce`, and waits until the worker has handled `count` jobs. */
async function measure({ store, worker }: Running, count: number, produce: () => Promise<unknown>): Promise<Sample> {
  const cpu = (): number => cpuMicroseconds(store.pid) + cpuMicroseconds(worker.pid);
  const [entriesBefore, cpuBefore] = [await store.logEntries?.(), cpu()];
  await produce();
  const { durationMs, medianMs } = await worker.report(count);
  await sleep(SETTLE_MS);
  return {
    [RATE]: (1_000 * (count - 1)) / durationMs,
    [LATENCY]: medianMs,
    [CPU]: (cpu() - cpuBefore) / count,
    ...(entriesBefore !== undefined && { [ENTRIES]: ((await store.logEntries!()) - entriesBefore) / count }),
  };
}
