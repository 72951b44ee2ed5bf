/** The requests that `quorate app sync` and `quorate dev` send to the route of the jobs. They are signed like deliveries. */
import type { JobError } from "../../core/recipes/push/job-protocol.ts";
import { describeError } from "./describe-error.ts";
import type { JobDefinition } from "./job.ts";
import type { SyncOptions, SyncResult } from "./sync.ts";

/** Takes the place of the queue's name, which selects the signing key. The queue of a job has a dot, so no job has this key. */
export const SYNC_QUEUE = "sync";

/** The signed body. */
export interface SyncRequest {
  /** Without it, the route only describes its jobs, and does not contact the store. */
  readonly sync?: Pick<SyncOptions, "url" | "headers" | "move">;
}

/** The body of the response. */
export interface SyncReply {
  /** The `webhook-id` of the request. */
  readonly id: string;
  /** Name of the set of jobs. */
  readonly name: string;
  /** What a sync declares for each job. */
  readonly jobs: readonly (Pick<JobDefinition, "target" | "schedule" | "source"> & { readonly queue: string })[];
  /** What the sync has logged. */
  readonly lines: readonly string[];
  readonly result?: SyncResult;
  readonly error?: JobError;
}

/** The set of jobs behind a route. */
export interface ServedJobs {
  readonly name: string;
  readonly byQueue: ReadonlyMap<string, JobDefinition>;
  readonly sync: (options: SyncOptions) => Promise<SyncResult>;
}

/** Answers a request whose signature has been verified. */
export async function answerSyncRequest({ name, byQueue, sync }: ServedJobs, id: string, request: SyncRequest): Promise<Response> {
  const jobs = Array.from(byQueue, ([queue, { target, schedule, source }]) => ({ queue, target, schedule, source }));
  const lines: string[] = [];
  const reply: SyncReply = { id, name, jobs, lines };
  if (request.sync === undefined) return Response.json(reply);
  // Not the URL of the request itself, which is unsigned, and which proxies rewrite.
  const { url, headers, move } = request.sync;
  try {
    return Response.json({ ...reply, result: await sync({ url, headers, move, log: (line) => void lines.push(line) }) });
  } catch (error) {
    return Response.json({ ...reply, error: describeError(error) }, { status: 500 });
  }
}
