/** Results that are usually at hand. Awaiting one would cost a promise and a microtask in every layer that passes it on. */

/** A value, or a promise of it if something has to be waited for. */
export type Eventually<T> = T | Promise<T>;

/** Like `then`, but calls `next` at once if the value is at hand. Errors are then thrown, and not returned as a rejection. */
export function andThen<T, R>(value: Eventually<T>, next: (value: T) => Eventually<R>): Eventually<R> {
  return value instanceof Promise ? value.then(next) : next(value);
}
