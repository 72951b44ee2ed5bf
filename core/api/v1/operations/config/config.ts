/** Operations for configuration: see core/recipes/config/config.ts and core/recipes/config/rollout.ts. */
import * as z from "zod";
import { utf8Encode } from "../../../../bytes/utf8.ts";
import { errBadField, errKeyAbsent } from "../../../../errors.ts";
import {
  type ConfigChange,
  configPrefix,
  configSchema,
  publishConfig,
  readConfig,
  readPastConfig,
  readConfigEntry,
  setConfigSchema,
} from "../../../../recipes/config/config.ts";
import { rollBackConfig, rolledBackKeys } from "../../../../recipes/config/rollback.ts";
import type { AsOf } from "../../../../recipes/client-port.ts";
import { plainTextOf } from "../../../../values/text.ts";
import { declaredAt } from "../../../../recipes/declare.ts";
import { sharedStore } from "../../../../recipes/registry/parsed-store.ts";
import { inSlices } from "../../../../flow/steps.ts";
import { type Rollout, acknowledgeConfig, configRollout, isRolledOut, whenRolledOut } from "../../../../recipes/config/rollout.ts";
import { ENTRY_BYTES, snapshotToJson, valuesToSet } from "./config-json.ts";
import { checkSeesRecords, configHistoryOperations, keeperOf, listPublications } from "./config-history.ts";
import { configEvents, newestConfigEvents } from "./config-streams.ts";
import { WatchProgress, progressReports } from "../watch-progress.ts";
import { lastChange } from "./last-change.ts";
import { conditionHeaders, idempotencyKey, revisionIn } from "../../framework/conditions.ts";
import { isJson, requireUtf8, withoutMark } from "../../framework/json-body.ts";
import { withUnit } from "../../../../recipes/durations.ts";
import { flagParam, nameParam, objectField, objectOf, revisionParam, ttlParam, waitParam } from "../../framework/fields.ts";
import { Listing, listJson } from "../../framework/long-json.ts";
import { BYTES, type Call, operation } from "../../framework/operation.ts";
import { bytes, empty, etagOf, json } from "../../framework/reply.ts";
import { listHeaders, listReply } from "../registry/registries.ts";
import { withSchemaCheck } from "./schema-checks.ts";
import { eventStream, lastEventId, wantsEvents } from "../../framework/waiting.ts";
import { base64Field } from "../../framework/wire.ts";
import { GROUPS } from "../operation-groups.ts";

const params = z.object({ name: nameParam });
const keyParams = z.object({ name: nameParam, key: nameParam });
const GONE = "Returns 410 if that state has been compacted, and is not among the last publications.";
const publishedOut = z.object({ revision: z.int() });

const valuesOut = {
  values: z
    .record(z.string(), z.unknown())
    .describe("Values by key. Text that is not JSON is a string. Binary values are only in `bytes`."),
  bytes: z.record(z.string(), z.string()).optional().describe("The stored form of the values that are not JSON, in base64."),
};
const snapshotOut = z.object({
  revision: z.int(),
  ...valuesOut,
  revisions: z.record(z.string(), z.int()).describe("Revision of each key's last change."),
});
const changeOut = z.object({ revision: z.int(), ...valuesOut, deleted: z.array(z.string()) });

const matchHeaders = z.object({
  "if-match": conditionHeaders.shape["if-match"],
  "if-none-match": z.literal("*").optional().describe(conditionHeaders.shape["if-none-match"].description!),
  "idempotency-key": idempotencyKey,
});

function conditionIn(headers: z.output<typeof matchHeaders>): ConfigChange["ifRevision"] {
  const { "if-match": match, "if-none-match": none } = headers;
  if (match === undefined) return none === undefined ? undefined : 0;
  if (none !== undefined) throw errBadField("if-none-match", "if-none-match: cannot be combined with if-match; send one of them");
  return revisionIn(match, "if-match") ?? "any";
}

type Publishing = Call<z.output<typeof params>, unknown, { readonly "idempotency-key"?: string | undefined }>;

function publish(call: Publishing, changes: readonly ConfigChange[]): Promise<AsOf> {
  const { params, headers, context, signal, services } = call;
  const options = { idempotencyKey: headers["idempotency-key"], keeper: keeperOf(call), signal };
  return withSchemaCheck(services.schemas, (check) => publishConfig(context, params.name, changes, { ...options, check }));
}

