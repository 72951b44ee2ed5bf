/** Finds out whether a call may leave the incoming request that has made it, and be sent with the `fetch` of another. */
import { isNextJs } from "./uncached.ts";

/** Runs a task once the event loop has handled the I/O that is ready. */
export type Defer = (task: () => void) => void;

/** The parts of OpenTelemetry's global API that are used. */
interface TracingApi {
  readonly context?: { active(): { getValue(key: symbol): Span | undefined } };
}

interface Span {
  spanContext(): { readonly traceId: string; readonly spanId: string; readonly traceFlags: number };
}

const globals = globalThis as { readonly setImmediate?: Defer } & Record<symbol, TracingApi | undefined>;
/** Kept from the first client, because fake timers that a test installs later would hold back its calls. */
let immediate: Defer | undefined;

/** Unlike `navigator`, `WebSocketPair` exists at every compatibility date. Vercel's edge runtime also drops the work of ended requests. */
export function isWorker(): boolean {
  return "WebSocketPair" in globalThis || "EdgeRuntime" in globalThis;
}

/**
 * Lets a request wait for a promise that another may have created. Once that request has ended, newer versions of workerd reject the wait,
 * and older ones leave it pending. Here it always stays pending, so that the waiter's own timeout covers both.
 */
export function acrossRequests<T>(shared: Promise<T>): Promise<T> {
  if (!isWorker()) return shared;
  return shared.catch((error: unknown) => {
    const isDropped = error instanceof Error && error.message.includes("request that has since ended");
    if (!isDropped) throw error;
    return new Promise<never>(() => {});
  });
}

/** Returns `setImmediate`; undefined in browsers, and on Workers and similar hosts, which end a `fetch` with its incoming request. */
export function hostDefer(): Defer | undefined {
  if (isWorker()) return undefined;
  const { setImmediate: current } = immediate ? {} : globals;
  // Fake timers have a `clock`.
  return (immediate ??= current && !("clock" in current) ? current : undefined);
}

/** Returns the headers that keep a batched call in the current trace; undefined if the call needs a `fetch` of its own. */
export function traceHeaders(): Readonly<Record<string, string>> | undefined {
  // Next.js learns from the `fetch` that a page is dynamic. Datadog's tracer keeps its context to itself.
  if (isNextJs() || "_ddtrace" in globals) return undefined;
  const context = globals[Symbol.for("opentelemetry.js.api.1")]?.context?.active();
  const span = context?.getValue(Symbol.for("OpenTelemetry Context Key SPAN"))?.spanContext();
  if (span === undefined) return {};
  // A sampled trace should have the span of its `fetch`.
  return span.traceFlags & 1 ? undefined : { traceparent: `00-${span.traceId}-${span.spanId}-00` };
}
