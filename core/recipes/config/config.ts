/**
 * Configuration: clients publish values, one or several at once, and subscribe to them. Values that are published together become visible
 * together. An earlier state can be read until the history is compacted, and after that if it is among the last publications.
 *
 *     /quorate/config/<name>/<key>             the value: any bytes, usually JSON; see values.ts
 *     /quorate/config/<name>/.schema           a JSON Schema of an object; each value is checked as the property of its key
 *     /quorate/config-acks/<name>/<consumer>   the revision that a consumer uses, in decimal, on a lease; see rollout.ts
 *     /quorate/publications/<name>/…           what the last publications have replaced; see publications.ts
 */
import { type Bytes, ascii } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import { QuorateError, errBadField, errConflict, errPreconditionFailed, errSchemaFailed, isReason } from "../../errors.ts";
import type { Compare, KeyValue, TxnResult } from "../../store/command.ts";
import type { WatchEvent } from "../../store/watch/watcher.ts";
import type { AsOf, CallOptions, Host, OnceOptions, ReadOptions, RecipeContext } from "../client-port.ts";
import { declareSetting } from "../declare.ts";
import { deduplicate } from "../dedup.ts";
import { type FollowOptions, follow, readUnder, tagOf } from "../follow.ts";
import { type Attempt, type StaleOptions, WatchSupervisor } from "../watch-supervisor.ts";
import { nameOfSegment, prefixOf, segmentOf } from "../names.ts";
import { commitOnce } from "../put-at.ts";
import { type RecipeRetryOptions, commit, isCompacted, readKeys } from "../retry.ts";
import { deleteOp, foundAt, keysUnder, modifiedAt, oneKey, putOp, rangeOp, readOf, recordOps, txnOf } from "../requests.ts";
import { type Steps, converted, inSlices } from "../../flow/steps.ts";
import { jsonOf, storedIn } from "../stored.ts";
import { whenAborted } from "../when-aborted.ts";
import { spellingRanges } from "./key-spellings.ts";
import { isPromiseLike, logRejection } from "../callbacks.ts";
import { refuseUnknown } from "../unknown-options.ts";
import { jsonSchemaOf } from "./json-schema.ts";
import { type PublicationKind, checkPublicationSize } from "./limits.ts";
import { BINARY_VALUE, describeConfigKey, parseConfigValue } from "./values.ts";
import { overlay } from "../../overlay.ts";
import { withClusterPermit, withPermit } from "../permits.ts";
import { planWrite } from "../plan-write.ts";
import { type Keeper, planRecord, tidyRecords } from "./publication-records.ts";
import { type ConfigEntry, entriesAt, readPublications } from "./publications.ts";

const KIND = "config";
const SCHEMA = ".schema";
const FOLLOW_OPTIONS = ["signal", "after", "onFollowing"] as const;
/** A schema promises JSON to readers that parse the stored bytes themselves. */
const NOT_JSON = "it is not valid JSON, or nested too deeply. With a schema, text needs double quotes";
const ROLLBACK_TRIES = 5;
/** The record of a rollback lists the changed keys up to this size, which leaves room for escapes. */
const NOTE_BYTES_MAX = 24_000;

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

