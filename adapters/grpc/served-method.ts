/** A registered method: how its calls start, and their counters. */
import { performance } from "node:perf_hooks";
import { Histogram, REQUEST_SECONDS } from "../../core/api/histogram.ts";
import type { Method, Service } from "../../core/api/v3/services/services.ts";
import type { MessageCounts } from "./grpc-call.ts";
import { type CallStarter, type MethodDeps, starterOf } from "./grpc-methods.ts";
import { OK } from "./grpc-status.ts";

/** Counts of calls, for metrics. */
export interface MethodCounts {
  readonly service: string;
  readonly method: string;
  /** The method's paths in the JSON gateway, without the version prefix. */
  readonly paths: readonly string[];
  /** Kind of the method, as go-grpc-prometheus names it. */
  readonly type: "unary" | "server_stream" | "bidi_stream";
  readonly started: number;
  /** Number of ended calls by status code. */
  readonly handled: ReadonlyMap<number, number>;
  /** Messages of streams; null for unary methods, of which each call has one in each direction. */
  readonly messages: MessageCounts | null;
  /** Durations from headers to status; null for streaming methods and for those that wait for other clients. */
  readonly seconds: Histogram | null;
  /** Durations of the failed calls only. */
  readonly failedSeconds: Histogram | null;
}

const TYPES: Readonly<Record<Method["kind"], MethodCounts["type"]>> = {
  unary: "unary",
  waiting: "unary",
  serverStream: "server_stream",
  bidiStream: "bidi_stream",
  watch: "bidi_stream",
};

/** Starts and counts the calls of one method. */
export class ServedMethod implements MethodCounts {
  readonly start: CallStarter;
  readonly isUnary: boolean;
  readonly isRange: boolean;
  readonly service: string;
  readonly method: string;
  readonly paths: readonly string[];
  readonly type: MethodCounts["type"];
  started = 0;
  readonly handled = new Map<number, number>();
  readonly messages: MessageCounts | null;
  readonly seconds: Histogram | null;
  readonly failedSeconds: Histogram | null;

  constructor(service: Service, method: Method, deps: MethodDeps) {
    this.start = starterOf(method, deps);
    this.isUnary = method.kind === "unary";
    this.isRange = method.name === "Range";
    this.service = service.name;
    this.method = method.name;
    this.paths = method.paths;
    this.type = TYPES[method.kind];
    this.messages = this.type === "unary" ? null : { received: 0, sent: 0 };
    this.seconds = method.kind === "unary" ? new Histogram(REQUEST_SECONDS) : null;
    this.failedSeconds = this.seconds && new Histogram(REQUEST_SECONDS);
  }

  /** @param beganMs from `performance.now` */
  ended(code: number, beganMs: number): void {
    this.handled.set(code, (this.handled.get(code) ?? 0) + 1);
    const seconds = (performance.now() - beganMs) / 1_000;
    this.seconds?.observe(seconds);
    if (code !== OK) this.failedSeconds?.observe(seconds);
  }
}
