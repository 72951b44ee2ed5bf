/** Operations for services and their instances: see core/recipes/registry/services.ts. */
import * as z from "zod";
import type { RecipeContext } from "../../../../recipes/client-port.ts";
import { markRemoved, readEntryKey, updateEntry } from "../../../../recipes/registry/entry-operations.ts";
import { derivedSecret } from "../../../../recipes/registry/entry-secrets.ts";
import { watchRegistry } from "../../../../recipes/registry/read-registry.ts";
import { type Entry, type Value, entryIn } from "../../../../recipes/registry/registry.ts";
import { mapLabels } from "../../../../recipes/registry/instance-labels.ts";
import {
  ANNOUNCED,
  STATUSES,
  type ServiceChange,
  type ServiceFilter,
  type ServiceInfo,
  type ServiceList,
  instanceOf,
  listServices,
  candidateOf,
  statusesToPick,
  servicePrefix,
  matchesFilter,
  serviceChanges,
  serviceListOf,
  withDefaults,
} from "../../../../recipes/registry/services.ts";
import { type ServiceCheck, keepVerdict, checkSettingsOf } from "../../../../recipes/registry/service-check.ts";
import { withAddress } from "../../../../recipes/registry/service-input.ts";
import { errBadField, errNoSuch } from "../../../../errors.ts";
import { inSlices } from "../../../../flow/steps.ts";
import { UNLIMITED_TTL, milliseconds } from "../../../../recipes/durations.ts";
import { needsParsing } from "../../../../recipes/registry/parsed-store.ts";
import type { KeyValue } from "../../../../store/command.ts";
import { durationField, flagParam, nameParam, ttlParam, waitParam } from "../../framework/fields.ts";
import { Listing } from "../../framework/long-json.ts";
import { operation } from "../../framework/operation.ts";
import { readableServices } from "./readable-services.ts";
import { FORMATS_OUT, formatParam, writeAs } from "./service-formats.ts";
import { empty, etagOf, json } from "../../framework/reply.ts";
import { admitInstance, changeIn, instanceFields, instanceIn, refuseCheck } from "./instance-input.ts";
import { knownOwner } from "./owners.ts";
import { PickCache } from "./pick-cache.ts";
import {
  type ListKeys,
  conditionalReply,
  enterReply,
  enteredOut,
  entryParams,
  heartbeatOperation,
  leaveReply,
  listHeaders,
  listReply,
  newSecretHeader,
  replayEntered,
  secretHeader,
  unlessGone,
} from "./registries.ts";
import { type ServerEvent, eventStream, lastEventId, wantsEvents } from "../../framework/waiting.ts";
import { asReported, isInMaintenance, withMaintenance } from "../../../../recipes/registry/maintenance.ts";
import { serviceTarget } from "../../../../recipes/registry/registration.ts";
import { expiredServiceOperations, hasExpired } from "./expired-services.ts";
import { maintenanceOperations } from "./service-maintenance.ts";
import { statementOperations } from "./service-statements.ts";
import { GROUPS } from "../operation-groups.ts";

const TTL = "30s";
/** Nothing registers an instance again that only checks renew. It has to outlast an outage, during which it is `critical`. */
const CHECKED_TTL = "1d";
/** Number of checks in each TTL, if they are to renew it: one of them may come late, or fail. */
const CHECKS_IN_TTL = 3;
/** A list that is some seconds old is fine. If the store fails, one that is some minutes old is better than none. */
const CACHE = "max-age=2, stale-while-revalidate=30, stale-if-error=600";
const DRAIN_MS_MAX = 55_000;

const checkedOut = z
  .object({ status: z.enum(["passing", "critical", "refused"]), output: z.string() })
  .optional()
  .describe("Result of the last health check, or why the address cannot be called.");
const instanceOut = z.looseObject({
  id: z.string(),
  address: z.string(),
  url: z.string().optional(),
  ...z.object(instanceFields).partial({ scheme: true, ...mapLabels(() => true as const), check: true }).shape,
  port: z.int().optional(),
  checked: checkedOut,
  maintenance: z
    .object({ reported: z.enum(STATUSES).describe("The status that the instance reports itself.") })
    .optional()
    .describe("Set while an operator keeps the instance `draining`."),
  incarnation: z.int(),
  revision: z.int(),
});
const listOut = z.object({ instances: z.array(instanceOut), revision: z.int() });
const allOut = z.object({ services: z.record(z.string(), z.array(instanceOut)), revision: z.int() });

