/** Runs the worker of a job system in its own process, so that its CPU time can be measured. This file is also that process's program. */
import { fork } from "node:child_process";
import { once } from "node:events";
import type { Defer } from "../cleanup.ts";
import { median } from "../load/load-result.ts";
import { type Address, type JobSystem, type Payload, monotonicMs } from "./job-system.ts";
import { BULLMQ, GRAPHILE } from "./peer-systems.ts";
import { CONSUME, PUSH } from "./quorate-systems.ts";

/** In the order of the columns. */
export const JOB_SYSTEMS: readonly JobSystem[] = [PUSH, CONSUME, BULLMQ, GRAPHILE];

/** A lost job fails the workload after this time. */
const REPLY_TIMEOUT_MS = 120_000;

/** The jobs that were handled since the last report. */
export interface Report {
  /** From the first call of the handler to the last. */
  readonly durationMs: number;
  /** From enqueue to the handler. */
  readonly medianMs: number;
}

/** Takes one call at a time. */
export interface WorkerProcess {
  readonly pid: number;
  /** Waits until `count` different jobs have been handled since the last report. */
  report(count: number): Promise<Report>;
  /** Ends the delivery of jobs. */
  stop(): Promise<void>;
}

type Command = { readonly kind: "report"; readonly count: number } | { readonly kind: "stop" };

/** What the process is told at its start. */
interface WorkerOptions {
  /** Of a job system. */
  readonly name: string;
  readonly address: Address;
  /** Default: that of the library. */
  readonly concurrency: number | undefined;
}

/** Resolves when the worker has started. */
export async function forkWorker(options: WorkerOptions, defer: Defer): Promise<WorkerProcess> {
  const child = fork(import.meta.filename, [JSON.stringify(options)], { stdio: ["ignore", "ignore", "inherit", "ipc"] });
  const exited = once(child, "exit");
  defer(() => (child.kill("SIGKILL"), exited));
  const reply = async <T>(command?: Command): Promise<T> => {
    if (command !== undefined) child.send(command);
    const fail = (reason: string): never => {
      throw new Error(`the worker of ${options.name} ${reason}`);
    };
    const [message] = await Promise.race([
      once(child, "message", { signal: AbortSignal.timeout(REPLY_TIMEOUT_MS) }).catch(() => fail("has not finished in time")),
      exited.then(() => fail("has exited")),
    ]);
    return message as T;
  };
  await reply();
  return { pid: child.pid!, report: (count) => reply({ kind: "report", count }), stop: () => reply({ kind: "stop" }) };
}

async function runWorker({ name, address, concurrency }: WorkerOptions): Promise<void> {
  const system = JOB_SYSTEMS.find((one) => one.name === name)!;
  const ids = new Set<number>();
  let calls: { readonly sentMs: number; readonly handledMs: number }[] = [];
  let expected = Infinity;
  const reportIfComplete = (): void => {
    if (calls.length < expected) return;
    const medianMs = median(calls.map(({ sentMs, handledMs }) => handledMs - sentMs));
    process.send!({ durationMs: calls.at(-1)!.handledMs - calls[0]!.handledMs, medianMs } satisfies Report);
    [calls, expected] = [[], Infinity];
  };
  const handle = ({ id, sentMs }: Payload): void => {
    if (ids.has(id)) return; // a repeated delivery must not hide a lost job
    ids.add(id);
    calls.push({ sentMs, handledMs: monotonicMs() });
    reportIfComplete();
  };
  const stop = await system.startWorker(address, handle, concurrency);
  process.on("message", (command: Command) => {
    if (command.kind === "stop") return void stop().then(() => process.send!("stopped"));
    expected = command.count;
    reportIfComplete();
  });
  process.send!("started");
}

if (import.meta.main) {
  process.once("disconnect", () => process.exit());
  await runWorker(JSON.parse(process.argv[2]!) as WorkerOptions);
}
