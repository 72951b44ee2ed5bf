/** Operations on the records of expired instances. The grants of a service apply to its record, which only root can access as a key. */
import * as z from "zod";
import type { Bytes } from "../../../../bytes/bytes.ts";
import { nameOfSegment, segmentOf } from "../../../../recipes/names.ts";
import type { ExpiredService } from "../../../../recipes/registry/expired-service.ts";
import { markRemoved } from "../../../../recipes/registry/entry-operations.ts";
import { servicePrefix } from "../../../../recipes/registry/services.ts";
import { deleteOp, modifiedAt, oneKey, putOp, txnOf } from "../../../../recipes/requests.ts";
import { checkAccess, checkCurrent, mayRead } from "../../../../access/authorised-member.ts";
import { checkUser } from "../../../../access/before-proposing.ts";
import { nameOf } from "../../../../access/caller.ts";
import { readKey } from "../../../../replica/read-keys.ts";
import { nameParam } from "../../framework/fields.ts";
import { guardedRootContext } from "../../framework/guard-checks.ts";
import { visibleCallers } from "../../../../local-store/service-callers.ts";
import { serviceRequestsOf } from "../../../../local-store/service-requests.ts";
import { type Call, operation } from "../../framework/operation.ts";
import { empty, json } from "../../framework/reply.ts";
import type { V1Services } from "../../framework/services.ts";
import { EXPIRED_MAX, RECORDS_MAX, encodeRecord, expiredInstanceOut, parseRecord, recordKey } from "../../../../leader/expiry-records.ts";
import {
  type DownService,
  askPeers,
  downServiceOut,
  findServiceProblems,
  requiredServiceOut,
  requiredServices,
} from "../../../../health/service-problems.ts";
import { instancesUnder, readExpiries, scanServices } from "../../../../leader/service-scans.ts";
import { GROUPS } from "../operation-groups.ts";

const expiredServiceOut = z.object({
  service: z.string(),
  down: z.boolean().describe("Whether the service has had no usable instance since."),
  instances: z.array(expiredInstanceOut).describe(`The newest first, at most ${EXPIRED_MAX}.`),
  omitted: z.int().describe("Number of earlier ones, which are not remembered."),
});

const unusableOut = downServiceOut.pick({ service: true, since: true, cause: true, required: true, callers: true });

const list = operation("GET", "/v1/expired-services", () => ({
  group: GROUPS.services,
  summary: "Returns the expired instances, the outages and the requirements of all services that the caller may read.",
  description: `Expired instances are remembered while their service has no usable instance, and otherwise for an hour, for at most ${RECORDS_MAX} services.`,
  replies: {
    200: {
      description: "The services.",
      schema: z.object({
        services: z.array(expiredServiceOut),
        outages: z
          .array(unusableOut)
          .describe(
            "The services that are down, however their instances went: they are required or asked for, and none is usable. The latest first.",
          ),
        unusable: z.array(unusableOut).describe("The other services without a usable instance that are a warning."),
        required: z.array(requiredServiceOut),
        retired: z.array(z.string()).describe("The names of the retired services."),
        time: z.int().describe("The clock of the store, in milliseconds since 1970."),
        revision: z.int(),
      }),
    },
  },
  handle: async ({ member, services, caller }) => {
    await member.readBarrier();
    const { auth, revision } = services.member.store;
    checkCurrent(auth, caller);
    checkUser(auth, nameOf(caller));
    const { down } = await findServiceProblems(services, await askPeers(services));
    const isReadable = (segment: Bytes): boolean => mayRead(auth, caller, instancesUnder(segment));
    const toJson = ({ service, since, cause, required, callers }: DownService): z.infer<typeof unusableOut> => {
      return { service, since, cause, required, callers: visibleCallers(auth, caller, callers) };
    };
    const outages = down.filter(({ asked, segment }) => asked && isReadable(segment)).map(toJson);
    const unusable = down.filter(({ asked, segment }) => !asked && isReadable(segment)).map(toJson);
    const scan = await scanServices(services);
    const required = requiredServices(scan).flatMap(({ segment, ...service }) => (isReadable(segment) ? [service] : []));
    const retired = [...scan.retired].filter(isReadable).map(nameOfSegment);
    const readable = [...(await readExpiries(services))].filter(([segment]) => isReadable(segment));
    const found = readable.map(([segment, { isDown, ...rest }]): ExpiredService => ({
      service: nameOfSegment(segment),
      down: isDown,
      ...rest,
    }));
    const time = Math.floor(services.host.clockMs());
    return json(200, { services: found, outages, unusable, required, retired, time, revision }, revision, { "cache-control": "no-store" });
  },
}));

const forget = operation("DELETE", "/v1/expired-services/{name}", () => ({
  group: GROUPS.services,
  summary:
    "Forgets the expired instances of a service, so that callers stop using them, and their warning ends. Registered instances stay.",
  params: z.object({ name: nameParam }),
  query: z.object({ id: nameParam.optional().describe("Forget only this instance.") }),
  replies: { 204: { description: "They are forgotten, or there were none." } },
  handle: async (call) => {
    await call.member.readBarrier();
    await forgetExpired(call, call.params.name, call.query.id);
    return empty(204);
  },
}));

/** @param id undefined: all expired instances of the service @throws QuorateError permissionDenied */
export async function forgetExpired(call: Call, name: string, id: string | undefined): Promise<void> {
  const { member, services, caller, signal } = call;
  const { store } = services.member;
  const key = recordKey(segmentOf(name));
  const root = await guardedRootContext(call);
  for (;;) {
    checkAccess(store.auth, caller, "delete", instancesUnder(segmentOf(name)));
    const kv = readKey(store, key);
    if (kv === undefined) return;
    await markRemoved(root, servicePrefix(name), id, { signal });
    const record = parseRecord(kv);
    const instances = id === undefined ? [] : (record?.instances.filter((one) => one.id !== id) ?? []);
    const write = instances.length === 0 ? deleteOp(oneKey(key)) : putOp(key, encodeRecord({ ...record!, instances }));
    const { succeeded } = await root.store.txn(txnOf([modifiedAt(key, kv.modRevision)], [write]), { signal });
    if (!succeeded) continue;
    serviceRequestsOf(store).restart(segmentOf(name), services.host.clockMs());
    // The write is root's, so the audit log would not show who asked for it.
    member.audit?.record({ operation: "expiredServiceForget", subject: name });
    return;
  }
}

/** Whether the store remembers that an instance has expired. Callers may then still use it. */
export function hasExpired({ member }: V1Services, name: string, id: string): boolean {
  return parseRecord(readKey(member.store, recordKey(segmentOf(name))))?.instances.some((one) => one.id === id) === true;
}

export const expiredServiceOperations = [list, forget] as const;
