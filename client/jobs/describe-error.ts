/** Turns anything that a handler throws into text for the store. */
import { ERROR_CHARS_MAX, type JobError } from "../../core/recipes/push/job-protocol.ts";

/** Also ends a chain that is circular. */
const CAUSES_MAX = 4;

interface ErrorLike {
  readonly name?: unknown;
  readonly message?: unknown;
  readonly cause?: unknown;
  readonly errors?: unknown;
}

/** Returns the name and message of an error, and the chain of its causes. The stack stays in the application's log. */
export function describeError(thrown: unknown): JobError {
  const causes: string[] = [];
  for (let cause = findCause(thrown); cause !== undefined && causes.length < CAUSES_MAX; cause = findCause(cause)) {
    const { name, message } = describeOne(cause);
    causes.push(name ? `${name}: ${message}` : message);
  }
  return { ...describeOne(thrown), cause: causes.join("; ").slice(0, ERROR_CHARS_MAX) || undefined };
}

/** Node reports a failed connection to several addresses as an `AggregateError` without a message. */
function findCause(thrown: unknown): unknown {
  const { cause, errors } = Object(thrown) as ErrorLike;
  return cause ?? (Array.isArray(errors) ? errors[0] : undefined);
}

function describeOne(thrown: unknown): JobError {
  const { name, message } = Object(thrown) as ErrorLike;
  if (typeof message !== "string") return { message: stringify(thrown).slice(0, ERROR_CHARS_MAX) };
  return { name: typeof name === "string" ? name.slice(0, ERROR_CHARS_MAX) : undefined, message: message.slice(0, ERROR_CHARS_MAX) };
}

function stringify(value: unknown): string {
  if (typeof value !== "object" || value === null) return String(value);
  if (value instanceof Response) return `a response with the status ${value.status}`;
  try {
    return String(JSON.stringify(value));
  } catch {
    return `an object with the keys ${Object.keys(value).join(", ")}`; // it is circular, or has a bigint
  }
}
