/**
 * The entry `quorate-client`, which is also `quorate/client`: the client with every recipe as a method, jobs, and the adapters that import
 * no other library. Bundlers leave out jobs and adapters that a program does not use.
 * @module
 */
import { type ConnectOptions, connect as connectBasic, refuseSecondArgument } from "./connect.ts";
import { type Variables, clientFromEnv } from "./env.ts";
import { FullClient } from "./full-client.ts";
import type { JobDefinition } from "./jobs/job.ts";
import { type Jobs, type JobsOptions, createJobSet } from "./jobs/job-set.ts";
import { type Shards, type ShardsOptions, openShards } from "./shards.ts";

export * from "./common-exports.ts";
export { type EdgeContext, type EdgeHandler, type EdgeOptions, edgeReplica } from "./edge.ts";
export { etcdWire } from "./etcd.ts";
export { idbCache } from "./idb-cache.ts";
export { type BetterAuthStorage, betterAuthStorage } from "./stores/better-auth.ts";
export { type KeyvStore, keyvStore } from "./stores/keyv.ts";
export { type RateLimitSettings, type RateLimitStore, type RateLimitStoreOptions, rateLimitStore } from "./stores/rate-limiter.ts";
export { FullClient, type ScheduleSpec } from "./full-client.ts";
export type { JobsConfig } from "./jobs/connection.ts";
export { type JobContext, type JobDefinition, type JobEvent, type JobOptions, type JobSchedule, job } from "./jobs/job.ts";
export { PermanentError, RetryAfterError } from "./jobs/job-errors.ts";
export type { Job, JobSet, Jobs, JobsOptions } from "./jobs/job-set.ts";
export type { SyncOptions, SyncResult } from "./jobs/sync.ts";
export type { Election, ElectionCandidate } from "./locks/election.ts";
export type { Task } from "./queues/task.ts";

/**
 * Creates a client from a URL or options.
 * @throws QuorateError `badField` if an address is invalid
 */
export function connect(options: ConnectOptions | string): FullClient {
  refuseSecondArgument(arguments[1]);
  const { store, host } = connectBasic(options);
  return new FullClient(store, host);
}

/**
 * Creates a client from `QUORATE_URL` and, if it is set, `QUORATE_TOKEN`. Without `QUORATE_URL`, a Worker that has its own store
 * uses the binding `NAMESPACES`.
 * @param env the environment of the process by default; in a Worker, pass its bindings
 * @param options can also be the context of an edge function, which has `waitUntil`
 * @throws QuorateError `badField` if there is no address. While Next.js or SvelteKit builds, only its requests do
 * @example
 * ```ts
 * import { fromEnv } from "quorate-client";
 *
 * const q = fromEnv(); // in a Worker: fromContext(c)
 * await q.kv.put("greeting", "hello");
 * ```
 */
export function fromEnv(env?: Variables, options?: ConnectOptions): FullClient {
  return clientFromEnv(FullClient, env, options);
}

/** Spreads keys over `count` namespaces by a stable hash. Sends no request by itself. @throws QuorateError `badField` */
export function connectShards(options: ShardsOptions): Shards<FullClient> {
  return openShards(options, connect);
}

/**
 * Combines the jobs of an application behind one route. It reads no variables and sends no request until the jobs are used.
 * @throws QuorateError `badField` if a name is invalid
 * @example
 * ```ts
 * import { defineJobs, job } from "quorate-client";
 * import * as z from "zod";
 *
 * export const jobs = defineJobs({
 *   welcome: job({ input: z.email() }, ({ input }) => console.log("Welcome", input)),
 * });
 * export const POST = jobs.fetch; // the route that the store calls
 *
 * // Elsewhere in the app:
 * await jobs.welcome.enqueue("ada@example.com");
 * ```
 */
export function defineJobs<Definitions extends Record<string, JobDefinition>>(
  definitions: Definitions,
  options: JobsOptions = {},
): Jobs<Definitions> {
  return createJobSet(definitions, options, fromEnv);
}
