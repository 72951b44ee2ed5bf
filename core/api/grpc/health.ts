/**
 * `grpc.health.v1.Health`: tells load balancers and gRPC probes whether this member serves requests. As in etcd, there is one service with
 * the name "". It is serving while the member knows a leader and can apply writes. An alarm does not change that, because clients behind a
 * health-checking balancer must be able to free space. (etcd 3.4 always reports serving.)
 * Source: https://github.com/grpc/grpc/blob/master/doc/health-checking.md.
 */
import { QuorateError } from "../../errors.ts";
import type { Member } from "../../replica/member.ts";
import type { Cancellation } from "../v3/services/cancellation.ts";
import { type EnumTable, type MessageTable, enumeration, message, string } from "../v3/codec/message-table.ts";
import { type Service, erased } from "../v3/services/services.ts";
import type { Every } from "../v3/watch/watch.ts";

interface HealthCheckRequest {
  readonly service: string;
}
const REQUEST: MessageTable<HealthCheckRequest> = message("grpc.health.v1.HealthCheckRequest", { service: string("service", 1) });

const STATUS: EnumTable = {
  name: "grpc.health.v1.HealthCheckResponse_ServingStatus",
  values: ["UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"],
};
const [, SERVING, NOT_SERVING, SERVICE_UNKNOWN] = STATUS.values.map((_, number) => number) as [number, number, number, number];

interface HealthCheckResponse {
  /** An index into `STATUS`. */
  readonly status: number;
}
const RESPONSE: MessageTable<HealthCheckResponse> = message("grpc.health.v1.HealthCheckResponse", {
  status: enumeration(STATUS, "status", 1),
});

/** Interval at which a watch checks the status. */
const POLL_MS = 1_000;

export interface HealthDeps {
  readonly member: Member;
  readonly every: Every;
}

export function healthService({ member, every }: HealthDeps): Service {
  const statusOf = ({ service }: HealthCheckRequest): number => {
    if (service !== "") return SERVICE_UNKNOWN;
    const { leaderId, isStalled = false } = member.status();
    return leaderId !== "0" && !isStalled ? SERVING : NOT_SERVING;
  };
  const check = (request: HealthCheckRequest): HealthCheckResponse => {
    const status = statusOf(request);
    if (status === SERVICE_UNKNOWN) throw new QuorateError("notFound", "notFound", "unknown service");
    return { status };
  };
  /** Yields the current status, and then each change. */
  async function* watch(request: HealthCheckRequest, cancellation: Cancellation): AsyncGenerator<HealthCheckResponse, void, void> {
    let wake = (): void => {};
    const stop = every(POLL_MS, () => wake());
    const unlisten = cancellation.onCancel(() => wake());
    try {
      for (let reported = -1; !cancellation.isCanceled;) {
        const status = statusOf(request);
        if (status === reported) await new Promise<void>((resolve) => (wake = resolve));
        else yield { status: (reported = status) };
      }
    } finally {
      unlisten();
      stop();
    }
  }
  return {
    name: "grpc.health.v1.Health",
    methods: [
      erased({ kind: "unary", name: "Check", paths: [], request: REQUEST, reply: RESPONSE, call: check }),
      erased({
        kind: "serverStream",
        name: "Watch",
        paths: [],
        request: REQUEST,
        reply: RESPONSE,
        call: (request, _, cancellation) => watch(request, cancellation),
      }),
    ],
  };
}
