/** What the store remembers of instances besides their keys: which have expired, which services are down, and why each has last failed. */
import type { ServiceRecords } from "../../../client/diagnosis/incident.ts";
import type { ReplyOf } from "../../../core/api/v1/reply-types.ts";
import { isQuorateError } from "../../../core/errors.ts";
import { segmentOf } from "../../../core/recipes/names.ts";
import { type ApiCall, send } from "../../api.ts";
import { type Polled, usePoll } from "../poll.ts";

/** A record can change without a change of an instance, and only root could watch it. */
const RECORDS_EVERY_MS = 2_000;
/** The timeline scans the history, so it is read less often. A current failure is in the instance itself. */
const FAILURES_EVERY_MS = 15_000;
const EVENTS_MAX = 1_000;

/** The last failure of an instance. */
export interface PastFailure {
  readonly failure: string;
  readonly time: number;
}

/** The expired instances and the outages of the services that the user may read. */
export function useServiceRecords(): Polled<ServiceRecords> {
  return usePoll(async (signal) => {
    try {
      return await send<ServiceRecords>({ method: "GET", path: "/v1/expired-services" }, signal);
    } catch (error) {
      // During an upgrade, the page may have moved to a member of a release before 0.8.
      if (isQuorateError(error) && error.reason === "nothingThere") return { services: [] };
      throw error;
    }
  }, RECORDS_EVERY_MS);
}

/** The request that removes the expired instances of a service. */
export function forgetExpired(name: string): ApiCall {
  return { method: "DELETE", path: `/v1/expired-services/${segmentOf(name)}`, repeatable: true };
}

/** The last failure of each instance of a service, by its ID, as far as the first page of the timeline reaches. */
export function useFailures(name: string): ReadonlyMap<string, PastFailure> | undefined {
  const path = `/v1/timeline?kind=service&limit=${EVENTS_MAX}&name=${encodeURIComponent(name)}`;
  const read = async (signal: AbortSignal): Promise<ReadonlyMap<string, PastFailure>> => {
    const { entries } = await send<ReplyOf<"GET /v1/timeline">>({ method: "GET", path }, signal);
    const failures = new Map<string, PastFailure>();
    for (const { instance, failure, time } of entries.toReversed())
      if (instance !== undefined && failure !== undefined) failures.set(instance, { failure, time });
    return failures;
  };
  return usePoll(read, FAILURES_EVERY_MS, name).value;
}
