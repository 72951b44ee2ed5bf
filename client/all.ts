/**
 * The entry `quorate/client/all`: a client with every recipe as a method, so a bundle includes all of them. For a smaller bundle, use the
 * tree-shakeable functions of `quorate/client`.
 */
import { type ConnectOptions, connect as connectBasic, refuseSecondArgument } from "./connect.ts";
import { type Variables, clientFromEnv } from "./env.ts";
import { FullClient } from "./full-client.ts";
import type { JobDefinition } from "./jobs/job.ts";
import { type Jobs, type JobsOptions, createJobSet } from "./jobs/job-set.ts";
import { type Shards, type ShardsOptions, openShards } from "./shards.ts";

export * from "./client.ts"; // except `connect` and `fromEnv`, which this file replaces
export { FullClient, type ScheduleSpec } from "./full-client.ts";
export type { JobsConfig } from "./jobs/connection.ts";
export { type JobContext, type JobDefinition, type JobEvent, type JobOptions, type JobSchedule, job } from "./jobs/job.ts";
export { PermanentError, RetryAfterError } from "./jobs/job-errors.ts";
export type { Job, JobSet, Jobs, JobsOptions } from "./jobs/job-set.ts";
export type { SyncOptions, SyncResult } from "./jobs/sync.ts";
export type { Election, ElectionCandidate } from "./locks/election.ts";
export type { Task } from "./queues/task.ts";

/**
 * Creates a client that has the recipes as methods, from a URL or options.
 * @throws QuorateError `badField` if an address is invalid
 */
export function connect(options: ConnectOptions | string): FullClient {
  refuseSecondArgument(arguments[1]);
  const { store, host } = connectBasic(options);
  return new FullClient(store, host);
}

/**
 * Creates a client that has the recipes as methods, from `QUORATE_URL` and, if it is set, `QUORATE_TOKEN`. Without `QUORATE_URL`, a Worker
 * that has its own store uses the binding `NAMESPACES`.
 * @param env the environment of the process by default; in a Worker, pass its bindings
 * @param options can also be the context of an edge function, which has `waitUntil`
 * @throws QuorateError `badField` if there is no address. While Next.js or SvelteKit builds, only its requests do
 * @example
 * ```ts
 * import { fromEnv } from "quorate-client/all";
 *
 * const q = fromEnv(); // in a Worker: fromContext(c)
 * await q.kv.put("greeting", "hello");
 * ```
 */
export function fromEnv(env?: Variables, options?: ConnectOptions): FullClient {
  return clientFromEnv(FullClient, env, options);
}

/** Another name for the `connect` of this entry. */
export function connectAll(options: ConnectOptions | string): FullClient {
  refuseSecondArgument(arguments[1]);
  return connect(options);
}

/** Like `connectShards`, with clients that have the recipes as methods. */
export function connectAllShards(options: ShardsOptions): Shards<FullClient> {
  return openShards(options, connectAll);
}

/**
 * Combines the jobs of an application behind one route. It reads no variables and sends no request until the jobs are used.
 * @throws QuorateError `badField` if a name is invalid
 * @example
 * ```ts
 * import { defineJobs, job } from "quorate-client/all";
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
