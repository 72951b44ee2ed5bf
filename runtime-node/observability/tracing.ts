/**
 * Traces requests if `--enable-distributed-tracing` is set. The parts of a member are passed through these functions when it is assembled.
 * With tracing off, they are returned unchanged, and the OpenTelemetry packages are not loaded.
 */
import type { Route } from "../../core/api/http/exchange.ts";
import type { Service } from "../../core/api/v3/services/services.ts";
import type { Consensus } from "../../core/replica/consensus/consensus-port.ts";
import type { LogStorage } from "../../core/replica/log-storage-port.ts";
import type { Member } from "../../core/replica/member.ts";
import { packageVersion } from "../package-version.ts";
import type { Settings } from "../config/settings.ts";

export interface Tracing {
  storage(storage: LogStorage): LogStorage;
  consensus(consensus: Consensus): Consensus;
  /** The member as the APIs use it. */
  member(member: Member): Member;
  /** Wraps the handlers of requests. @param views `services` are the methods served over gRPC */
  views<T extends { readonly routes: readonly Route[]; readonly services: readonly Service[] }>(views: T): T;
  close(): Promise<void>;
}

type Notice = (level: "info" | "warn", message: string, details: Record<string, unknown>) => void;

const same = <T>(one: T): T => one;
const OFF: Tracing = { storage: same, consensus: same, member: same, views: same, close: () => Promise.resolve() };

export async function openTracing(settings: Settings, onLog: Notice): Promise<Tracing> {
  if (!settings["enable-distributed-tracing"]) return OFF;
  const [{ openCollector }, { Tracer }, { TracedLog, tracedMember }, { tracedRoutes, tracedServices }] = await Promise.all([
    import("../../adapters/opentelemetry/collector.ts"),
    import("../../adapters/opentelemetry/tracer.ts"),
    import("../../adapters/opentelemetry/traced-replica.ts"),
    import("../../adapters/opentelemetry/traced-requests.ts"),
  ]);
  const collector = openCollector({
    url: settings["distributed-tracing-address"],
    serviceName: settings["distributed-tracing-service-name"],
    instanceId: settings["distributed-tracing-instance-id"],
    instanceName: settings.name,
    version: packageVersion(),
    samplingRatio: settings["distributed-tracing-sampling-rate"] / 1_000_000,
    onLog,
  });
  const tracer = new Tracer(collector.spans);
  const log = new TracedLog(tracer);
  return {
    storage: (storage) => log.storage(storage),
    consensus: (consensus) => log.consensus(consensus),
    member: (member) => tracedMember(member, tracer),
    views: (views) => ({ ...views, routes: tracedRoutes(views.routes, tracer), services: tracedServices(views.services, tracer) }),
    close: () => collector.close(),
  };
}