/** The values of a configuration after a change. */
export interface ConfigStep extends ConfigSnapshot {
  /** Changed values by key, null if deleted; `reset`: the configuration was reloaded. */
  changes: ReadonlyMap<string, Bytes | null> | "reset";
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

async function publish(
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

/**
 * Yields a configuration, now and after each change. No change is skipped. If the history that it needs has been compacted, it yields a
 * `reset`. So it does if the store has lost its data, which is the only time that the revision decreases. Ends without an error when the
 * signal fires.
 */
export async function* subscribeConfig(
  context: RecipeContext,
  name: string,
  options: FollowOptions = {},
): AsyncGenerator<ConfigStep, void, void> {
  refuseUnknown("subscribeConfig", options, [...FOLLOW_OPTIONS, "onInterrupted"]);
  const prefix = configPrefix(name);
  let entries: ReadonlyMap<string, ConfigEntry> = new Map();
  for await (const { revision, kvs, isKnown, events } of follow(context, prefix, options)) {
    if (kvs !== null) {
      entries = await inSlices(context.host, kvs.length, entriesIn(prefix, kvs));
      if (!isKnown) yield { ...snapshotOf(entries, revision), changes: "reset" };
      continue;
    }
    const [next, changes] = await inSlices(context.host, entries.size + events.length, afterEvents(prefix, entries, events));
    entries = next;
    if (changes.size > 0) yield { ...snapshotOf(entries, revision), changes };
  }
}

/** @internal All values of a configuration, or those that one revision has changed. */
export interface ConfigDelta extends AsOf {
  /** Whether the configuration was reloaded, so that keys without an entry no longer exist. */
  readonly isReset: boolean;
  /** null: the key was deleted. */
  readonly entries: ReadonlyMap<string, ConfigEntry | null>;
}

/** @internal Like `subscribeConfig`, for a caller that keeps the state itself: the cost of a change does not grow with its size. */
export async function* subscribeDeltas(
  context: RecipeContext,
  name: string,
  options: FollowOptions = {},
): AsyncGenerator<ConfigDelta, void, void> {
  refuseUnknown("subscribeConfig", options, FOLLOW_OPTIONS);
  const prefix = configPrefix(name);
  for await (const { revision, kvs, isKnown, events } of follow(context, prefix, options)) {
    if (kvs !== null) {
      if (!isKnown) yield { revision, isReset: true, entries: await inSlices(context.host, kvs.length, entriesIn(prefix, kvs)) };
      continue;
    }
    const [written, changes] = await inSlices(context.host, events.length, afterEvents(prefix, new Map(), events));
    const entries = new Map(Array.from(changes.keys(), (key) => [key, written.get(key) ?? null]));
    if (entries.size > 0) yield { revision, isReset: false, entries };
  }
}

function* afterEvents(
  prefix: Bytes,
  before: ReadonlyMap<string, ConfigEntry>,
  events: readonly WatchEvent[],
): Steps<[entries: ReadonlyMap<string, ConfigEntry>, changes: ReadonlyMap<string, Bytes | null>]> {
  const entries = new Map(before);
  const changes = new Map<string, Bytes | null>();
  for (const { type, kv } of events) {
    yield;
    const key = keyIn(prefix, kv.key);
    if (key === undefined) continue;
    changes.set(key, type === "put" ? kv.value : null);
    if (type === "put") entries.set(key, { value: kv.value, revision: kv.modRevision });
    else entries.delete(key);
  }
  return [entries, changes];
}

/** Like `subscribeConfig`, but skips states that are outdated. Ends without an error when the signal fires. */
export async function* newestConfig(
  context: RecipeContext,
  name: string,
  options: FollowOptions = {},
): AsyncGenerator<ConfigSnapshot, void, void> {
  refuseUnknown("newestConfig", options, FOLLOW_OPTIONS);
  const { signal, after } = options;
  const onFollowing = (isFollowing: boolean): void => logRejection(context.host, "onFollowing", options.onFollowing?.(isFollowing));
  // Its errors are thrown, so they need not be logged.
  const host = overlay(context.host, { log: () => {} });
  const all = new NearConfig({ store: context.store, host }, name, { signal, after, onFollowing });
  try {
    for (let last = -1; ;) {
      const next = await all.until((revision) => revision !== last);
      if (next === undefined) return;
      last = next.revision;
      yield next;
    }
  } finally {
    all.close();
  }
}

/**
 * Runs before a state becomes the current one of a copy. Its error counts as one of the subscription.
 * @returns the entries that `get` uses instead, if some values are bad
 */
type PrepareState = (step: ConfigStep, signal: AbortSignal) => Promise<ConfigSnapshot["entries"] | void>;

/**
 * A local copy of a configuration, kept up to date. It goes back to an earlier state only if the store has lost its data, and serves the
 * last one during an outage. If the host stops the subscription, as a Worker does at the end of a request, the next use restarts it.
 */
export class NearConfig {
  readonly #host: Host;
  readonly #name: string;
  readonly #following: WatchSupervisor;
  #current: ConfigSnapshot | undefined;
  /** Set while some of the current values are bad. */
  #validEntries: ConfigSnapshot["entries"] | undefined;
  /** Revision of the last state before the store lost its data. */
  #lostRevision: number | undefined;
  #isClosed = false;

  /** Creates a local copy of a configuration and starts to watch it. */
  constructor(context: RecipeContext, name: string, options?: FollowOptions & StaleOptions);
  /** @internal */
  constructor(context: RecipeContext, name: string, options: FollowOptions & StaleOptions, prepare: PrepareState);
  constructor(context: RecipeContext, name: string, options: FollowOptions & StaleOptions = {}, prepare?: PrepareState) {
    refuseUnknown("NearConfig", options, [...FOLLOW_OPTIONS, "onStale"]);
    const { signal, after, onFollowing: listener } = options;
    this.#host = context.host;
    this.#name = name;
    this.#following = new WatchSupervisor(context.host, `the copy of the configuration ${JSON.stringify(name)}`, (attempt) => {
      const onFollowing = (isFollowing: boolean): void => {
        attempt.onFollowing(isFollowing);
        logRejection(context.host, "onFollowing", listener?.(isFollowing));
      };
      const request = { ...attempt, onFollowing, after: this.#current === undefined ? after : undefined };
      return this.#follow(subscribeConfig(context, name, request), attempt, prepare);
    });
    this.#following.reportTo(options.onStale);
    whenAborted(signal, () => this.close());
  }

  /**
   * Resolves when a state is available. If the host has stopped the subscription, also waits up to a second for the current one. Rejects
   * if the store refuses the subscription before the first state, and after about a minute at an address that has never responded.
   */
  get ready(): Promise<void> {
    return this.#following.untilAvailable(() => {
      if (this.#isClosed || this.#current !== undefined) return true;
      if (this.#following.failure) throw this.#following.failure.error;
      return false;
    });
  }

  /** Whether the state may be outdated because the watch is interrupted, or the codec refuses a value. The copy recovers by itself. */
  get stale(): boolean {
    return this.#following.isStale;
  }

  /** undefined until the first state has arrived. */
  get current(): ConfigSnapshot | undefined {
    this.#following.revive();
    return this.#current;
  }

  /** Returns a value: parsed if it is JSON, and otherwise as text. undefined if there is none, or if it is binary, which is logged. */
  get(key: string): unknown {
    const { current } = this;
    const entry = (this.#validEntries ?? current?.entries)?.get(key);
    if (entry === undefined) return undefined;
    const value = parseConfigValue(entry.value);
    if (value === undefined) {
      const source = describeConfigKey(this.#name, key);
      this.#host.warn?.(`ignoring ${source}: ${BINARY_VALUE}`, source);
    }
    return value;
  }

  /** Waits for a newer state; undefined if the copy is closed. @throws the error with which the store refuses the subscription */
  newerThan(revision: number): Promise<ConfigSnapshot | undefined> {
    return this.until((now) => now > revision || (revision === this.#lostRevision && now < revision));
  }

  /** @internal Like `newerThan`, for any condition on the revision. */
  async until(isWanted: (revision: number) => boolean): Promise<ConfigSnapshot | undefined> {
    for (;;) {
      const { current } = this;
      if (current !== undefined && isWanted(current.revision)) return current;
      if (this.#isClosed) return undefined;
      if (this.#following.failure) throw this.#following.failure.error;
      await this.#following.untilChange();
    }
  }

  /** Stops watching the configuration. */
  close(): void {
    this.#following.close();
    this.#isClosed = true;
    this.#following.changed();
  }

  async #follow(steps: AsyncIterable<ConfigStep>, { signal }: Attempt, prepare: PrepareState | undefined): Promise<void> {
    for await (const step of steps) {
      if (signal.aborted) return;
      const validEntries = await prepare?.(step, signal);
      if (signal.aborted) return;
      this.#validEntries = validEntries ?? undefined;
      // States are read linearizably, so a member that lags cannot cause this.
      if (this.#current !== undefined && step.revision < this.#current.revision) this.#lostRevision = this.#current.revision;
      this.#current = step;
      this.#following.arrived(this.#validEntries !== undefined);
    }
  }
}

export interface RollBackOptions extends PublishOptions {
  /** Only if the configuration has these keys, last changed at these revisions. */
  ifRevisions?: Readonly<Record<string, number>> | undefined;
}

/**
 * Restores an earlier state as a new revision.
 * @param to its revision, or a function that finds the revision of the last publication, to restore the state before that
 * @throws QuorateError `compacted` if that state is gone; `conflict` if there was none; `schemaFailed`; `preconditionFailed`, also if other clients keep publishing
 */
export async function rollBackConfig(
  context: RecipeContext,
  name: string,
  to: number | (() => Promise<number>),
  { ifRevisions, ...options }: RollBackOptions = {},
): Promise<{ readonly revision: number; readonly changed: readonly string[] }> {
  const request = ["rollback", typeof to === "number" ? to : null];
  const done = await publishedBefore(context, name, request, options);
  if (done !== undefined) return { revision: done, changed: await changedAt(context, name, done, options) };
  const { signal } = options;
  let now = await readConfig(context, name, { signal });
  const old = await (typeof to === "number"
    ? readPastConfig(context, name, { revision: to, signal })
    : readPrevious(context, name, await to(), signal));
  // A publication that arrives meanwhile is not the one that the caller wants to undo.
  const expected = ifRevisions ?? (typeof to === "number" ? undefined : revisionsOf(now));
  for (let tries = 1; ; tries++, now = await readConfig(context, name, { signal })) {
    if (expected !== undefined && !isAsExpected(now, expected)) {
      throw errPreconditionFailed("the configuration has been changed in the meantime", now.revision);
    }
    const changes = differences(now, old).map((change) => ({ ...change, ifRevision: now.entries.get(change.key)?.revision ?? 0 }));
    // With a key, even a no-op is recorded: a late retry must not undo newer changes.
    if (changes.length === 0 && options.idempotencyKey === undefined) return { revision: now.revision, changed: [] };
    // Requires that everything is still as it was read: nothing added, changed or deleted.
    const nothingNewer: Compare = { ...keysUnder(configPrefix(name)), target: "mod", operator: "less", value: now.revision + 1 };
    const unchanged = [...now.entries].filter(([key, { value }]) => old.entries.get(key)?.value === value);
    const asRead = unchanged.map(([key, { revision }]) => modifiedAt(configKey(name, key), revision));
    const changed = changes.map(({ key }) => key);
    const listed = utf8Encode(JSON.stringify(changed));
    const note = listed.length <= NOTE_BYTES_MAX ? listed : undefined;
    const publishIf = (more: readonly Compare[]): Promise<AsOf> =>
      publish(context, name, { kind: "rollback", changes, more, request, note }, options);
    try {
      const { revision } = await publishIf([nothingNewer, ...asRead]).catch((error: unknown) => {
        if (!isReason(error, "tooManyOps")) throw error;
        // Only a deletion needs a comparison for each key. Without them, a concurrent one counts as if it had followed the rollback.
        return publishIf([nothingNewer]);
      });
      return { revision, changed };
    } catch (error) {
      if (!isReason(error, "preconditionFailed") || tries >= ROLLBACK_TRIES) throw error;
    }
  }
}

/** The state before a publication. @param publishedAt 0 if none is known @throws QuorateError `conflict` if that state has no values */
async function readPrevious(
  context: RecipeContext,
  name: string,
  publishedAt: number,
  signal: AbortSignal | undefined,
): Promise<ConfigSnapshot> {
  const before = publishedAt > 1 ? await readConfig(context, name, { revision: publishedAt - 1, signal }) : undefined;
  if (before !== undefined && before.entries.size > 0) return before;
  throw errConflict(`the configuration ${JSON.stringify(name)} has no previous publication to return to`);
}

const revisionsOf = ({ entries }: ConfigSnapshot): Record<string, number> =>
  Object.fromEntries(Array.from(entries, ([key, { revision }]) => [key, revision]));

/** @internal The keys that a rollback has changed, according to the record of its request. */
export async function rolledBackKeys(context: RecipeContext, name: string, note: Bytes, revision: number): Promise<readonly string[]> {
  return (jsonOf(note)?.json as string[] | undefined) ?? changedAt(context, name, revision, {});
}

/** The revision at which an earlier attempt with the same key has published. */
function publishedBefore(
  context: RecipeContext,
  name: string,
  request: readonly unknown[],
  { idempotencyKey: key, signal }: PublishOptions,
): Promise<number | undefined> {
  return deduplicate(context, { kind: KIND, name, key, request, signal }, async ({ reads, recorded }) => {
    if (reads.length === 0) return undefined;
    const seen = await commit(context, txnOf([], reads), { signal });
    return recorded(foundAt(seen, 0))?.revision;
  });
}

/** The keys that changed at a revision; none if the history no longer goes back that far. */
async function changedAt(context: RecipeContext, name: string, revision: number, { signal }: CallOptions): Promise<string[]> {
  try {
    const before = await readConfig(context, name, { revision: revision - 1, signal });
    return differences(before, await readConfig(context, name, { revision, signal })).map(({ key }) => key);
  } catch (error) {
    if (!isCompacted(error)) throw error;
    return [];
  }
}

function isAsExpected({ entries }: ConfigSnapshot, revisions: Readonly<Record<string, number>>): boolean {
  return entries.size === Object.keys(revisions).length && [...entries].every(([key, { revision }]) => revisions[key] === revision);
}

/** @internal The changes that turn the state `now` into `old`. */
export function differences(now: Pick<ConfigSnapshot, "entries">, old: Pick<ConfigSnapshot, "entries">): ConfigChange[] {
  const back = [...old.entries].filter(([key, { value }]) => now.entries.get(key)?.value !== value);
  const gone = [...now.entries.keys()].filter((key) => !old.entries.has(key));
  return [...back.map(([key, { value }]) => ({ key, value })), ...gone.map((key) => ({ key, value: null }))];
}

function* entriesIn(prefix: Bytes, kvs: readonly (KeyValue & { config?: ConfigEntry })[]): Steps<ReadonlyMap<string, ConfigEntry>> {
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

function snapshotOf(entries: ReadonlyMap<string, ConfigEntry>, revision: number): ConfigSnapshot {
  return { entries, revision, etag: tagOf(entries.values()) };
}
