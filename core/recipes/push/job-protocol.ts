/**
 * How `jobs.fetch` reports the outcome of a run. A status is not enough: a login page also answers 200, and a long run has to send its
 * status before it ends. docs/recipes/push.md specifies the protocol.
 */

/** The store sends this header with the value `jobs` if the target has that protocol. */
export const PROTOCOL_HEADER = "quorate-protocol";
/** A store that can wait for any number of responses sends this header with the value `optional`. One on Workers can wait for only six. */
export const EARLY_RESPONSE_HEADER = "quorate-early-response";
/** With the value `done`, it stands for the report in a response without a body. */
export const OUTCOME_HEADER = "quorate-outcome";
/** Begins the `webhook-id` of a request that checks the route, and runs no job. */
export const CHECK_ID_PREFIX = "check_";
/** The status of a response whose outcome is only in its body. */
export const REPORT_STATUS = 202;
/** The size limit of a report, without the white space before it. */
export const REPORT_BYTES_MAX = 16_384;
/** The length limit of each field of an error. */
export const ERROR_CHARS_MAX = 500;

/** What a handler has thrown. */
export interface JobError {
  readonly name?: string | undefined;
  readonly message: string;
  readonly cause?: string | undefined;
}

/** The body of a response, as JSON. */
export interface JobReport {
  /** The `webhook-id` of the request, so that a cached or unrelated body is not taken for its outcome. */
  readonly id: string;
  /** `ready` answers a check. */
  readonly outcome: "done" | "retry" | "dead" | "ready";
  readonly error?: JobError | undefined;
  /** With `retry`: the minimum delay. */
  readonly retryAfterMs?: number | undefined;
}

/** Formats an error for people, within the length limits. */
export function formatJobError({ name, message, cause }: JobError): string {
  const cut = (text: string): string => text.slice(0, ERROR_CHARS_MAX);
  return `${name ? `${cut(name)}: ` : ""}${cut(message)}${cause ? `\nCaused by: ${cut(cause)}` : ""}`;
}