const propertyParams = {
  status: z.enum(STATUSES).optional().describe("Only instances with this status."),
  tag: z.string().optional().describe("Only instances with this tag."),
  zone: z.string().optional().describe("Only instances in this zone."),
};
const filterParams = { ...propertyParams, format: formatParam };

const register = operation("PUT", "/v1/services/{name}/{id}", () => ({
  group: GROUPS.services,
  summary: "Registers an instance, or renews it.",
  description:
    "It is listed until it is removed, or until its TTL expires without a heartbeat. An instance that was registered without a secret is renewed by the same request, and replaced by one with another body and no secret; its heartbeats then return 409. In all other cases, a request that does not have the secret of a live instance returns 409, unless it has `force`.",
  params: entryParams,
  query: z.object({
    ttl: ttlParam.describe(
      'Time without a renewal after which it is removed, at least "2s". Default: 30s; 1d with `check.renews`; 100 years with `Quorate-Announcement`.',
    ),
    force: flagParam.describe("Replace the instance with this ID even if it has another secret."),
  }),
  headers: newSecretHeader.extend({
    "quorate-announcement": flagParam.describe(
      "Says that no heartbeats will follow, so the instance stays until it is removed or its `ttl` ends. That end is no failure, nor is that of a TTL of an hour or more.",
    ),
  }),
  body: instanceIn,
  replies: {
    200: { description: "The instance was registered already, and is renewed.", schema: enteredOut },
    201: { description: "The instance is registered.", schema: enteredOut },
  },
  replay: replayEntered,
  handle: async (call) => {
    const { name, id } = call.params;
    const isAnnounced = call.headers["quorate-announcement"];
    const renewedTtl = call.body.check?.renews === true ? CHECKED_TTL : TTL;
    const { ttl = isAnnounced ? UNLIMITED_TTL : renewedTtl, force } = call.query;
    const value = admitInstance(call.body, call.services.prober);
    refuseRareChecks(value["check"] as ServiceCheck | undefined, ttl);
    const target = serviceTarget(name, id);
    const defaultSecret = call.headers["quorate-secret"] === undefined ? await derivedSecret(target, call.request.body) : undefined;
    const stored = isAnnounced ? { ...value, [ANNOUNCED]: true } : value;
    return enterReply(call, target, { ttl, longest: UNLIMITED_TTL, defaultSecret, force }, () => stored);
  },
}));

const heartbeat = heartbeatOperation(
  "services",
  "Renews an instance. Returns 410 if it is no longer listed; register again in that case.",
  servicePrefix,
);

const change = operation("PATCH", "/v1/services/{name}/{id}", () => ({
  group: GROUPS.services,
  summary: "Changes some fields of an instance. Returns 410 if it is no longer listed.",
  params: entryParams,
  headers: secretHeader,
  body: changeIn,
  replies: { 200: { description: "The instance is changed.", schema: z.object({ revision: z.int() }) } },
  replay: (_, { revision }) => json(200, { revision }, revision, { etag: etagOf(revision) }),
  handle: async ({ params: { name, id }, headers, body, context, services, signal }) => {
    const secret = headers["quorate-secret"];
    const target = { prefix: servicePrefix(name), id, secret, owner: await knownOwner(secret) };
    const merged = (value: Value, { lease }: Entry) => {
      const changed = { ...asReported(value), ...body } as ServiceInfo;
      // An instance whose stored address would now be refused can still drain.
      const isLocated = [body.address, body.port, body.scheme, body.check].some((field) => field !== undefined);
      const next = withDefaults(isLocated ? withAddress(changed) : changed);
      if (body.check !== undefined) {
        refuseCheck(next, services.prober);
        refuseRareChecks(next["check"] as ServiceCheck, `${services.member.store.lease(lease)?.ttlSeconds ?? 0}s`);
      }
      return withMaintenance(keepVerdict(next, value), isInMaintenance(value));
    };
    const { revision } = await updateEntry(context, target, merged, { signal });
    return json(200, { revision }, revision, { etag: etagOf(revision) });
  },
}));

