/** Operations that say whether a service must be up: see core/leader/service-statements.ts. The grants of the service apply. */
import * as z from "zod";
import { type Bytes, EMPTY } from "../../../../bytes/bytes.ts";
import { errConflict, errNoSuch } from "../../../../errors.ts";
import { segmentOf } from "../../../../recipes/names.ts";
import { createdAt, deleteOp, oneKey, putOp, txnOf } from "../../../../recipes/requests.ts";
import type { Operation } from "../../../../store/command.ts";
import { checkAccess } from "../../../../access/authorised-member.ts";
import { hasKeys } from "../../../../replica/read-keys.ts";
import { nameParam } from "../../framework/fields.ts";
import { guardedRootContext } from "../../framework/guard-checks.ts";
import { type Call, operation } from "../../framework/operation.ts";
import { empty } from "../../framework/reply.ts";
import type { V1Services } from "../../framework/services.ts";
import { recordKey } from "../../../../leader/expiry-records.ts";
import { askPeers, findServiceProblems } from "../../../../health/service-problems.ts";
import { countInstances, instancesUnder } from "../../../../leader/service-scans.ts";
import {
  RETIREMENTS,
  RETIREMENTS_MAX,
  encodeRequirement,
  readStatements,
  requirementKey,
  retirementKey,
} from "../../../../leader/service-statements.ts";
import { demandReviewOf } from "../../../../health/unmet-demand.ts";
import { GROUPS } from "../operation-groups.ts";
import { forgetExpired } from "./expired-services.ts";

const serviceParams = z.object({ name: nameParam });

const startRequiring = operation("PUT", "/v1/required-services/{name}", () => ({
  group: GROUPS.services,
  summary: "Requires a service: it is down when it has had no usable instance for 20 seconds, even if nobody asks for it.",
  description: "This also holds for a service that has never had an instance. It ends the retirement of the service.",
  params: serviceParams,
  query: z.object({
    min: z.coerce
      .number()
      .pipe(z.int().min(1))
      .optional()
      .describe("Fewer usable instances than this are a warning. Default: as before, or 1."),
  }),
  replies: { 204: { description: "The service is required." } },
  handle: async (call) => {
    const segment = await checkGrant(call, call.params.name);
    const { min } = call.query;
    const key = requirementKey(segment);
    const put = putOp(key, encodeRequirement(min ?? 1));
    const putIfNew: Operation = { op: "txn", ...txnOf([createdAt(key, 0)], [put]) };
    await write(call, [min === undefined ? putIfNew : put, deleteOp(oneKey(retirementKey(segment)))]);
    call.member.audit?.record({ operation: "serviceRequire", subject: call.params.name });
    return empty(204);
  },
}));

const stopRequiring = operation("DELETE", "/v1/required-services/{name}", () => ({
  group: GROUPS.services,
  summary: "Ends the requirement of a service, so that it is down only while callers ask for it.",
  params: serviceParams,
  replies: { 204: { description: "The service is not required." } },
  handle: async (call) => {
    const segment = await checkGrant(call, call.params.name);
    await write(call, [deleteOp(oneKey(requirementKey(segment)))]);
    call.member.audit?.record({ operation: "serviceStopRequiring", subject: call.params.name });
    return empty(204);
  },
}));

const retire = operation("PUT", "/v1/retired-services/{name}", () => ({
  group: GROUPS.services,
  summary: "Retires a service: it is not down, whoever asks for it, until an instance registers again.",
  description: `This forgets its expired instances. A requirement stays, and applies again when the retirement ends. Returns 409 if it has an instance that is not draining, and 404 if the store knows neither an instance nor a caller of it. The last ${RETIREMENTS_MAX} retirements are kept.`,
  params: serviceParams,
  replies: { 204: { description: "The service is retired." } },
  handle: async (call) => {
    const { services, params } = call;
    const segment = await checkGrant(call, params.name);
    const quoted = JSON.stringify(params.name);
    // A critical instance counts too: it may be a failed release, whose outage must stay visible.
    const staying = await countInstances(services, segment, ({ status }) => status !== "draining", 1);
    if (staying > 0) throw errConflict(`the service ${quoted} still has an instance. To retire it, stop or remove its instances first`);
    if (!(await isKnown(services, segment))) throw errNoSuch(`no service ${quoted} is known`);
    const room = await makeRoomFor(services, segment);
    await write(call, [putOp(retirementKey(segment), EMPTY), ...room]);
    call.member.audit?.record({ operation: "serviceRetire", subject: params.name });
    await forgetExpired(call, params.name, undefined);
    return empty(204);
  },
}));

/** @returns the name as it is in keys @throws QuorateError permissionDenied */
async function checkGrant({ member, services, caller }: Call, name: string): Promise<Bytes> {
  const segment = segmentOf(name);
  await member.readBarrier();
  checkAccess(services.member.store.auth, caller, "delete", instancesUnder(segment));
  return segment;
}

/** Writes as root, because no grant covers these keys. */
async function write(call: Call, operations: readonly Operation[]): Promise<void> {
  const root = await guardedRootContext(call);
  await root.store.txn(txnOf([], operations), { signal: call.signal });
}

/** Any other name is probably a typing error, which must not look like the end of an outage. */
async function isKnown(services: V1Services, segment: Bytes): Promise<boolean> {
  const ranges = [instancesUnder(segment), ...[recordKey, requirementKey, retirementKey].map((keyOf) => oneKey(keyOf(segment)))];
  if (ranges.some((range) => hasKeys(services.member.store, range))) return true;
  const { down, unknown } = await findServiceProblems(services, await askPeers(services));
  const isAskedFor = unknown.includes(segment) || down.some((one) => one.segment === segment);
  return isAskedFor || (await demandReviewOf(services).readLosses()).has(segment);
}

/**
 * Deletes the oldest retirement if the limit is reached, with the requirement that it has suspended. At most two, because concurrent
 * requests can exceed the limit.
 */
async function makeRoomFor(services: V1Services, segment: Bytes): Promise<Operation[]> {
  const others = [...(await readStatements(services, RETIREMENTS))].filter(([other]) => other !== segment);
  const excess = others.toSorted(([, a], [, b]) => b.modRevision - a.modRevision).slice(RETIREMENTS_MAX - 1);
  return excess.slice(-2).flatMap(([oldest]) => [deleteOp(oneKey(retirementKey(oldest))), deleteOp(oneKey(requirementKey(oldest)))]);
}

export const statementOperations = [startRequiring, stopRequiring, retire] as const;