const put = operation("PUT", "/v1/config/{name}/{key}", () => ({
  group: GROUPS.config,
  repeat: "note",
  recordsReply: "forRequestIds",
  summary: "Publishes a value. Returns 412 if a condition is not met, and 422 if the value does not match the schema of the configuration.",
  params: keyParams,
  headers: matchHeaders,
  body: BYTES,
  replies: { 200: { description: "The value is published.", schema: publishedOut } },
  handle: async (call) => {
    const {
      params: { key },
      headers,
      body,
    } = call;
    const value = await inSlices(call.context.host, 1, withoutMark(body));
    const { revision } = await publish(call, [{ key, value, ifRevision: conditionIn(headers) }]);
    return json(200, { revision }, revision, { etag: etagOf(revision) });
  },
  replay: (_, { revision }) => json(200, { revision }, revision, { etag: etagOf(revision) }),
}));

const remove = operation("DELETE", "/v1/config/{name}/{key}", () => ({
  group: GROUPS.config,
  repeat: "note",
  recordsReply: "forRequestIds",
  summary: "Deletes a value. Returns 412 if a condition is not met. If the value does not exist, nothing happens.",
  params: keyParams,
  headers: matchHeaders,
  replies: { 204: { description: "The value is deleted." } },
  handle: async (call) => {
    const { revision } = await publish(call, [{ key: call.params.key, value: null, ifRevision: conditionIn(call.headers) }]);
    return empty(204, revision);
  },
  replay: (_, { revision }) => empty(204, revision),
}));

const patch = operation("PATCH", "/v1/config/{name}", () => ({
  group: GROUPS.config,
  repeat: "note",
  recordsReply: "forRequestIds",
  summary: "Publishes several values: subscribers see all or none.",
  params,
  headers: z.object({ "idempotency-key": idempotencyKey }),
  body: z.strictObject({
    set: objectField.default({}).describe("Values by key, as JSON."),
    bytes: objectOf(base64Field).default({}).describe("Other values by key, in base64."),
    delete: z.array(z.string()).default([]).describe("Keys to delete."),
    if: objectOf(z.union([z.int().min(0), z.literal("any")]))
      .default({})
      .describe(
        "Expected revision of the last change, by key; 0 means that the key does not exist, and `any` that it does. Only for keys that are set or deleted. Returns 412 if one differs.",
      ),
  }),
  replies: { 200: { description: "The values are published.", schema: publishedOut } },
  handle: async (call) => {
    const { body, request, context } = call;
    const deleted = new Set(body.delete);
    // A reply has plain text in both forms, and can be published again as it is.
    const inBoth = Object.keys(body.bytes).filter((key) => Object.hasOwn(body.set, key));
    const twice = inBoth.find((key) => body.set[key] !== plainTextOf(body.bytes[key]!));
    if (twice !== undefined) throw errBadField("bytes", `bytes: must not contain ${twice}, which is also in set`);
    const written = { ...body.set, ...body.bytes };
    const both = Object.keys(written).find((key) => deleted.has(key));
    if (both !== undefined) throw errBadField("delete", `delete: must not contain ${both}, which is also set`);
    const alone = Object.keys(body.if).find((key) => !deleted.has(key) && !Object.hasOwn(written, key));
    if (alone !== undefined) throw errBadField("if", `if: must contain only keys that are set or deleted; ${alone} is neither`);
    const expected = new Map(Object.entries(body.if)); // a key can be named like an inherited property, such as toString
    const set = await inSlices(context.host, request.body.length / ENTRY_BYTES, valuesToSet(requireUtf8(request.body, "body")));
    const changes: ConfigChange[] = [
      ...[...set]
        .filter(([key]) => !Object.hasOwn(body.bytes, key))
        .map(([key, value]) => ({ key, value: utf8Encode(value), ifRevision: expected.get(key) })),
      ...Object.entries(body.bytes).map(([key, value]) => ({ key, value, ifRevision: expected.get(key) })),
      ...[...deleted].map((key) => ({ key, value: null, ifRevision: expected.get(key) })),
    ];
    const { revision } = await publish(call, changes);
    return json(200, { revision }, revision);
  },
  replay: (_, { revision }) => json(200, { revision }, revision),
}));

