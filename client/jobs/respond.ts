/** Builds the response to a delivery. See core/recipes/push/job-protocol.ts. */
import type { Host } from "../../core/recipes/client-port.ts";
import { type JobReport, OUTCOME_HEADER, PROTOCOL_HEADER, REPORT_STATUS, formatJobError } from "../../core/recipes/push/job-protocol.ts";

/** A run that ends within this time needs no stream, and the platform's log shows its real status. */
const HEADERS_AFTER_MS = 100;
/** Servers and proxies close silent connections, Bun after only ten seconds. */
const HEARTBEAT_MS = 5_000;
/** Compression and nginx would otherwise buffer the heartbeats. */
const REPORT_HEADERS = { "content-type": "application/json", "cache-control": "no-store, no-transform", "x-accel-buffering": "no" };

/** How a delivery has ended. */
export interface Result extends Omit<JobReport, "id"> {
  /** Used unless the headers have already been sent. */
  readonly status: number;
}

/** Whether the store reads reports. One of an earlier release reads only the status and the headers. */
export const wantsReport = ({ headers }: Request): boolean => headers.get(PROTOCOL_HEADER) === "jobs";
const serialize = (id: string | null, { status: _, ...report }: Result): string => JSON.stringify({ id, ...report });

/** Responds with a result that is already known. */
export function respond(request: Request, result: Result): Response {
  const { status, outcome, error, retryAfterMs } = result;
  if (outcome === "done") return new Response(null, { status, headers: { [OUTCOME_HEADER]: outcome } });
  if (wantsReport(request)) return new Response(serialize(request.headers.get("webhook-id"), result), { status, headers: REPORT_HEADERS });
  const headers = new Headers();
  if (outcome === "dead") headers.set("quorate-retry", "never");
  else if (retryAfterMs !== undefined) headers.set("retry-after", String(Math.ceil(retryAfterMs / 1_000)));
  return new Response(error && formatJobError(error), { status, headers });
}

/**
 * Responds to a run that has begun. A long one sends its headers early, because the store on Workers can wait for only six at once.
 * @param run rejects only if `onError` throws
 */
export async function respondToRun(host: Host, request: Request, run: Promise<Result>): Promise<Response> {
  const ended = new AbortController();
  const end = (): void => ended.abort(null);
  void run.then(end, end);
  const waitForResult = (ms: number): Promise<Result | void> => host.sleep(ms, ended.signal).catch(() => run);
  const quick = await (wantsReport(request) ? waitForResult(HEADERS_AFTER_MS) : run);
  if (quick) return respond(request, quick);

  const id = request.headers.get("webhook-id");
  const encoder = new TextEncoder();
  const body = new ReadableStream<Uint8Array>({
    // Many servers send the headers only with the first chunk.
    start: (controller) => controller.enqueue(encoder.encode("\n")),
    pull: async (controller) => {
      const result = await waitForResult(HEARTBEAT_MS);
      controller.enqueue(encoder.encode(result ? serialize(id, result) : "\n"));
      if (result) controller.close();
    },
  });
  return new Response(body, { status: REPORT_STATUS, headers: REPORT_HEADERS });
}
