/**
 * Configuration: clients publish values, one or several at once, and subscribe to them. Values that are published together become visible
 * together. An earlier state can be read until the history is compacted, and after that if it is among the last publications.
 * This file publishes and reads; see also config-changes.ts and rollback.ts.
 *
 *     /quorate/config/<name>/<key>             the value: any bytes, usually JSON; see values.ts
 *     /quorate/config/<name>/.schema           a JSON Schema of an object; each value is checked as the property of its key
 *     /quorate/config-acks/<name>/<consumer>   the revision that a consumer uses, in decimal, on a lease; see rollout.ts
 *     /quorate/publications/<name>/…           what the last publications have replaced; see publications.ts
 */
import { type Bytes, ascii } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import { QuorateError, errBadField, errPreconditionFailed, errSchemaFailed, isReason } from "../../errors.ts";
import type { Compare, KeyValue, TxnResult } from "../../store/command.ts";
import type { AsOf, CallOptions, Host, OnceOptions, ReadOptions, RecipeContext } from "../client-port.ts";
import { declareSetting } from "../declare.ts";
import { deduplicate } from "../dedup.ts";
import { readUnder, tagOf } from "../follow.ts";
import { nameOfSegment, prefixOf, segmentOf } from "../names.ts";
import { commitOnce } from "../put-at.ts";
import { type RecipeRetryOptions, commit, isCompacted, readKeys } from "../retry.ts";
import { deleteOp, foundAt, modifiedAt, oneKey, putOp, rangeOp, readOf, recordOps, txnOf } from "../requests.ts";
import { type Steps, converted, inSlices } from "../../flow/steps.ts";
import { jsonOf, storedIn } from "../stored.ts";
import { spellingRanges } from "./key-spellings.ts";
import { isPromiseLike } from "../callbacks.ts";
import { refuseUnknown } from "../unknown-options.ts";
import { jsonSchemaOf } from "./json-schema.ts";
import { type PublicationKind, checkPublicationSize } from "./limits.ts";
import { withClusterPermit, withPermit } from "../permits.ts";
import { planWrite } from "../plan-write.ts";
import { type Keeper, planRecord, tidyRecords } from "./publication-records.ts";
import { type ConfigEntry, entriesAt, readPublications } from "./publications.ts";

/** @internal The kind of recipe, in keys and in the records of requests. */
export const KIND = "config";
const SCHEMA = ".schema";
/** A schema promises JSON to readers that parse the stored bytes themselves. */
const NOT_JSON = "it is not valid JSON, or nested too deeply. With a schema, text needs double quotes";

export type { ConfigEntry };

/** A configuration as of one revision. */
export interface ConfigSnapshot {
  /** All values, by key. */
  entries: ReadonlyMap<string, ConfigEntry>;
  /** Revision of the store as of which this result is correct. */
  revision: number;
  /** Changes whenever a value changes. */
  etag: string;
}

export interface ConfigChange {
  /** Name of the value to set or delete. */
  key: string;
  /** null: delete the key. */
  value: Bytes | null;
  /** Only if it was last changed at this revision; 0: if it does not exist; `any`: if it does. */
  ifRevision?: number | "any" | undefined;
}

/** Validates a value against a JSON Schema. @returns the error message, or null if it is valid */
export type SchemaCheck = (schema: unknown, key: string, value: unknown) => string | null | Promise<string | null>;

/** @internal The store's own check, which is much faster if it gets all values first. */
export interface BatchedSchemaCheck extends SchemaCheck {
  readonly prepare?: (schema: unknown, values: readonly (readonly [key: string, value: unknown])[]) => void;
}

export interface PublishOptions extends OnceOptions {
  /**
   * Checks the values before the store does. This takes a request for the schema.
   */
  check?: SchemaCheck | undefined;
  /** @internal Default: the caller, without a name. */
  keeper?: Keeper | undefined;
}

/** The prefix of a configuration's keys. @throws QuorateError `badField` */
export function configPrefix(name: string): Bytes {
  return prefixOf(KIND, name);
}

/** @throws QuorateError `badField` */
export function configKey(name: string, key: string): Bytes {
  if (key === "rollout") throw errBadField("key", "key: the name rollout is reserved");
  return ascii(configPrefix(name) + segmentOf(key, "key").replace(/^\./, "%2E"));
}

/** The key of a configuration's JSON Schema. @throws QuorateError `badField` */
export function schemaKey(name: string): Bytes {
  return ascii(configPrefix(name) + SCHEMA);
}

