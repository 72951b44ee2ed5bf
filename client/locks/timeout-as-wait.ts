/** Other libraries call the limit of a wait `timeout`. A program that passes it without a type check must not wait forever. */
import { parseDuration } from "../../core/recipes/durations.ts";
import type { WaitOptions } from "../../core/recipes/locks/acquisition.ts";
import { unitWarning } from "../../core/recipes/unit-warning.ts";

/**
 * Renames `timeout` to `wait` if its meaning is clear. It is not for 0, which often means no limit, or for a number that looks like
 * seconds. Such a value stays, and is reported as an unknown option.
 */
export function timeoutAsWait<O extends WaitOptions>(options: O): O {
  const { timeout } = options as { readonly timeout?: unknown };
  if (timeout === undefined || options.wait !== undefined) return options;
  const isClear = Boolean(parseDuration(String(timeout), "ms")) && unitWarning("timeout", timeout) === undefined;
  return isClear ? { ...options, timeout: undefined, wait: timeout } : options;
}
