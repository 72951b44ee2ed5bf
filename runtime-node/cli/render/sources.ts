/**
 * Input data of templates and programs: service instances, configuration and keys. All are read at one revision, so that values published
 * together are used together.
 */
import { type Bytes, ascii } from "../../../core/bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../../../core/bytes/utf8.ts";
import { authorityOf, inService } from "../../../core/discovery/instances.ts";
import { parseExactly } from "../../../core/exact-json.ts";
import type { RecipeContext } from "../../../core/recipes/client-port.ts";
import { configPrefix } from "../../../core/recipes/config/config.ts";
import { parseConfigValue } from "../../../core/recipes/config/values.ts";
import { plainTextOf } from "../../../core/values/text.ts";
import { type FollowOptions, follow } from "../../../core/recipes/follow.ts";
import { nameOfKey, nameOfSegment } from "../../../core/recipes/names.ts";
import { isCompacted, readKeys } from "../../../core/recipes/retry.ts";
import { keysUnder, oneKey, readOf } from "../../../core/recipes/requests.ts";
import { entryIn } from "../../../core/recipes/registry/registry.ts";
import { type Instance, instanceOf, servicePrefix } from "../../../core/recipes/registry/services.ts";
import { unsliced } from "../../../core/flow/steps.ts";
import type { KeyRange, KeyValue } from "../../../core/store/command.ts";
import { UnsafeValueError } from "./escaping.ts";

/** `under` is all keys with a prefix. */
export const SOURCE_KINDS = ["services", "config", "keys", "under"] as const;

export interface Source {
  readonly kind: (typeof SOURCE_KINDS)[number];
  /** Name of the service or configuration, the key, or the prefix. Undefined: all services, or all configurations. */
  readonly name: string | undefined;
}

/** By kind and name. A service without an instance in service is missing, and so is a prefix without keys. */
export type Data = Readonly<Record<Source["kind"], Record<string, unknown>>>;

export interface Snapshot {
  readonly data: Data;
  readonly revision: number;
}

export interface FollowSourcesOptions extends Pick<FollowOptions, "onFollowing"> {
  /** Debounce time. Changes are delayed by at most ten times this long. */
  readonly quietMs: number;
  /** Whether the first read waits for the end of an outage, as later ones do. Default: it fails. */
  readonly waitsForStore?: boolean;
  readonly signal: AbortSignal;
}

interface ReadSourcesOptions {
  readonly signal?: AbortSignal;
  /** As for `withRetries`. */
  readonly until?: number;
}

/** As many as fit into one batch of the v1 API. */
const CONCURRENT_READS = 128;

/** Whether no source has a value. */
export function isEmpty({ services, config, keys, under }: Data): boolean {
  return [services, keys, under, ...(Object.values(config) as object[])].every((byName) => Object.keys(byName).length === 0);
}

/** Reads all sources as of one revision. */
export async function readSources(context: RecipeContext, sources: readonly Source[], options: ReadSourcesOptions = {}): Promise<Snapshot> {
  for (;;) {
    try {
      return await readOnce(context, sources, options);
    } catch (error) {
      if (!isCompacted(error)) throw error; // compacted between two reads
    }
  }
}

async function readOnce(context: RecipeContext, sources: readonly Source[], options: ReadSourcesOptions): Promise<Snapshot> {
  const data: Data = { services: named(), config: named(), keys: named(), under: named() };
  let revision = 0;
  for (let from = 0; from < sources.length;) {
    // The first read chooses the revision. The client sends concurrent reads in one request.
    const group = sources.slice(from, from + (from === 0 ? 1 : CONCURRENT_READS));
    const requests = group.map((source) => readOf(rangeOf(source), { revision }));
    const reads = await Promise.all(requests.map((request) => readKeys(context, request, options)));
    revision ||= reads[0]!.revision;
    for (const [at, source] of group.entries()) add(data, source, reads[at]!.kvs);
    from += group.length;
  }
  return { data, revision };
}