/**
 * Publishes changes, all at one revision. Retries have no further effect.
 * @throws QuorateError `preconditionFailed` if an `ifRevision` does not match; `schemaFailed`; `badField`
 */
export async function publishConfig(
  context: RecipeContext,
  name: string,
  changes: readonly ConfigChange[],
  options: PublishOptions = {},
): Promise<AsOf> {
  if (changes.length === 0) throw errBadField("changes", "changes: must not be empty");
  return publish(context, name, { kind: "publication", changes, more: [], request: changes }, options);
}

interface Publication {
  readonly kind: PublicationKind;
  readonly changes: readonly ConfigChange[];
  /** Further conditions. */
  readonly more: readonly Compare[];
  /** Identifies the request: a retry has to be the same. */
  readonly request: readonly unknown[];
  /** For the record of an API request. */
  readonly note?: Bytes | undefined;
}

/** @internal Writes a publication and its record in one transaction. */
export async function publish(
  context: RecipeContext,
  name: string,
  { kind, changes, more, request, note }: Publication,
  { check, idempotencyKey: key, signal, keeper = { context } }: PublishOptions,
): Promise<AsOf> {
  checkPublicationSize(context.store, changes, kind);
  const schema = schemaKey(name);
  const keyed = changes.map((change) => ({ ...change, at: configKey(name, change.key) }));
  const conditional = keyed.filter(({ ifRevision }) => ifRevision !== undefined);
  const reads = [rangeOp(oneKey(schema)), ...conditional.map(({ at }) => rangeOp(oneKey(at), { keysOnly: true }))];
  const writes = keyed.map(({ at, value }) => (value === null ? deleteOp(oneKey(at)) : putOp(at, value)));
  const published = await deduplicate(context, { kind: KIND, name, key, request, signal }, async (parts) => {
    const validate = async (seen: TxnResult) => {
      const recorded = parts.recorded(foundAt(seen, reads.length));
      const [kv] = foundAt(seen, 0);
      if (recorded === undefined) await checkChanges(context.host, name, kv === undefined ? null : schemaIn(kv), changes, check);
      return { recorded, schemaRevision: kv?.modRevision ?? 0 };
    };
    const read = txnOf([], [...reads, ...parts.reads]);
    let valid = await planWrite(context, { read, plan: validate, writes: ({ recorded }) => recorded === undefined }, { signal });
    const attempt = async (): Promise<TxnResult & AsOf> => {
      const { revisions, writes: recordWrites } = await planRecord(keeper, name, keyed, { signal });
      // If the keys are as planned, all conditions hold but these. The transaction decides, because it also recognizes a repeat.
      const unmet = keyed.filter((change, n) => !holds(change, revisions[n]!)).slice(0, 1);
      const asPlanned = keyed.map(({ at }, n) => modifiedAt(at, revisions[n]!));
      const compare = [modifiedAt(schema, valid.schemaRevision), ...asPlanned, ...unmet.map(conditionOf), ...more, ...parts.compare];
      const success = [...writes, ...recordWrites, ...parts.record(key === undefined ? note : undefined)];
      return commitOnce(context, txnOf(compare, success, read.success), { idempotencyKey: key, signal });
    };
    // The leader's permit costs a follower a round trip, so it is only for a key that other members change too.
    for (let permit: typeof withClusterPermit = withPermit; valid.recorded === undefined; permit = withClusterPermit) {
      const result = await permit(context.host, keyed[0]?.at ?? schema, attempt);
      if (result.succeeded) return result;
      const isRecorded = foundAt(result, reads.length).length > 0;
      const revisionOf = (n: number): number => foundAt(result, n)[0]?.modRevision ?? 0;
      const failed = isRecorded ? -1 : conditional.findIndex((one, n) => !holds(one, revisionOf(n + 1)));
      if (failed >= 0) throw errPreconditionFailed(`${conditional[failed]!.key} does not match ifRevision`, revisionOf(failed + 1));
      if (isRecorded || revisionOf(0) !== valid.schemaRevision) valid = await validate(result);
      else if (more.length > 0) throw errPreconditionFailed("the configuration has been changed in the meantime", 0);
    }
    return valid.recorded;
  });
  await tidyRecords(keeper, name);
  return { revision: published.revision };
}

function conditionOf({ at, ifRevision }: ConfigChange & { readonly at: Bytes }): Compare {
  return typeof ifRevision === "number" ? modifiedAt(at, ifRevision) : { ...oneKey(at), target: "create", operator: "greater", value: 0 };
}

