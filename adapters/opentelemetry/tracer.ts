/**
 * Spans and the current trace context. The context follows the asynchronous work of a request, so the code between the route and the log
 * does not have to pass it on. Outside of sampled requests, this costs next to nothing.
 *
 * Nothing is registered with OpenTelemetry's global API, because one process may contain several members or a program with its own traces.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import {
  type Attributes,
  type Context,
  ROOT_CONTEXT,
  SpanKind,
  SpanStatusCode,
  type Tracer as SpanMaker,
  defaultTextMapSetter,
  trace,
} from "@opentelemetry/api";
import { W3CTraceContextPropagator } from "@opentelemetry/core";
import { isQuorateError } from "../../core/errors.ts";

/** A span in progress. */
export interface ActiveSpan {
  readonly context: Context;
  /** Wall-clock time at which `performance.now` was 0. All spans of a request use the same value, so that they are aligned. */
  readonly originMs: number;
}

/** Result of the work in a span. */
export interface Outcome {
  readonly attributes: Attributes;
  readonly isError?: boolean;
}

export interface SpanOptions<T> {
  readonly kind?: SpanKind;
  /**
   * Reads a request header by its lower-case name, to continue the caller's trace or start a new one. Default: a child of the current span.
   */
  readonly headers?: (name: string) => string | undefined;
  /** Called only if the span is recorded. */
  readonly attributes?: () => Attributes;
  /** Default: no attributes. */
  readonly done?: (result: T) => Outcome;
  /** Default: the reason of the error. */
  readonly failed?: (error: unknown) => Outcome;
}

const HEADERS = {
  get: (headers: NonNullable<SpanOptions<unknown>["headers"]>, name: string) => headers(name),
  keys: () => [],
};

export class Tracer {
  readonly #spans: SpanMaker;
  readonly #propagator = new W3CTraceContextPropagator();
  readonly #activeSpans = new AsyncLocalStorage<ActiveSpan>();

  constructor(spans: SpanMaker) {
    this.#spans = spans;
  }

  /** The current span. undefined: nothing is being recorded. */
  get active(): ActiveSpan | undefined {
    const active = this.#activeSpans.getStore();
    return active !== undefined && trace.getSpan(active.context)?.isRecording() === true ? active : undefined;
  }

  /** `traceparent` and `tracestate` of the current span, to continue the trace elsewhere. */
  headers(): Record<string, string> {
    const headers: Record<string, string> = {};
    const { active } = this;
    if (active !== undefined) this.#propagator.inject(active.context, headers, defaultTextMapSetter);
    return headers;
  }

  /** Runs synchronous or asynchronous work as a span. @returns the result of the work @throws what the work throws */
  span<T>(name: string, options: SpanOptions<Awaited<T>>, work: () => T): T {
    const { headers, kind = SpanKind.INTERNAL, attributes } = options;
    const above = headers === undefined ? this.active : undefined;
    if (headers === undefined && above === undefined) return work();
    const originMs = above?.originMs ?? Date.now() - performance.now();
    const parent = above?.context ?? this.#propagator.extract(ROOT_CONTEXT, headers!, HEADERS);
    const span = this.#spans.startSpan(name, { kind, startTime: originMs + performance.now() }, parent);
    if (!span.isRecording()) return work();
    if (attributes !== undefined) span.setAttributes(attributes());
    const end = (outcome: Outcome | undefined): void => {
      if (outcome !== undefined) span.setAttributes(outcome.attributes);
      if (outcome?.isError === true) span.setStatus({ code: SpanStatusCode.ERROR });
      span.end(originMs + performance.now());
    };
    const done = (result: Awaited<T>): Awaited<T> => {
      end(options.done?.(result));
      return result;
    };
    const failed = (error: unknown): never => {
      end((options.failed ?? failure)(error));
      throw error;
    };
    return this.#activeSpans.run({ context: trace.setSpan(parent, span), originMs }, () => {
      let result: T;
      try {
        result = work();
      } catch (error) {
        return failed(error);
      }
      return result instanceof Promise ? (result.then(done, failed) as T) : done(result as Awaited<T>);
    });
  }

  /** Records a span that has already ended. Times are from `performance.now`. */
  past({ context, originMs }: ActiveSpan, name: string, startMs: number, endMs: number, attributes: Attributes = {}): void {
    this.#spans.startSpan(name, { startTime: originMs + startMs, attributes }, context).end(originMs + endMs);
  }
}

/** Reports only the reason of an error, which is one of a few values. The message may contain keys. */
function failure(error: unknown): Outcome {
  return { attributes: { "error.type": isQuorateError(error) ? error.reason : "internal" }, isError: true };
}
