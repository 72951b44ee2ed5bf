/** Every callback may be async. One whose result matters is awaited. This file is for those that cannot be. */
import type { Host } from "./client-port.ts";

/** Whether a callback has returned a promise. */
export function isPromiseLike(result: unknown): result is PromiseLike<unknown> {
  return typeof (result as Partial<PromiseLike<unknown>> | undefined)?.then === "function";
}

/** Calls a listener that nobody awaits, and logs what it throws or rejects with. @param name such as `onFollowing` */
export function callListener(host: Pick<Host, "log">, name: string, call: () => unknown): void {
  logRejection(host, name, new Promise((resolve) => resolve(call())));
}

/**
 * Logs the failure of an async listener that nobody awaits. As an unhandled rejection, it would end the process.
 * @param name such as `onError` @param result what the listener has returned
 */
export function logRejection(host: Pick<Host, "log">, name: string, result: unknown): void {
  if (!isPromiseLike(result)) return;
  result.then(undefined, (error: unknown) =>
    host.log?.("warn", `${name} has failed: ${error instanceof Error ? error.message : String(error)}`),
  );
}
