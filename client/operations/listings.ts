/** Lists of services and schedules. A caller that may not read all of them asks the server for those that it may. */
import { isReason } from "../../core/errors.ts";
import type { ReadOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { tagOf } from "../../core/recipes/follow.ts";
import { type ScheduleState, listSchedules as readSchedules, readSchedule } from "../../core/recipes/queues/schedule.ts";
import {
  type Instance,
  type ServiceCatalogue,
  type ServiceFilter,
  matchesFilter,
  listAllServices as readServices,
} from "../../core/recipes/registry/services.ts";
import type { OperationStore } from "../wire/wire.ts";
import { operationStore } from "./operation.ts";
import { sendRead } from "../wire/calls.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";

/** Reads the instances of all services that the caller may read. A failure is always an error, and never an empty list. */
export async function listAllServices(
  context: RecipeContext,
  filter: ServiceFilter = {},
  options: ReadOptions = {},
): Promise<ServiceCatalogue> {
  try {
    return await readServices(context, filter, options);
  } catch (error) {
    type Reply = { services: Record<string, Instance[]>; revision: number };
    const { services, revision } = await sendRead<Reply>(serverAfter(error, context), "/v1/services", "services", options);
    const all = Object.entries(services).map(([name, instances]) => [name, instances.filter((one) => matchesFilter(filter, one))] as const);
    const found = new Map(all.filter(([, instances]) => instances.length > 0));
    return { services: found, revision, etag: tagOf([...found.values()].flat()) };
  }
}

/** Reads all schedules that the caller may read. */
export async function listSchedules(context: RecipeContext, options: ReadOptions = {}): Promise<ScheduleState[]> {
  refuseUnknown("listSchedules", options, ["signal", "serializable", "minRevision"]);
  try {
    return await readSchedules(context, options);
  } catch (error) {
    const listed = await sendRead<{ name: string }[]>(serverAfter(error, context), "/v1/schedules", "map", options);
    // The reply lacks the revision of each schedule.
    const states: (ScheduleState | undefined)[] = [];
    for (const { name } of listed) states.push(await readSchedule(context, name, options));
    return states.filter((state) => state !== undefined);
  }
}

/** @throws the error, unless it is a refusal and the store can be asked for less */
function serverAfter(error: unknown, context: RecipeContext): OperationStore {
  const store = operationStore(context);
  if (store === undefined || !isReason(error, "permissionDenied")) throw error;
  return store;
}