const get = operation("GET", "/v1/config/{name}/{key}", () => ({
  group: GROUPS.config,
  summary: "Returns a value, current or at an earlier revision.",
  params: keyParams,
  query: z.object({
    revision: revisionParam.optional().describe(`The value at this revision. ${GONE}`),
  }),
  replies: { 200: { description: "The value.", schema: z.unknown(), bytes: true, headers: { etag: "Revision of the last change." } } },
  handle: async ({ params: { name, key }, query, context, signal }) => {
    const { entry, revision } = await readConfigEntry(context, name, key, { revision: query.revision, signal });
    if (entry === undefined) throw errKeyAbsent();
    const text = plainTextOf(entry.value);
    const isInJson = text !== undefined && (await inSlices(context.host, entry.value.length / ENTRY_BYTES, isJson(text)));
    const type = isInJson ? "application/json" : "application/octet-stream";
    return bytes(200, entry.value, type, revision, { etag: etagOf(entry.revision), "cache-control": "no-cache" });
  },
}));

const list = operation("GET", "/v1/config/{name}", () => ({
  group: GROUPS.config,
  summary: "Returns all values of a configuration as of one revision.",
  description:
    "With `wait` and the ETag of an earlier reply in `If-None-Match`, waits until the values have changed. With `Accept: text/event-stream`, streams all values and then the changes of each revision, or `reset` if history has been compacted. With `conflate`, each event has the newest state.",
  params,
  query: z.object({
    revision: revisionParam
      .optional()
      .describe(`The values at this revision; not for streams, which resume with \`Last-Event-ID\`. ${GONE}`),
    wait: waitParam,
    conflate: flagParam.describe("For streams: a slow reader gets only the newest state."),
  }),
  headers: listHeaders,
  replies: {
    200: {
      description: "The values.",
      schema: snapshotOut,
      events: { snapshot: snapshotOut, change: changeOut, reset: snapshotOut },
      headers: { etag: "Changes whenever a value changes." },
    },
    304: { description: "The values have not changed." },
  },
  handle: async (call) => {
    const {
      context,
      params: { name },
      query,
      request,
      services,
      signal,
    } = call;
    const after = lastEventId(request);
    if (wantsEvents(request)) {
      const progress = new WatchProgress(call);
      return eventStream(
        services,
        (until) => {
          const stream = { context, services, name, signal: until };
          return query.conflate
            ? newestConfigEvents(stream)
            : configEvents(stream, after, sharedStore(progress.watching.store, context.host));
        },
        { heartbeat: progressReports(call, progress, 0) },
      );
    }
    if (query.revision !== undefined) {
      const then = await readPastConfig(context, name, { revision: query.revision, signal });
      return listJson(call, await snapshotToJson(context, then), then.revision, { etag: then.etag });
    }
    return listReply(call, {
      prefix: configPrefix(name),
      hasChecksum: true,
      read: (options) => readConfig(context, name, options),
      toJson: (snapshot) => snapshotToJson(context, snapshot),
    });
  },
}));

const SCHEMA_PATH = "/v1/config/{name}/.schema";

const putSchema = operation("PUT", SCHEMA_PATH, () => ({
  group: GROUPS.config,
  summary: "Sets the JSON Schema of a configuration: an object with a property for each key.",
  description:
    "From now on, each value is checked against the property of its key before it is published. Values that are already published stay. A schema is refused if it is not valid in draft 2020-12, restricts no key, or has a rule across keys such as `required`.",
  params,
  body: objectField,
  replies: { 200: { description: "The schema is set.", schema: publishedOut } },
  handle: async ({ params: { name }, body, context, signal }) => {
    const { revision } = await setConfigSchema(context, name, body, { signal });
    return json(200, { revision }, revision);
  },
  replay: (_, recorded) => json(200, { revision: declaredAt(recorded) }, recorded.revision),
}));

const getSchema = operation("GET", SCHEMA_PATH, () => ({
  group: GROUPS.config,
  summary: "Returns the JSON Schema of a configuration.",
  params,
  replies: { 200: { description: "The schema.", schema: z.record(z.string(), z.unknown()) } },
  handle: async ({ params: { name }, context, signal }) => {
    const schema = await configSchema(context, name, { signal });
    if (schema === null) throw errKeyAbsent();
    return json(200, schema);
  },
}));

const removeSchema = operation("DELETE", SCHEMA_PATH, () => ({
  group: GROUPS.config,
  summary: "Removes the schema of a configuration.",
  params,
  replies: { 204: { description: "The configuration has no schema." } },
  handle: async ({ params: { name }, context, signal }) => {
    const { revision } = await setConfigSchema(context, name, null, { signal });
    return empty(204, revision);
  },
  replay: (_, { revision }) => empty(204, revision),
}));

