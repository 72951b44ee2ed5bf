/** Names the limits of Cloudflare Workers in errors: https://developers.cloudflare.com/workers/platform/limits/ */
import { QuorateError, errNoResponse } from "../../core/errors.ts";
import { isError } from "../../core/is-error.ts";
import { warnOnce } from "../warnings.ts";
import { isWorker } from "./request-context.ts";

/** Cloudflare does not document these messages, and its errors have no code. The second is for calls through bindings. */
const NO_SUBREQUESTS_LEFT = /^Too many (subrequests|API requests by single worker invocation)/i;

const QUEUED = "the Worker has held the request back while six others of its invocation waited for their headers";

/** Converts the error with which a Worker refuses to send a request, and returns any other unchanged. */
export function withSubrequestLimit(error: unknown): unknown {
  // A remote error comes from an object or a Worker that has received the request.
  const isRefusal = isError(error) && NO_SUBREQUESTS_LEFT.test(error.message) && (error as { readonly remote?: boolean }).remote !== true;
  if (!isRefusal) return error;
  const message =
    "this invocation of the Worker has used up its subrequests, so the request was not sent: " +
    "do less in one invocation, or raise the limit (50 on the free plan)";
  warnOnce(message, "subrequests"); // for releases and background work, which throw nothing
  return new QuorateError("resourceExhausted", "tooManyRequests", message, { limit: "subrequests" }, { cause: error });
}

/** The error of a request that has timed out. A Worker may never have sent it. */
export function errTimedOut(url: string): QuorateError {
  const error = errNoResponse({ url });
  return isWorker() ? new QuorateError(error.code, error.reason, `${error.message}, or ${QUEUED}`, error.details) : error;
}

/** See `Host.explainLateRenewal`. */
export function explainLateRenewal(option: string): string | undefined {
  if (!isWorker()) return undefined;
  const explanation = `the store has not answered, or ${QUEUED}. Send at most five at once, or set a ${option} that outlasts the work`;
  warnOnce(`a renewal was too late: ${explanation}`, `late ${option}`); // middleware turns the error into a status
  return explanation;
}
