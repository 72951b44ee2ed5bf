/** Sends signed requests to the route that serves an app's jobs. See client/jobs/sync-request.ts. */
import { createHash, randomUUID } from "node:crypto";
import { deriveSecret } from "../../../../client/jobs/connection.ts";
import { describeError } from "../../../../client/jobs/describe-error.ts";
import { SYNC_QUEUE, type SyncReply, type SyncRequest } from "../../../../client/jobs/sync-request.ts";
import type { SyncResult } from "../../../../client/jobs/sync.ts";
import { utf8Encode } from "../../../../core/bytes/utf8.ts";
import { PROTOCOL_HEADER } from "../../../../core/recipes/push/job-protocol.ts";
import { Signer } from "../../../../core/recipes/push/signature.ts";
import { CommandError } from "../../../exit-codes.ts";

/** A sync can wait two minutes for another one. */
const TIMEOUT_MS = 240_000;

/** Where an app serves `jobs.fetch`. */
export interface JobsRoute {
  readonly url: string;
  /** The app's `QUORATE_SIGNING_SECRET`. */
  readonly secret: string;
  /** Sent with the request and, after a sync, with each delivery. */
  readonly headers?: Readonly<Record<string, string>> | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** A request to the route has failed. */
export class RouteError extends CommandError {
  /** `refused`: the signature is invalid for this route. */
  readonly kind: "unreachable" | "notJobs" | "refused" | "failed";
  readonly status: number | undefined;

  constructor(kind: RouteError["kind"], message: string, status?: number) {
    super(message);
    this.kind = kind;
    this.status = status;
  }
}

/**
 * Reads the definitions of the jobs, and changes nothing.
 * @returns the name of the set, its queues, and a version that changes with anything that a sync declares
 * @throws RouteError
 */
export async function describeRoute(route: JobsRoute): Promise<{ name: string; jobs: string[]; version: string }> {
  const reply = await callRoute(route, {});
  return { name: reply.name, jobs: reply.jobs.map(({ queue }) => queue), version: versionOf(reply) };
}

/** Makes the app run `jobs.sync` with the address of the route. @throws RouteError */
export async function syncRoute(
  route: JobsRoute,
  { move, log }: { readonly move?: boolean | undefined; readonly log: (line: string) => void },
): Promise<SyncResult & { version: string }> {
  const reply = await callRoute(route, { sync: { url: route.url, headers: route.headers, move } });
  for (const line of reply.lines) log(line);
  if (reply.result !== undefined) return { ...reply.result, version: versionOf(reply) };
  const message = reply.error?.message.replace(/pass move: true$/, "pass --move") ?? "";
  const advice = /ECONNREFUSED|ENOTFOUND/.test(message) ? ". Check that the app can reach the store at its QUORATE_URL" : "";
  throw new RouteError("failed", `the app could not sync its jobs: ${message}${advice}`);
}

const versionOf = ({ jobs }: SyncReply): string => createHash("sha256").update(JSON.stringify(jobs)).digest("hex");

async function callRoute(route: JobsRoute, request: SyncRequest): Promise<SyncReply> {
  const [id, body] = [`sync_${randomUUID()}`, JSON.stringify(request)];
  const headers = { ...route.headers, ...(await signedHeaders(route.secret, id, body)) };
  const signal = AbortSignal.any([AbortSignal.timeout(TIMEOUT_MS), ...(route.signal ? [route.signal] : [])]);
  const address = withoutQuery(route.url);
  let response: Response;
  let text: string;
  try {
    // The store follows no redirects either.
    response = await fetch(route.url, { method: "POST", headers, body, signal, redirect: "manual" });
    text = await response.text();
  } catch (error) {
    const { message, cause = message } = describeError(error);
    throw new RouteError("unreachable", `no response from ${address} (${cause}). Check that the app is running there, and sync again`);
  }
  const reply = parseReply(text, id);
  if (reply?.jobs !== undefined) return reply as SyncReply;
  const { status } = response;
  if (reply?.error === undefined) throw new RouteError("notJobs", `${address} answered HTTP ${status}${adviceFor(response)}`, status);
  const { message } = reply.error;
  const advice = message.endsWith("does not match the secret") ? ". Use the QUORATE_SIGNING_SECRET of that deployment" : "";
  throw new RouteError(status === 401 ? "refused" : "failed", `the app at ${address} reports: ${message}${advice}`, status);
}

/** With all headers of a delivery, because the route verifies both in the same way. */
async function signedHeaders(secret: string, id: string, body: string): Promise<Record<string, string>> {
  const nowMs = Date.now();
  const timestamp = String(Math.floor(nowMs / 1_000));
  const signer = new Signer({ secret: await deriveSecret(secret, SYNC_QUEUE) });
  return {
    "content-type": "application/json",
    "webhook-id": id,
    "webhook-timestamp": timestamp,
    "webhook-signature": await signer.sign({ id, timestamp, body: utf8Encode(body) }, nowMs),
    [PROTOCOL_HEADER]: "jobs",
    "quorate-queue": SYNC_QUEUE,
    "quorate-receipt": "0",
    "quorate-message": "0",
    "quorate-deliveries": "0",
  };
}

/** @returns undefined unless `jobs.fetch` has answered this request. A refusal has only `id` and `error`. */
function parseReply(text: string, id: string): Partial<SyncReply> | undefined {
  try {
    const reply = JSON.parse(text) as Partial<SyncReply> | null;
    return reply?.id === id ? reply : undefined;
  } catch {
    return undefined;
  }
}

function adviceFor({ status, headers }: Response): string {
  const location = headers.get("location");
  if (location !== null) return `, a redirect to ${withoutQuery(location)}. Give the final address, and exempt the route from any login`;
  if (status === 401 || status === 403) return ". Exempt the route from the login in front of it, or pass credentials with --header";
  if (status >= 500) return ", so it is unknown whether the jobs are declared. See the app's log, and sync again";
  return ", but not from jobs.fetch. Give the full address of the route that serves the jobs";
}

/** A query can hold credentials. */
const withoutQuery = (url: string): string => url.split("?")[0]!;