/** @param revision of the key's last change; 0: it does not exist */
function holds({ ifRevision }: ConfigChange, revision: number): boolean {
  return ifRevision === undefined || (ifRevision === "any" ? revision > 0 : revision === ifRevision);
}

/** @internal Checks changes before they are published. @param schema null if there is none @throws QuorateError `schemaFailed` */
export async function checkChanges(
  host: Host,
  name: string,
  schema: unknown,
  changes: readonly ConfigChange[],
  check: SchemaCheck | undefined,
): Promise<void> {
  if (schema === null) {
    const warning = `the configuration ${JSON.stringify(name)} ignores the option "check" until it has a schema`;
    if (check !== undefined) host.warn?.(warning, warning);
    return;
  }
  const start = (rules: unknown): Promise<void> => {
    const checking = checkValues(rules, changes, check);
    checking.catch(() => {}); // it is awaited only after the time slice
    return checking;
  };
  // Depending on the schema, validating even one value can be arbitrarily slow.
  await Promise.all(await inSlices(host, Infinity, converted([schema], start)));
}

/** Checks values against a schema. @throws QuorateError `schemaFailed` */
export async function checkValues(schema: unknown, changes: readonly ConfigChange[], check: SchemaCheck | undefined): Promise<void> {
  if (check === undefined) throw errSchemaFailed("this configuration has a schema: publishing requires the option check");
  const values = changes.flatMap(({ key, value }) => (value === null ? [] : [{ key, parsed: jsonOf(value) }]));
  const inJson = values.flatMap(({ key, parsed }) => (parsed === undefined ? [] : [[key, parsed.json] as const]));
  (check as BatchedSchemaCheck).prepare?.(schema, inJson);
  for (const { key, parsed } of values) {
    const verdict = parsed === undefined ? NOT_JSON : check(schema, key, parsed.json);
    // The store's own check is synchronous, and must stay within its time slice.
    const wrong = isPromiseLike(verdict) ? await verdict : verdict;
    if (wrong !== null) throw errSchemaFailed(`${key}: ${wrong}`, { field: key });
  }
}

/**
 * Sets the JSON Schema of a configuration; null removes it. It describes an object with a property for each key.
 * Values that are already published are not checked.
 * @throws QuorateError `badField`
 */
export async function setConfigSchema(context: RecipeContext, name: string, schema: unknown, options: CallOptions = {}): Promise<AsOf> {
  const key = schemaKey(name);
  refuseUnknown("setConfigSchema", options, ["signal"]);
  if (schema !== null) {
    const stored = utf8Encode(JSON.stringify(await inSlices(context.host, Infinity, jsonSchemaOf(schema))));
    return { revision: await declareSetting(context, key, stored, options) };
  }
  const { revision } = await commit(context, txnOf([], [deleteOp(oneKey(key)), ...recordOps(context)]), options);
  return { revision };
}

/** Reads the JSON Schema of a configuration; null if it has none. */
export async function configSchema(context: RecipeContext, name: string, options: ReadOptions = {}): Promise<unknown> {
  const { kvs } = await readKeys(context, readOf(oneKey(schemaKey(name))), options);
  return kvs[0] === undefined ? null : schemaIn(kvs[0]);
}

/** Parses a stored schema. @throws QuorateError `conflict` if the key holds something else */
export function schemaIn(kv: KeyValue): object {
  return storedIn(kv, "a JSON Schema", []);
}

/**
 * Reads a configuration, optionally at a past revision.
 * @throws QuorateError `compacted` if neither the history nor the last publications have that state
 */
export async function readConfig(
  context: RecipeContext,
  name: string,
  options: ReadOptions & { revision?: number | undefined } = {},
): Promise<ConfigSnapshot> {
  refuseUnknown<typeof options & RecipeRetryOptions>("readConfig", options, ["signal", "revision", "serializable", "minRevision", "until"]);
  try {
    return await readStoredConfig(context, name, options);
  } catch (error) {
    const { revision, signal } = options;
    if (!revision || !isCompacted(error)) throw error;
    const now = await readStoredConfig(context, name, { signal });
    const entries = entriesAt(revision, now, await readPublications(context, name, { signal }));
    if (entries === undefined) throw error;
    return snapshotOf(entries, revision);
  }
}

/** @internal Like `readConfig`, without the kept publications. */
export async function readStoredConfig(
  context: RecipeContext,
  name: string,
  options: ReadOptions & { revision?: number | undefined },
): Promise<ConfigSnapshot> {
  const prefix = configPrefix(name);
  const { kvs, revision } = await readUnder(context, prefix, options);
  return snapshotOf(await inSlices(context.host, kvs.length, entriesIn(prefix, kvs)), revision);
}

