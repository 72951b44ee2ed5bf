/**
 * Like `instanceof Error`, but also for an error from another realm. In a sandbox such as Jest's, the errors of `fetch` and the reasons of
 * signals are not instances of the sandbox's `Error`.
 */
export function isError(value: unknown): value is Error {
  if (value instanceof Error) return true;
  const tag = Object.prototype.toString.call(value);
  return tag === "[object Error]" || tag === "[object DOMException]";
}

/** Like `instanceof AggregateError`, but also for an error from another realm. */
export function isAggregateError(value: unknown): value is AggregateError {
  return isError(value) && Array.isArray((value as Partial<AggregateError>).errors);
}

/** The message of a thrown value, which need not be an `Error`. */
export const errorMessage = (error: unknown): string => (isError(error) ? error.message : String(error));
