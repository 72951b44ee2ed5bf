/**
 * Interrupts tasks that block the event loop for too long, which would delay requests and cost a leader its leadership. The tasks must have
 * no side effects, since they can stop anywhere.
 */
import { type Context, Script, createContext } from "node:vm";
import { TooSlow } from "../../core/api/v1/operations/config/schema-checks.ts";

const CALL = new Script("task()");
let context: Context | undefined;

/** Returns a runner whose tasks share one budget, and throw `TooSlow` when it is spent. */
export function timeBudget(budgetMs: number): <T>(task: () => T) => T {
  let leftMs = budgetMs;
  return <T>(task: () => T): T => {
    const startedMs = performance.now();
    let result: T | undefined;
    context ??= createContext({});
    context["task"] = () => void (result = task());
    try {
      CALL.runInContext(context, { timeout: Math.max(1, Math.ceil(leftMs)), displayErrors: false });
    } catch (error) {
      // This error belongs to the context, where `Error` is another class.
      if ((error as { code?: unknown } | null)?.code === "ERR_SCRIPT_EXECUTION_TIMEOUT") throw new TooSlow();
      throw error;
    } finally {
      context["task"] = undefined;
      leftMs -= performance.now() - startedMs;
    }
    return result as T;
  };
}
