/** What the response to a pushed request means. */
import * as z from "zod";
import { type JobReport, REPORT_STATUS, formatJobError } from "../recipes/push/job-protocol.ts";
import type { OutboundResult } from "../recipes/push/outbound-port.ts";
import { type GatewayFailure, gatewayFailure, isSuccess } from "../recipes/push/response.ts";

export interface Failure {
  /** `rejected`, `permanent` and `backpressure` are answers of the handler. */
  readonly kind: "rejected" | "permanent" | "backpressure" | GatewayFailure;
  readonly error: string;
  readonly retryAfterMs?: number | undefined;
  /** Text from the receiver, which only managers of the queue may see. */
  readonly response?: string | undefined;
}

/** A request that has ended. */
export interface Exchange {
  /** Its `webhook-id`. */
  readonly id: string;
  readonly result: OutboundResult;
  readonly durationMs: number;
  readonly wallMs: number;
}

const NO_CONNECTION = /^E(?:CONNREFUSED|NOTFOUND|AI_AGAIN|HOSTUNREACH|NETUNREACH|TIMEDOUT)$|^[A-Z_]*CERT[A-Z_]*$/;
/** Cloudflare's text and page for a Worker that has used too much processor time or memory. */
const WORKER_LIMIT = /error code: 1102|Worker exceeded resource limits/;
/** A proxy without a backend answers at once. A later 503 is more likely its timeout. */
const UNAVAILABLE_MS_MAX = 5_000;

const reportSchema = z.object({
  id: z.string(),
  outcome: z.enum(["done", "retry", "dead", "ready"]),
  error: z.object({ name: z.string().optional(), message: z.string(), cause: z.string().optional() }).optional().catch(undefined),
  retryAfterMs: z.number().min(0).optional().catch(undefined),
});

/** The rule of ordinary targets. @returns undefined for a 2xx response */
export function classifyStatus({ result, durationMs, wallMs }: Exchange): Failure | undefined {
  if (result.status === null) {
    const { error, isTimeout, isUnsent } = result;
    if (isTimeout) return { kind: "timeout", error: `${error}: raise the target's "timeout" if the handler needs longer` };
    return { kind: isUnsent || NO_CONNECTION.test(error) ? "unreachable" : "interrupted", error };
  }
  const { status, retry, retryAfter, server, excerpt } = result;
  if (isSuccess(status)) return undefined;
  const failure = { error: `HTTP ${status}`, response: excerpt, retryAfterMs: retryAfterMs(retryAfter, wallMs) };
  if (retry?.toLowerCase() === "never") return { ...failure, kind: "permanent" };
  if (status === 503 && WORKER_LIMIT.test(excerpt ?? "")) return { ...failure, kind: "rejected" };
  const hasDelay = failure.retryAfterMs !== undefined;
  if (status === 429 || (status === 503 && hasDelay)) return { ...failure, kind: "backpressure" };
  if (status === 503 && durationMs > UNAVAILABLE_MS_MAX) return { ...failure, kind: "timeout" };
  return { ...failure, kind: hasDelay ? "rejected" : (gatewayFailure(status, server) ?? "rejected") };
}

/** The rule of targets with the protocol `jobs`. @returns undefined only if the route has reported the expected outcome */
export function classifyReport(exchange: Exchange, expected: "done" | "ready"): Failure | undefined {
  const { id, result } = exchange;
  const failure = classifyStatus(exchange);
  if (result.status === null) return failure;
  const { status, outcome, excerpt } = result;
  const report = parseReport(result.report, id);
  if ((report?.outcome ?? outcome) === expected && failure === undefined) return undefined;
  if (report?.outcome === "retry" || report?.outcome === "dead") {
    return {
      kind: report.outcome === "dead" ? "permanent" : "rejected",
      error: failure?.error ?? "the handler failed",
      response: report.error && formatJobError(report.error),
      retryAfterMs: report.retryAfterMs,
    };
  }
  // An earlier `jobs.fetch` gives up on an input that its schema rejects, although the release that replaces it may accept that.
  if (failure !== undefined) return status === 422 ? { ...failure, kind: "rejected" } : failure;
  const cause =
    status === REPORT_STATUS
      ? "the platform has ended the run, or the route does not return the response of jobs.fetch unchanged"
      : "something other than jobs.fetch has answered, such as a login page";
  return { kind: "interrupted", error: `HTTP ${status} without an outcome: ${cause}`, response: excerpt };
}

/** @returns undefined unless the body is a report for this request */
export function parseReport(body: string | undefined, id: string): JobReport | undefined {
  if (body === undefined) return undefined;
  try {
    const report = reportSchema.parse(JSON.parse(body));
    return report.id === id ? report : undefined;
  } catch {
    return undefined; // the caller reports what has answered instead
  }
}

/** Parses `Retry-After` (RFC 9110 section 10.2.3): seconds, or a date. @returns undefined if it is neither */
export function retryAfterMs(header: string | undefined, wallMs: number): number | undefined {
  const text = header?.trim() ?? "";
  if (/^\d+$/.test(text)) return Number(text) * 1_000;
  // All three formats begin with the day of the week and are in GMT, which that of asctime does not say.
  // oxlint-disable-next-line no-restricted-globals -- parses text, and reads no clock
  const atMs = /^[A-Z][a-z]{2}/.test(text) ? Date.parse(text.endsWith("GMT") ? text : `${text} GMT`) : Number.NaN;
  return Number.isNaN(atMs) ? undefined : Math.max(0, atMs - wallMs);
}
