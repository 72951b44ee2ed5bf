/** What the jobs workload needs from each system that it compares. */
import type { Defer } from "../cleanup.ts";

/** The input of the job. */
export interface Payload {
  readonly id: number;
  /** When enqueue was called, by `monotonicMs`. */
  readonly sentMs: number;
  readonly padding: string;
}

/** How clients reach a store. It is passed to the worker process as JSON. */
export interface Address {
  readonly url: string;
  readonly token?: string;
  readonly secret?: string;
}

/** A running store, with a client that enqueues. */
export interface JobStore {
  readonly pid: number;
  readonly address: Address;
  enqueue(payload: Payload): Promise<unknown>;
  /** Adds up to 50 delayed jobs in one call. */
  enqueueAt(payloads: readonly Payload[], due: Date): Promise<unknown>;
  /** The number of applied Raft log entries. Only Quorate has it. */
  logEntries?(): Promise<number>;
}

/** A job library and its store. */
export interface JobSystem {
  readonly name: string;
  /** Why it cannot run on this machine, if so. */
  problem?(): string | undefined;
  startStore(defer: Defer): Promise<JobStore>;
  /**
   * Called in the worker process.
   * @param concurrency how many jobs run at a time. Default: that of the library
   * @returns a function that ends the delivery of jobs
   */
  startWorker(address: Address, handle: (payload: Payload) => void, concurrency?: number): Promise<() => Promise<unknown>>;
}

/** Unlike `performance.now()`, this can be compared between processes. */
export const monotonicMs = (): number => Number(process.hrtime.bigint() / 1_000n) / 1_000;
