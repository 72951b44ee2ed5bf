/** Runs the job that a pushed request is for. The store records the body of a failed response in the target's attempts. */
import { isReason } from "../../core/errors.ts";
import { verifyDelivery } from "../verify-delivery.ts";
import type { JobsConnection } from "./connection.ts";
import type { JobDefinition } from "./job.ts";

/** @param jobs by the name of their queue */
export async function receiveJob(
  connection: JobsConnection,
  jobs: ReadonlyMap<string, JobDefinition>,
  request: Request,
): Promise<Response> {
  if (request.method !== "POST") return new Response("jobs are delivered with POST", { status: 405, headers: { allow: "POST" } });
  // Percent-encoding changes no character of a job's queue.
  const queue = request.headers.get("quorate-queue") ?? "";
  const definition = jobs.get(queue);
  let isAccepted = false;
  try {
    const codec = definition?.codec ?? { decode: () => undefined };
    const message = await verifyDelivery(request, { secret: await connection.targetSecret(queue), codec });
    isAccepted = true;
    // It is retried, because the next attempt may reach a newer deployment.
    if (definition === undefined) return new Response(`this deployment does not define ${queue}`, { status: 404 });
    const q = connection.client();
    await definition.run({
      q,
      message,
      txn: () => q.txn().acknowledge(message),
      // Deno prints a warning if the signal of a request is read.
      get signal() {
        return request.signal;
      },
    });
    return new Response(null, { status: 204 });
  } catch (error) {
    // A handler's own calls can fail for the same reasons, and those failures must be retried.
    if (!isAccepted && isReason(error, "unauthenticated")) return new Response(error.message, { status: 401 });
    connection.report(error, definition ? queue : "a delivery");
    if (!isAccepted && isReason(error, "badValue"))
      return new Response(error.message, { status: 422, headers: { "quorate-retry": "never" } });
    return new Response(String(error), { status: 500 });
  }
}
