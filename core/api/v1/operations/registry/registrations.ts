/**
 * Server-side operations for client libraries that register in a service, group or pool with their own lease: see
 * core/recipes/registry/registration.ts. For manual requests, each kind has its own operations.
 */
import * as z from "zod";
import { ascii } from "../../../../bytes/bytes.ts";
import { REGISTRY_KINDS, registerOnMember, unregister } from "../../../../recipes/registry/registration.ts";
import { readEntryKey } from "../../../../recipes/registry/entry-operations.ts";
import { entryIn } from "../../../../recipes/registry/registry.ts";
import { servicePrefix } from "../../../../recipes/registry/services.ts";
import { leaseParam, nameParam, objectField, ttlParam } from "../../framework/fields.ts";
import { operation } from "../../framework/operation.ts";
import { empty, etagOf, json } from "../../framework/reply.ts";
import { admitInstance, readmitInstance } from "./instance-input.ts";
import { knownOwner, ownLeasesOf } from "./owners.ts";
import { GROUPS } from "../operation-groups.ts";

const params = z.object({ lease: leaseParam });
const entryId = {
  kind: z.enum(REGISTRY_KINDS).describe("Kind of registry."),
  name: nameParam.describe("Name of the service, group or pool."),
  id: nameParam.describe("ID of the entry."),
};

const enter = operation("PUT", "/v1/registrations/{lease}", () => ({
  group: GROUPS.registrations,
  summary: "Registers an instance, member or node, on a lease that the client chooses and renews.",
  description:
    "Creates or renews the lease, and sets the entry to `value`. Repeating the request has no further effect. Meant for client libraries: for manual use, `PUT /v1/services/{name}/{id}` and its equivalents are easier. Returns 409 if the ID belongs to another client.",
  params,
  body: z.strictObject({
    ...entryId,
    secret: z.string().describe("Secret of the owner. Only its hash is stored."),
    value: objectField.describe("The entry. An instance has the fields and rules of `PUT /v1/services/{name}/{id}`."),
    ttl: ttlParam.describe("Time to live without a renewal."),
    former: leaseParam
      .optional()
      .describe("Lease of the registration before this one. If the entry is on any other, it belongs to a later client."),
    replace: z.boolean().default(false).describe("Replace an entry whose owner has given no secret."),
  }),
  replies: {
    200: {
      description: "The entry is registered.",
      schema: z.object({
        incarnation: z.int().describe("Revision at which it was added."),
        revision: z.int().describe("Revision of its last change."),
      }),
    },
  },
  replay: (_, { note, revision }) => json(200, { incarnation: Number(note) || revision, revision }, revision, { etag: etagOf(revision) }),
  handle: async ({ params: { lease }, body: { value: sent, ttl, former, replace, ...at }, context, services }) => {
    const readStored = async () => {
      const prefix = servicePrefix(at.name);
      const { kv } = await readEntryKey(context, { prefix, id: at.id });
      return kv && entryIn(prefix, kv)?.value;
    };
    const admit = () => (former === undefined ? admitInstance(sent, services.prober) : readmitInstance(sent, services.prober, readStored));
    const value = at.kind === "services" ? await admit() : sent;
    const { incarnation, revision, asOf } = await registerOnMember(context, at, value, {
      lease,
      ttl,
      former,
      replaces: replace,
      owner: await knownOwner(at.secret),
      isOwnLease: ownLeasesOf(services),
      noteOf: (earlier = 0) => ascii(String(earlier)),
    });
    return json(200, { incarnation, revision }, asOf, { etag: etagOf(revision) });
  },
}));

const leave = operation("DELETE", "/v1/registrations/{lease}", () => ({
  group: GROUPS.registrations,
  summary: "Removes the entry, and revokes its lease. If it has ended already, nothing happens.",
  params,
  query: z.object(entryId),
  replies: { 204: { description: "The entry is removed." } },
  replay: () => empty(204),
  handle: async ({ params: { lease }, query, context, signal }) => {
    await unregister(context, query, lease, { signal });
    return empty(204);
  },
}));

export const registrationOperations = [enter, leave] as const;