const leave = operation("DELETE", "/v1/services/{name}/{id}", () => ({
  group: GROUPS.services,
  summary: "Removes an instance. If it has expired, callers stop using it. If it is unknown, nothing happens.",
  params: entryParams,
  query: z.object({
    drain: durationField
      .refine((ms) => ms <= DRAIN_MS_MAX, "must be at most 55s")
      .optional()
      .describe("First mark it as `draining` for this time, at most 55s. Clients then stop choosing it. The reply comes after that."),
  }),
  headers: secretHeader,
  replies: { 204: { description: "The instance is removed." } },
  replay: () => empty(204),
  handle: async (call) => {
    const { context, headers, params, query, services, signal } = call;
    const target = { prefix: servicePrefix(params.name), id: params.id };
    const mayHaveExpired = hasExpired(services, params.name, params.id);
    const isGone = mayHaveExpired && (await readEntryKey(context, target, { signal })).kv === undefined;
    if (isGone) await markRemoved({ ...context, recorder: undefined }, target.prefix, target.id, { signal });
    if (query.drain !== undefined) {
      const draining = (value: Value) => withMaintenance({ ...asReported(value), status: "draining" }, isInMaintenance(value));
      // Only the removal completes the request.
      await context.recorder?.claim();
      const entry = await unlessGone(
        updateEntry({ ...context, recorder: undefined }, { ...target, secret: headers["quorate-secret"] }, draining, { signal }),
      );
      if (entry === undefined) return empty(204);
      await services.host.sleep(query.drain, signal);
      // An instance that has restarted and registered again meanwhile stays.
      const { kv } = await readEntryKey(context, target, { signal });
      const reported = kv && asReported(entryIn(target.prefix, kv)?.value ?? {});
      if (reported !== undefined && reported["status"] !== "draining") return empty(204);
    }
    return leaveReply(call, target);
  },
}));

const list = operation("GET", "/v1/services/{name}", () => ({
  group: GROUPS.services,
  summary: "Returns the instances.",
  description:
    "With `wait` and the ETag of an earlier reply in `If-None-Match`, waits until the list changes. With `Accept: text/event-stream`, streams all instances and then each change. If the store cannot answer, it returns an error, never an empty list. A caller that may read no service gets 403.",
  params: z.object({ name: nameParam }),
  query: z.object({
    ...filterParams,
    wait: waitParam,
  }),
  headers: listHeaders,
  replies: {
    200: {
      description: "The instances.",
      schema: z.union([listOut, ...FORMATS_OUT]),
      events: {
        snapshot: listOut,
        up: instanceOut,
        changed: instanceOut,
        down: z.looseObject({ cause: z.enum(["delete", "expire", "changed"]), ...instanceOut.shape }),
      },
      headers: { etag: "Changes whenever the list changes." },
    },
    304: { description: "The list has not changed." },
  },
  handle: (call) => {
    const { context, params, query, request, services } = call;
    const { wait: _, format, ...filter } = query;
    // Prometheus asks for its targets whether or not anyone needs them.
    call.store.countsAsCaller = format !== "prometheus";
    if (wantsEvents(request)) return eventStream(services, (until) => events(context, params.name, filter, lastEventId(request), until));
    return listReply(call, {
      ...keysOf(params.name, filter),
      variant: [filter, format],
      hasChecksum: true,
      cacheControl: CACHE,
      read: (options) => listServices(context, params.name, filter, options),
      toJson: (found) => (format === undefined ? listToJson(found) : writeAs(context, format, new Map([[params.name, found.instances]]))),
    });
  },
}));

function keysOf(name: string, filter: ServiceFilter): ListKeys {
  const prefix = servicePrefix(name);
  if (Object.values(filter).every((wanted) => wanted === undefined)) return { prefix };
  const mayShow = (kv: KeyValue): boolean => {
    if (needsParsing(kv)) return true; // the read of the list parses it in steps
    const entry = entryIn(prefix, kv);
    const instance = entry && instanceOf(entry);
    return instance !== undefined && matchesFilter(filter, instance);
  };
  return { prefix, mayShow };
}

const pickable = new PickCache((entry) => {
  const instance = instanceOf(entry);
  return instance && candidateOf(instance);
});

