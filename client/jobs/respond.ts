/** Builds the response to a delivery. See core/recipes/push/job-protocol.ts. */
import type { Host } from "../../core/recipes/client-port.ts";
import {
  EARLY_RESPONSE_HEADER,
  type JobReport,
  OUTCOME_HEADER,
  PROTOCOL_HEADER,
  REPORT_STATUS,
  formatJobError,
} from "../../core/recipes/push/job-protocol.ts";
import { startTimer } from "../../core/recipes/timers.ts";
import { describeError } from "./describe-error.ts";
import { prepareEarlyReturn } from "./next-revalidation.ts";

/** For a store that has few connections, and therefore does not make them optional. */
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

/** A request, of which only the headers are read. */
interface WithHeaders {
  readonly headers: Pick<Headers, "get">;
}

/** Whether the store reads reports. For a target without `protocol`, it reads only the status and the headers. */
export const wantsReport = ({ headers }: WithHeaders): boolean => headers.get(PROTOCOL_HEADER) === "jobs";
const serialize = (id: string | null, { status: _, ...report }: Result): string => JSON.stringify({ id, ...report });

/** Responds with a result that is already known. */
export function respond(request: WithHeaders, result: Result): Response {
  const { status, outcome, error, retryAfterMs } = result;
  if (outcome === "done") return new Response(null, { status, headers: { [OUTCOME_HEADER]: outcome } });
  if (wantsReport(request)) return new Response(serialize(request.headers.get("webhook-id"), result), { status, headers: REPORT_HEADERS });
  const headers = new Headers();
  if (outcome === "dead") headers.set("quorate-retry", "never");
  else if (retryAfterMs !== undefined) headers.set("retry-after", String(Math.ceil(retryAfterMs / 1_000)));
  return new Response(error && formatJobError(error), { status, headers });
}

/** @returns undefined if the run takes longer than `ms` */
function waitFor(host: Host, run: Promise<Result>, ms: number): Promise<Result | void> {
  return new Promise((resolve, reject) => {
    const cancel = startTimer(host, ms, resolve);
    run.finally(cancel).then(resolve, reject);
  });
}

/**
 * Responds to a run that has begun. Frameworks end a request's work when its route returns, so the response is returned before the run ends
 * only if the store needs its headers, or the connection needs a heartbeat.
 * @param run rejects only if `onError` throws
 */
export async function respondToRun(
  host: Host,
  request: Request,
  run: Promise<Result>,
  onError: (error: unknown) => Promise<void>,
): Promise<Response> {
  const finishRequest = wantsReport(request) ? prepareEarlyReturn() : undefined;
  if (finishRequest === undefined) return respond(request, await run);
  const quick = await waitFor(host, run, request.headers.get(EARLY_RESPONSE_HEADER) === "optional" ? HEARTBEAT_MS : HEADERS_AFTER_MS);
  if (quick) return respond(request, quick);

  // Not in `pull`, which is no longer called once the store has disconnected.
  const finished = run.then(async (result): Promise<Result> => {
    try {
      finishRequest();
      return result;
    } catch (error) {
      await onError(error);
      return result.outcome === "done" ? { status: 500, outcome: "retry", error: describeError(error) } : result;
    }
  });
  finished.catch(() => {}); // the stream reports it
  const id = request.headers.get("webhook-id");
  const encoder = new TextEncoder();
  const body = new ReadableStream<Uint8Array>({
    // Many servers send the headers only with the first chunk.
    start: (controller) => controller.enqueue(encoder.encode("\n")),
    pull: async (controller) => {
      const result = await waitFor(host, finished, HEARTBEAT_MS);
      controller.enqueue(encoder.encode(result ? serialize(id, result) : "\n"));
      if (result) controller.close();
    },
  });
  return new Response(body, { status: REPORT_STATUS, headers: REPORT_HEADERS });
}