/**
 * @internal Like `readConfig`, but the error for a compacted revision names the one to use instead. That one is not substituted, because
 * nothing shows whether a key was deleted in between.
 */
export async function readPastConfig(
  context: RecipeContext,
  name: string,
  options: ReadOptions & { revision?: number | undefined } = {},
): Promise<ConfigSnapshot> {
  try {
    return await readConfig(context, name, options);
  } catch (error) {
    if (!isCompacted(error)) throw error;
    const { code, reason, message, details } = error as QuorateError;
    const compactRevision = details["compactRevision"];
    if (typeof compactRevision !== "number") throw error; // etcd's API does not name it
    const { signal } = options;
    const now = await readConfig(context, name, { signal });
    const publications = await readPublications(context, name, { signal });
    const isKnown = (at: number): boolean =>
      at > options.revision! && at < compactRevision && entriesAt(at, now, publications) !== undefined;
    const oldest = publications.flatMap(({ revision }) => [revision - 1, revision]).find(isKnown) ?? compactRevision;
    const { entries } = await readConfig(context, name, { signal, revision: oldest });
    const advice = [...entries.values()].some(({ revision }) => revision > options.revision!)
      ? `The oldest available revision is ${oldest}, and has newer values`
      : `Use revision ${oldest}, which has the same values, except for any keys that were deleted in between`;
    throw new QuorateError(code, reason, `${message}. ${advice}`, details);
  }
}

/** Reads one value, optionally at a past revision. @throws QuorateError `compacted` */
export async function readConfigEntry(
  context: RecipeContext,
  name: string,
  key: string,
  options: ReadOptions & { readonly revision?: number | undefined } = {},
): Promise<AsOf & { readonly entry: ConfigEntry | undefined }> {
  try {
    return await readStoredEntry(context, name, key, options);
  } catch (error) {
    if (!options.revision || !isCompacted(error)) throw error;
    const { entries, revision } = await readConfig(context, name, options).catch((cause: unknown) => {
      throw isReason(cause, "permissionDenied") ? error : cause; // the caller may read only this key
    });
    return { entry: entries.get(key), revision };
  }
}

async function readStoredEntry(
  context: RecipeContext,
  name: string,
  key: string,
  { revision: at = 0, ...options }: ReadOptions & { readonly revision?: number | undefined } = {},
): Promise<AsOf & { readonly entry: ConfigEntry | undefined }> {
  if (/^[\w-][\w.-]{0,255}$/.test(key)) {
    const { kvs, revision } = await readKeys(context, readOf(oneKey(ascii(configPrefix(name) + key)), { revision: at }), options);
    if (kvs[0] !== undefined) return { entry: { value: kvs[0].value, revision: kvs[0].modRevision }, revision: at || revision };
  }
  const prefix = configPrefix(name);
  const reads = spellingRanges(prefix, key).map((range) => rangeOp(range, { revision: at }));
  const result = await commit(context, txnOf([], reads), options);
  const spellings = reads.flatMap((_, n) => foundAt(result, n)).filter((kv) => keyIn(prefix, kv.key) === key);
  // As in `readConfig`, the last one counts.
  const kv = spellings.toSorted((a, b) => (a.key < b.key ? -1 : 1)).at(-1);
  return { entry: kv && { value: kv.value, revision: kv.modRevision }, revision: at || result.revision };
}

/** @internal The values among the keys of a configuration. */
export function* entriesIn(prefix: Bytes, kvs: readonly (KeyValue & { config?: ConfigEntry })[]): Steps<ReadonlyMap<string, ConfigEntry>> {
  const entries = new Map<string, ConfigEntry>();
  for (const kv of kvs) {
    const name = keyIn(prefix, kv.key);
    // Cached on the key object, which all readers on a member share (parsed-store.ts).
    if (name !== undefined) entries.set(name, (kv.config ??= { value: kv.value, revision: kv.modRevision }));
    yield;
  }
  return entries;
}

/** The name of the value in a key of a configuration; undefined for keys that are not values. */
export function keyIn(prefix: Bytes, key: Bytes): string | undefined {
  const segment = key.slice(prefix.length) as Bytes;
  return segment === SCHEMA || segment === "" || segment.includes("/") ? undefined : nameOfSegment(segment);
}

/** @internal Adds the tag to the values of a revision. */
export function snapshotOf(entries: ReadonlyMap<string, ConfigEntry>, revision: number): ConfigSnapshot {
  return { entries, revision, etag: tagOf(entries.values()) };
}
