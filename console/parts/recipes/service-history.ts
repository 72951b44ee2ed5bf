/** What the store remembers of instances besides their keys: which have expired, which services are down, and why each has last failed. */
import type { ServiceRecords } from "../../../diagnosis/incident.ts";
import type { ReplyOf } from "../../../core/api/v1/reply-types.ts";
import { segmentOf } from "../../../core/recipes/names.ts";
import { type ApiCall, send } from "../../api.ts";
import { type Polled, usePoll } from "../poll.ts";

/** A record can change without a change of an instance, and only root could watch it. */
const RECORDS_EVERY_MS = 2_000;
/** The timeline scans the history, so it is read less often. A current failure is in the instance itself. */
const EVENTS_EVERY_MS = 15_000;
const EVENTS_MAX = 1_000;

/** The last failure of an instance. */
export interface PastFailure {
  readonly failure: string;
  readonly time: number;
}

/**
 * The expired instances, outages and requirements of the services that the user may read.
 * @param changes when it changes, they are read again at once
 */
export function useServiceRecords(changes: number): Polled<ServiceRecords> {
  return usePoll(readServiceRecords, RECORDS_EVERY_MS, "", changes);
}

/** @throws QuorateError */
export const readServiceRecords = (signal?: AbortSignal): Promise<ServiceRecords> =>
  send({ method: "GET", path: "/v1/expired-services" }, signal);

/** The request that removes the expired instances of a service. */
export function forgetExpired(name: string): ApiCall {
  return { method: "DELETE", path: `/v1/expired-services/${segmentOf(name)}`, repeatable: true };
}

/** The first page of a service's timeline, newest first. */
export function useServiceEvents(name: string): ReplyOf<"GET /v1/timeline">["entries"] | undefined {
  const path = `/v1/timeline?kind=service&limit=${EVENTS_MAX}&name=${encodeURIComponent(name)}`;
  return usePoll((signal) => send<ReplyOf<"GET /v1/timeline">>({ method: "GET", path }, signal), EVENTS_EVERY_MS, name).value?.entries;
}

/** The last failure of each instance of a service, by its ID, as far as the first page of the timeline reaches. */
export function useFailures(name: string): ReadonlyMap<string, PastFailure> {
  const failures = new Map<string, PastFailure>();
  for (const { instance, failure, time } of useServiceEvents(name)?.toReversed() ?? [])
    if (instance !== undefined && failure !== undefined) failures.set(instance, { failure, time });
  return failures;
}