const rollBack = operation("POST", "/v1/config/{name}/rollback", () => ({
  group: GROUPS.config,
  repeat: "note",
  recordsReply: "always",
  summary: `Publishes the values of an earlier revision again. ${GONE}`,
  params,
  headers: z.object({ "idempotency-key": idempotencyKey }),
  body: z.strictObject({
    to: z
      .int()
      .min(1)
      .optional()
      .describe("Revision whose values are published again. Default: the one before the last publication; returns 409 if it has none."),
    if: objectOf(z.int().min(1))
      .optional()
      .describe("`revisions` of the state to roll back from. Returns 412 if any key has been added, changed or deleted since."),
  }),
  replies: {
    200: {
      description: "The values are published.",
      schema: z.object({
        revision: z.int(),
        changed: z.array(z.string()).describe("Keys whose values have changed. Empty if the values were the same."),
      }),
    },
  },
  handle: async (call) => {
    const { headers, body, context, signal, services } = call;
    const { name } = call.params;
    const options = { idempotencyKey: headers["idempotency-key"], ifRevisions: body.if, keeper: keeperOf(call), signal };
    const lastPublication = async (): Promise<number> => {
      await checkSeesRecords(call, name); // without them, the last publication may be unknown
      return (await listPublications(call, name)).publications[0]?.revision ?? 0;
    };
    const { revision, changed } = await withSchemaCheck(services.schemas, (check) =>
      rollBackConfig(context, name, body.to ?? lastPublication, { ...options, check }),
    );
    return json(200, { revision, changed }, revision);
  },
  replay: async ({ params: { name }, context }, { note, revision }) =>
    json(200, { revision, changed: await rolledBackKeys(context, name, note, revision) }, revision),
}));

const rolloutOut = z.object({
  target: z.int().describe("Revision that the counts refer to."),
  consumers: z.record(z.string(), z.int()).describe("Revision that each consumer uses."),
  done: z.boolean(),
});

const rollout = operation("GET", "/v1/config/{name}/rollout", () => ({
  group: GROUPS.config,
  summary: "Shows which consumer uses which revision.",
  description:
    "With `wait`, waits until all consumers use this revision or a newer one. `done` is false if the wait times out, and as long as no consumer reports.",
  params,
  query: z.object({
    revision: revisionParam
      .optional()
      .describe(
        "Revision that consumers should use. Default: that of the last change. A deletion may no longer count once its history has been compacted.",
      ),
    quorum: z
      .union([z.literal("all"), z.coerce.number().pipe(z.int().min(1))])
      .default("all")
      .describe("Number of consumers to wait for, or `all`."),
    wait: waitParam,
  }),
  replies: { 200: { description: "The current state.", schema: rolloutOut } },
  handle: async (call) => {
    const { query, request, context, services, signal } = call;
    const { name } = call.params;
    const target = query.revision ?? (await lastChange(call, name));
    const atLeast = query.quorum === "all" ? undefined : query.quorum;
    const { wait = 0 } = query;
    const found = wait === 0 ? null : await whenRolledOut(context, name, target, { wait: withUnit(wait), atLeast, signal });
    const now: Rollout = found ?? (await configRollout(context, name, { signal }));
    const body = { target, consumers: now.consumers, done: isRolledOut(now, target, atLeast) };
    return listJson({ request, services }, new Listing(body, 2), now.revision, { "cache-control": "no-store" });
  },
}));

const acknowledge = operation("PUT", "/v1/config/{name}/rollout/{consumer}", () => ({
  group: GROUPS.config,
  summary: "Reports which revision a consumer uses. It never goes back.",
  params: z.object({ name: nameParam, consumer: nameParam }),
  query: z.object({ ttl: ttlParam.describe("Time without a report after which the consumer no longer counts. Default: 1m.") }),
  body: z.strictObject({ revision: z.int().min(1) }),
  replies: { 204: { description: "The report is stored." } },
  handle: async ({ params: { name, consumer }, query, body, context, signal }) => {
    await acknowledgeConfig(context, name, consumer, body.revision, { ttl: query.ttl, signal });
    return empty(204);
  },
  replay: () => empty(204),
}));

export const configOperations = [
  put,
  get,
  remove,
  list,
  patch,
  putSchema,
  getSchema,
  removeSchema,
  rollBack,
  ...configHistoryOperations,
  rollout,
  acknowledge,
] as const;
