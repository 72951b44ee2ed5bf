/**
 * Errors as `application/problem+json` (RFC 9457). `status` and `code` identify the error, `detail` explains it, and `field` names an
 * invalid field. `outcome` is "unknown" if a write may have happened, and "none" if nothing was changed. `retryAfterMs` is present if the
 * same request may succeed later.
 */
import * as z from "zod";
import { utf8Encode } from "../../bytes/utf8.ts";
import type { ErrorReason } from "../../error-reasons.ts";
import { type ErrorCode, QuorateError, errUserEmpty } from "../../errors.ts";
import { statusOf, statusText } from "./error-table.ts";
import { mayHaveHappened } from "../../replica/unknown-outcome.ts";
import type { ApiReply } from "./exchange.ts";
import type { Credentials } from "../../access/credentials.ts";

export const PROBLEM_TYPE = "application/problem+json";

export const problemSchema = z.looseObject({
  type: z.string(),
  title: z.string(),
  status: z.int(),
  detail: z.string(),
  code: z.string().describe("Identifies the error, in snake case."),
  field: z.string().optional().describe("Invalid field of the request."),
  outcome: z.enum(["none", "unknown"]).describe("`none`: nothing was changed. `unknown`: the write may have happened."),
  grant: z.string().optional().describe("With status 403: a grant that the caller lacks, such as `queues:mail:take`."),
  retryAfterMs: z.int().optional().describe("Time in milliseconds after which the same request may succeed."),
});

const BY_REASON: Readonly<Partial<Record<ErrorReason, number>>> = {
  compacted: 410,
  futureRevision: 404,
  requestTooLarge: 413,
  messageTooLarge: 413,
  noSpace: 507,
  leaseExists: 409,
  leaseTtlTooLarge: 400,
  sessionLost: 410,
  schemaFailed: 422,
  keyReused: 422,
  held: 423,
  preconditionFailed: 412,
  userEmpty: 401,
  authFailed: 401,
  methodNotAllowed: 405,
  notLeader: 503,
};

/** The others have the same status as in etcd's gateway. */
const BY_CODE: Readonly<Partial<Record<ErrorCode, number>>> = { canceled: 499, failedPrecondition: 409 };

const TYPE = "urn:quorate:problem:";

/** If the error does not specify a time. */
const RETRY_AFTER_MS = 1_000;

type Problem = z.infer<typeof problemSchema>;

/** The problem as an object, for streams that have already begun. */
export function problemOf(error: QuorateError): Problem {
  const { reason, details } = error;
  const status = statusFor(error);
  const field = details["field"];
  const given = details["retryAfterMs"];
  const retryAfterMs = typeof given === "number" ? Math.ceil(given) : status === 429 || status === 503 ? RETRY_AFTER_MS : undefined;
  const extra = Object.entries(details).filter(([name, value]) => value !== null && name !== "retryAfterMs");
  const standard = {
    type: TYPE + snakeCase(reason),
    title: statusText(status),
    status,
    detail: detailOf(error),
    code: snakeCase(reason),
    ...(typeof field === "string" ? { field } : {}),
    // A client that half-closes its connection reads this, and its write may be in flight. A result that was not retained may have been a
    // success or a refusal.
    outcome: mayHaveHappened(error) || reason === "waitCanceled" || reason === "resultNotKept" ? "unknown" : "none",
    ...(retryAfterMs === undefined ? {} : { retryAfterMs }),
  } as const;
  // The standard fields come first for readers, and again last, so that no detail can overwrite them.
  return { ...standard, ...Object.fromEntries(extra), ...standard };
}

/** etcd's clients compare its messages, so only a problem can say more. */
function detailOf({ reason, message, details: { allowed } }: QuorateError): string {
  if (reason === "userEmpty" && message === errUserEmpty().message) return "no valid credentials were sent";
  return typeof allowed === "string" ? `${message}: the limit is ${allowed}` : message;
}

/**
 * etcd has one error for missing credentials and for a wrong password. This says which it is, with the same code, and lists the
 * causes of an invalid token.
 * @returns other errors unchanged
 */
export function withCredentialsDetail(error: QuorateError, request: Credentials): QuorateError {
  const header = request.header("authorization");
  const hasPassword = /^basic /i.test(header ?? "");
  if (error.reason === "invalidAuthToken" && error.message.endsWith("invalid auth token")) {
    const causes = hasPassword
      ? "the password is wrong, or this is an app or a namespace without logins, which accepts only passwords of the default store's administrators"
      : "it has expired, was revoked, or belongs to another store or namespace than this address";
    return new QuorateError(error.code, error.reason, `${error.message}: ${causes}`, error.details);
  }
  if (error.reason !== "userEmpty") return error;
  if (header !== undefined && !hasPassword) return error;
  const detail = header === undefined ? "authentication is on, and no credentials were sent" : "the user name or password is wrong";
  return new QuorateError(error.code, error.reason, detail, error.details);
}

export function problemReply(error: QuorateError, headers: Readonly<Record<string, string>> = {}): ApiReply {
  return replyOf(problemOf(error), headers);
}

/** The reply for failures outside of an operation: before the request reached it, or after it failed to answer. */
export function faultProblem(status: number, reason: string, detail: string): ApiReply {
  const code = snakeCase(reason);
  const outcome = status === 500 || status === 504 ? "unknown" : "none";
  const retryAfterMs = status === 503 ? { retryAfterMs: RETRY_AFTER_MS } : {};
  return replyOf({ type: TYPE + code, title: statusText(status), status, detail, code, outcome, ...retryAfterMs });
}

function replyOf(problem: Problem, headers: Readonly<Record<string, string>> = {}): ApiReply {
  const { status, retryAfterMs } = problem;
  return {
    status,
    headers: {
      "content-type": PROBLEM_TYPE,
      "cache-control": "no-store",
      ...(retryAfterMs === undefined ? {} : { "retry-after": String(Math.ceil(retryAfterMs / 1_000)) }),
      ...(status === 401 ? { "www-authenticate": "Bearer" } : {}),
      ...headers,
    },
    body: utf8Encode(`${JSON.stringify(problem)}\n`),
  };
}

function statusFor({ code, reason }: QuorateError): number {
  return BY_REASON[reason] ?? BY_CODE[code] ?? statusOf(code);
}

function snakeCase(reason: string): string {
  return reason.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}
