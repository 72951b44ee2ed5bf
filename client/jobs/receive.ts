/** Runs the job that a pushed request is for. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { utf8Decode } from "../../core/bytes/utf8.ts";
import { isReason } from "../../core/errors.ts";
import { CHECK_ID_PREFIX, ERROR_CHARS_MAX, type JobError, REPORT_STATUS } from "../../core/recipes/push/job-protocol.ts";
import { within } from "../../core/recipes/scope.ts";
import type { FullClient } from "../full-client.ts";
import { handleMessage } from "../queues/message-writes.ts";
import { getTarget } from "../push/target.ts";
import { type PushedMessage, verifyParts } from "../push/verify-delivery.ts";
import type { JobsConnection } from "./connection.ts";
import { describeError } from "./describe-error.ts";
import { requestedOutcome } from "./job-errors.ts";
import type { JobContext, JobDefinition } from "./job.ts";
import { type Result, respond, respondToRun, wantsReport } from "./respond.ts";
import { SYNC_QUEUE, type ServedJobs, type SyncRequest, answerSyncRequest } from "./sync-request.ts";
import { readUnusedBody } from "./wrong-request.ts";

/** Half of the store's time limit for a check. */
const ACCESS_TIMEOUT_MS = 5_000;

/** Answers a delivery, a check of the route, or a request to sync. */
export async function receiveJob(connection: JobsConnection, jobs: ServedJobs, request: Request): Promise<Response> {
  if (request.method !== "POST") return new Response("jobs are delivered with POST", { status: 405, headers: { allow: "POST" } });
  // Percent-encoding changes no character of a job's queue.
  const queue = request.headers.get("quorate-queue") ?? "";
  const definition = jobs.byQueue.get(queue);
  const refuse = (status: number, message: string): Response => respond(request, { status, outcome: "retry", error: { message } });
  try {
    const isCheck = request.headers.get("webhook-id")?.startsWith(CHECK_ID_PREFIX) === true;
    const message = await verify(request, await connection.targetSecret(queue), isCheck);
    if (queue === SYNC_QUEUE) return await answerSyncRequest(jobs, message.webhookId, JSON.parse(utf8Decode(message.value)) as SyncRequest);
    // It is retried, because the next attempt may reach a newer deployment.
    if (definition === undefined) return refuse(404, `this deployment does not define ${queue}`);
    const q = connection.client();
    if (isCheck) return respond(request, { status: REPORT_STATUS, outcome: "ready", error: await checkStoreAccess(q, queue) });
    const context: JobContext = {
      q,
      message,
      txn: () => q.txn().acknowledge(message),
      // Deno prints a warning if the signal of a request is read.
      get signal() {
        return request.signal;
      },
    };
    const run = runJob(connection, definition, context, message.value);
    // A stored target without the protocol lacks the limit too, until the next sync.
    const isLast = !wantsReport(request) && message.deliveries >= (definition.target.maxAttempts ?? Infinity);
    return await respondToRun(q.host, request, isLast ? run.then(withoutRetry) : run, (error) => connection.report(error, queue));
  } catch (error) {
    if (isReason(error, "unauthenticated")) return refuse(401, error.message);
    await connection.report(error, definition ? queue : "a delivery");
    return respond(request, { status: 500, outcome: "retry", error: describeError(error) });
  }
}

const withoutRetry = (result: Result): Result => (result.outcome === "retry" ? { ...result, outcome: "dead" } : result);

/** A check has no receipt, message ID or count of deliveries, which `verifyParts` requires. */
function verify(request: Request, secret: string, isCheck: boolean): Promise<PushedMessage<Bytes>> {
  const headers = isCheck ? new Headers(request.headers) : request.headers;
  if (isCheck) for (const name of ["quorate-receipt", "quorate-message", "quorate-deliveries"]) headers.set(name, "0");
  const message = verifyParts(headers, () => readUnusedBody(request), { secret, codec: { decode: (body) => body } });
  return message as Promise<PushedMessage<Bytes>>;
}

/** A failure does not make the route unready, because not every handler uses the store. */
async function checkStoreAccess(q: FullClient, queue: string): Promise<JobError | undefined> {
  try {
    await within(q.host, [], ACCESS_TIMEOUT_MS, (signal) => getTarget(q, queue, { signal }));
    return undefined;
  } catch (error) {
    if (isReason(error, "permissionDenied")) return undefined; // the token is valid, and need not read targets
    return { message: `its handlers cannot use the store; check its QUORATE_URL and QUORATE_TOKEN: ${describeError(error).message}` };
  }
}

async function runJob(connection: JobsConnection, { codec, run }: JobDefinition, context: JobContext, body: Bytes): Promise<Result> {
  const { queue } = context.message;
  let isDecoded = false;
  try {
    Object.assign(context.message, { value: await codec.decode(body) });
    isDecoded = true;
    await handleMessage(context.message, queue, () => run(context));
    return { status: 204, outcome: "done" };
  } catch (error) {
    await connection.report(error, queue);
    if (isDecoded || !isReason(error, "badValue"))
      return { status: 500, ...requestedOutcome(error, context.q.host.clockMs()), error: describeError(error) };
    // Another release may accept an input that this schema rejects, or need none. But no release enqueues malformed JSON.
    const isMalformed = body !== "" && error.cause instanceof SyntaxError;
    return { status: 422, outcome: isMalformed ? "dead" : "retry", error: { message: error.message.slice(0, ERROR_CHARS_MAX) } };
  }
}