const pick = operation("GET", "/v1/services/{name}/pick", () => ({
  group: GROUPS.services,
  summary: "Chooses an instance for one call. Returns 404 if there is none.",
  description:
    "Without `status`, it is a passing one, or one with a warning if no other is left. If you need instances often, keep the list and watch it instead.",
  params: z.object({ name: nameParam }),
  query: z.object({
    ...propertyParams,
    key: z.string().optional().describe("The same instance for the same key, as long as it exists. Default: at random, by weight."),
  }),
  replies: { 200: { description: "The instance.", schema: instanceOut } },
  handle: async (call) => {
    const { key, tag, zone } = call.query;
    const service = await pickable.read(call, servicePrefix(call.params.name));
    for (const status of statusesToPick(call.query.status)) {
      const candidates = service.select([status, tag, zone], ({ instance }) => matchesFilter({ status, tag, zone }, instance));
      const picked = candidates.pick(call.context.host, key === undefined ? "weighted" : "hash", key);
      if (picked !== undefined) return json(200, picked.instance, service.revision, { "cache-control": "no-store" });
    }
    throw errNoSuch(`the service ${JSON.stringify(call.params.name)} has no matching instance`);
  },
}));

const listAll = operation("GET", "/v1/services", () => ({
  group: GROUPS.services,
  summary: "Returns the instances of all services that the caller may read.",
  description:
    "Services without instances are included only for Traefik, which then answers their requests with 503. If the store cannot answer, it returns an error, never an empty list.",
  query: z.object(filterParams),
  headers: z.object({
    "if-none-match": z.string().optional().describe("ETag of an earlier reply. Returns 304 if no instance has changed."),
  }),
  replies: {
    200: {
      description: "The instances by the name of their service.",
      schema: z.union([allOut, ...FORMATS_OUT]),
      headers: { etag: "Changes whenever an instance changes." },
    },
    304: { description: "No instance has changed." },
  },
  handle: async (call) => {
    const { context, query, headers } = call;
    const { format, ...filter } = query;
    const found = await readableServices(call, {
      filter,
      format,
      known: headers["if-none-match"],
      toJson: ({ services, revision }) =>
        format === undefined ? new Listing({ services, revision }, 3) : writeAs(context, format, services),
    });
    return conditionalReply(call, found, CACHE);
  },
}));

/** Unlike `watchServices`, it builds no list for a change. */
async function* events(
  context: RecipeContext,
  name: string,
  filter: ServiceFilter,
  after: number | undefined,
  signal: AbortSignal,
): AsyncGenerator<ServerEvent> {
  const { host } = context;
  for await (const registry of watchRegistry(context, servicePrefix(name), { after, signal })) {
    const { revision } = registry;
    if (registry.changes === null) {
      const data = listToJson(await inSlices(host, registry.entries.size, serviceListOf(host, name, registry, filter)));
      yield { event: "snapshot", id: revision, data };
      continue;
    }
    const changes = await inSlices(host, registry.changes.length, serviceChanges(registry.changes, filter));
    // Only the last event of a revision has its ID. A client that resumes after an earlier one gets the whole revision again and loses
    // nothing.
    for (const [at, one] of changes.entries()) yield eventOf(one, at === changes.length - 1 ? revision : revision - 1);
  }
}

/** @throws QuorateError badField if the registration would expire between two checks that should renew it */
function refuseRareChecks(check: ServiceCheck | undefined, ttl: string): void {
  if (check?.renews === true && milliseconds(ttl, "ttl") < CHECKS_IN_TTL * checkSettingsOf(check).intervalMs)
    throw errBadField("ttl", `ttl: must be at least ${CHECKS_IN_TTL} times check.interval, because only checks renew the registration`);
}

function eventOf(one: ServiceChange, id: number): ServerEvent {
  const data = one.type === "down" ? { ...one.instance, cause: one.cause } : one.instance;
  return { event: one.type, id, data };
}

function listToJson({ instances, revision }: ServiceList): Listing {
  return new Listing({ instances, revision }, 2);
}

export const serviceOperations = [
  register,
  list,
  pick,
  listAll,
  heartbeat,
  change,
  leave,
  ...maintenanceOperations,
  ...expiredServiceOperations,
  ...statementOperations,
] as const;
