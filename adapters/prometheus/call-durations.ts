/** How long the methods of the v3 API take, over gRPC and over the JSON gateway together, as etcd measures it. */
import { Histogram, REQUEST_SECONDS } from "../../core/api/histogram.ts";
import type { RouteTable } from "../../core/api/http/route-table.ts";
import type { MethodCounts } from "../grpc/served-method.ts";
import { routesOf } from "./method-calls.ts";
import type { Labels } from "./page.ts";

interface Durations {
  readonly all: Histogram;
  readonly failed: Histogram;
}

/** The durations of a method over gRPC and over the JSON gateway. */
export function durationsOf(method: MethodCounts, table: RouteTable): Durations {
  const { seconds, failedSeconds } = method;
  const routes = routesOf(method, table);
  return {
    all: total([...(seconds ? [seconds] : []), ...routes.flatMap((route) => [...route.seconds.values()])]),
    failed: total([...(failedSeconds ? [failedSeconds] : []), ...routes.map((route) => route.failedSeconds)]),
  };
}

/** The durations of a method with etcd's labels. Methods that etcd does not measure, or that were never called, are omitted. */
export function byOutcome(method: MethodCounts, table: RouteTable): (readonly [Labels, Histogram])[] {
  const type = requestType(method);
  if (type === undefined) return [];
  const { all, failed } = durationsOf(method, table);
  const outcomes = [
    [{ type, success: "true" }, total([all], failed)],
    [{ type, success: "false" }, failed],
  ] as const;
  return outcomes.filter(([, { count }]) => count > 0);
}

/** etcd's name for the requests of a method. */
function requestType({ service, method, seconds }: MethodCounts): string | undefined {
  if (seconds === null) return undefined;
  if (method === "Compact") return "Compaction";
  if (service === "etcdserverpb.Auth") return method.startsWith("Auth") ? method : `Auth${method}`;
  return service === "etcdserverpb.KV" || ["LeaseGrant", "LeaseRevoke", "Alarm"].includes(method) ? method : undefined;
}

/** Adds up histograms of durations of requests, which all have the same bounds. @param without is subtracted */
function total(histograms: readonly Histogram[], without?: Histogram): Histogram {
  const all = new Histogram(REQUEST_SECONDS);
  const add = ({ counts, sum, count }: Histogram, sign: number): void => {
    counts.forEach((observed, at) => void (all.counts[at]! += sign * observed));
    all.sum += sign * sum;
    all.count += sign * count;
  };
  for (const histogram of histograms) add(histogram, 1);
  if (without !== undefined) add(without, -1);
  return all;
}
