/** Operations that take an instance out of traffic and put it back: see core/recipes/registry/maintenance.ts. */
import { setMaintenance } from "../../../../recipes/registry/maintenance.ts";
import { operation } from "../../framework/operation.ts";
import { empty } from "../../framework/reply.ts";
import { entryParams } from "./registries.ts";
import { GROUPS } from "../operation-groups.ts";

const begin = operation("PUT", "/v1/services/{name}/{id}/maintenance", () => ({
  group: GROUPS.services,
  summary: "Takes an instance out of traffic. Returns 404 if it is neither registered nor in maintenance.",
  description:
    "It is listed as `draining` until the maintenance is ended, even if it leaves and registers again. Its secret is not needed.",
  params: entryParams,
  replies: { 204: { description: "The instance is in maintenance." } },
  replay: () => empty(204),
  handle: async ({ context, params, signal }) => {
    await setMaintenance(context, params, true, { signal });
    return empty(204);
  },
}));

const end = operation("DELETE", "/v1/services/{name}/{id}/maintenance", () => ({
  group: GROUPS.services,
  summary: "Ends the maintenance of an instance. Returns 404 if it is neither registered nor in maintenance.",
  params: entryParams,
  replies: { 204: { description: "The instance is not in maintenance." } },
  replay: () => empty(204),
  handle: async ({ context, params, signal }) => {
    await setMaintenance(context, params, false, { signal });
    return empty(204);
  },
}));

export const maintenanceOperations = [begin, end] as const;