/** Yields all sources, initially and after changes. Yields nothing during an outage. Returns normally when the signal aborts. */
export async function* followSources(
  context: RecipeContext,
  sources: readonly Source[],
  { quietMs, waitsForStore = false, signal, onFollowing }: FollowSourcesOptions,
): AsyncGenerator<Snapshot, void, void> {
  const end = new AbortController();
  const over = AbortSignal.any([signal, end.signal]);
  let newest = 0;
  let hasLostData = false;
  let failure: Error | undefined;
  let wake = (): void => {};
  const watch = async (source: Source, after: number): Promise<void> => {
    let known = after;
    // Only the revisions matter, because all sources are read again together.
    for await (const { revision } of follow(context, rangeOf(source), { signal: over, onFollowing }, { kvs: [], revision: after })) {
      hasLostData ||= revision < known;
      newest = revision < known ? revision : Math.max(newest, revision);
      known = revision;
      wake();
    }
  };
  const failed = (error: Error): void => {
    failure = error;
    wake();
  };
  over.addEventListener("abort", () => wake());
  try {
    let seen = await readSources(context, sources, { signal: over, ...(waitsForStore && { until: Infinity }) });
    for (const source of sources) void watch(source, seen.revision).catch(failed);
    while (!over.aborted) {
      yield seen;
      while (newest <= seen.revision && !hasLostData && failure === undefined && !over.aborted)
        await new Promise<void>((resolve) => (wake = resolve));
      if (failure !== undefined) throw failure;
      for (let [last, delays] = [0, 0]; last < newest && delays < 10; delays++) {
        last = newest;
        await context.host.sleep(quietMs, over);
      }
      hasLostData = false;
      seen = await readSources(context, sources, { signal: over, until: Infinity });
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    end.abort();
  }
}

/** No prototype, so that `constructor` is not mistaken for an entry. */
const named = (): Record<string, unknown> => Object.create(null) as Record<string, unknown>;

function rangeOf({ kind, name }: Source): KeyRange {
  switch (kind) {
    case "services":
      return keysUnder(name === undefined ? ascii("/quorate/services/") : servicePrefix(name));
    case "config":
      return keysUnder(name === undefined ? ascii("/quorate/config/") : configPrefix(name));
    case "keys":
      return oneKey(utf8Encode(name!));
    case "under":
      return keysUnder(utf8Encode(name!));
  }
}

function add(data: Data, { kind, name }: Source, kvs: readonly KeyValue[]): void {
  switch (kind) {
    case "services":
      return addServices(data.services, kvs);
    case "config":
      if (name !== undefined) data.config[name] = named(); // so that errors name the missing value, not its configuration
      return addConfig(data.config, kvs);
    case "keys":
      if (kvs[0] !== undefined) data.keys[name!] = textIn(kvs[0].value);
      return;
    case "under":
      if (kvs.length > 0) data.under[name!] = kvs.map((kv) => keyUnder(utf8Encode(name!), kv));
  }
}

/** A value that is not UTF-8. Only templates that output it fail. */
export class BinaryValue {
  readonly #stored: Bytes;

  constructor(stored: Bytes) {
    this.#stored = stored;
  }

  /** Static, so that templates cannot reach it. */
  static contentOf(value: BinaryValue): Buffer {
    return Buffer.from(value.#stored, "latin1");
  }

  toJSON(): never {
    throw new UnsafeValueError(this, "is not text in UTF-8");
  }

  toString(): never {
    return this.toJSON();
  }
}

/** The text in bytes, unless they are not UTF-8. */
export function textIn(value: Bytes): string | BinaryValue {
  return plainTextOf(value) ?? new BinaryValue(value);
}

function keyUnder(prefix: Bytes, { key, value }: KeyValue): object {
  return { key: textIn(key), name: textIn(key.slice(prefix.length) as Bytes), value: textIn(value) };
}

function addServices(services: Record<string, unknown>, kvs: readonly KeyValue[]): void {
  const all = new Map<string, Instance[]>();
  for (const kv of kvs) {
    const entry = entryIn(ascii(kv.key.slice(0, kv.key.lastIndexOf("/") + 1)), kv);
    const instance = entry && instanceOf(entry);
    const name = nameOfKey("services", kv.key);
    if (instance === undefined || name === undefined) continue;
    if (!all.has(name)) all.set(name, []);
    all.get(name)!.push(withExactMeta(instance, kv.value));
  }
  for (const [name, instances] of all) {
    const shown = unsliced(inService(instances)).toSorted((a, b) => (a.id < b.id ? -1 : 1));
    if (shown.length > 0) services[name] = shown.map((one) => ({ ...one, authority: authorityOf(one) }));
  }
}

/** Other readers of instances get JavaScript's numbers. */
function withExactMeta(instance: Instance, stored: Bytes): Instance {
  if (Object.keys(instance.meta).length === 0) return instance;
  return { ...instance, meta: (parseExactly(utf8Decode(stored)) as Pick<Instance, "meta">).meta };
}

function addConfig(config: Record<string, unknown>, kvs: readonly KeyValue[]): void {
  for (const { key, value } of kvs) {
    const segment = key.slice(key.lastIndexOf("/") + 1);
    if (segment === "" || segment === ".schema") continue;
    const values = (config[nameOfKey("config", key)!] ??= named()) as Record<string, unknown>;
    const parsed = parseConfigValue(value, parseExactly);
    values[nameOfSegment(ascii(segment))] = parsed === undefined ? new BinaryValue(value) : parsed;
  }
}
