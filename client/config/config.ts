/** A configuration with typed values: publish one or several at once, read them as of a revision, and subscribe to changes. */
import type { AsOf, CallOptions, RecipeContext, WatchRequest } from "../../core/recipes/client-port.ts";
import type { StaleOptions } from "../../core/recipes/watch-supervisor.ts";
import {
  type ConfigChange,
  type ConfigSnapshot,
  type PublishOptions,
  type SchemaCheck,
  readConfig,
  readConfigEntry,
  setConfigSchema,
} from "../../core/recipes/config/config.ts";
import { NearConfig, subscribeDeltas } from "../../core/recipes/config/config-changes.ts";
import { type Rollout, whenRolledOut } from "../../core/recipes/config/rollout.ts";
import type { Duration } from "../../core/recipes/durations.ts";
import {
  type ConfigPublication,
  acknowledgeConfig,
  configHistory,
  eraseConfigHistory,
  publishConfig,
  rollBackConfig,
} from "./config-operations.ts";
import { isPromiseLike } from "../../core/recipes/callbacks.ts";
import { describeConfigKey } from "../../core/recipes/config/values.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";
import { type Decoded, withValue } from "../keys/decode.ts";
import type { Codec } from "../keys/values.ts";
import { errBadField } from "../../core/errors.ts";
import { type ConfigDecoder, configDecoder } from "./config-decoder.ts";
import { CallOrder } from "../operations/call-order.ts";
import { SubscribedValues } from "./subscribed-values.ts";
import { ValidEntries } from "./valid-entries.ts";

/** Options of a `Config`. */
export interface ConfigOptions {
  /** Validates values against the schema in the client. May be async. */
  check?: SchemaCheck;
}

/** Options for the change of one key. @interface */
export type ChangeOptions = Pick<ConfigChange, "ifRevision">;

/** Options for publishing changes. @interface */
export type ConfigPublishOptions = Omit<PublishOptions, "check" | "keeper">;

/** A configuration value with its revision. */
export interface ConfigValue<T> {
  /** The decoded value. */
  value: T;
  /** Revision of the last change. */
  revision: number;
}

/** A configuration as of one revision. */
export interface ConfigView<T> {
  /** The values by key. */
  entries: ReadonlyMap<string, ConfigValue<T>>;
  /** Revision of the store as of which this is correct. */
  revision: number;
}

/** The state of a configuration after a change, and the keys that changed. */
export interface ConfigUpdate<T> extends ConfigView<T> {
  /** Keys that changed. `reset`: the configuration was reloaded, so any key may have changed. */
  changed: readonly string[] | "reset";
}

/** Collects changes that are published together. */
export interface ConfigChanges<In> {
  /** Sets the value of a key. */
  set(key: string, value: In, options?: ChangeOptions): void;
  /** Deletes a key. */
  delete(key: string, options?: ChangeOptions): void;
}

interface PendingChange<In> extends ChangeOptions {
  readonly key: string;
  /** undefined: the key is deleted. */
  readonly set?: { readonly value: In };
}

/** Checks changes against the whole configuration, and throws to refuse them. */
type ValidateChanges = (changes: readonly ConfigChange[], signal: AbortSignal | undefined) => Promise<void>;

interface DecodedEntry<T> {
  readonly key: string;
  readonly revision: number;
  readonly decoded: Decoded<T>;
}

/** A configuration whose values have type `T`. */
export class Config<T, In = T> {
  readonly #context: RecipeContext;
  readonly #name: string;
  readonly #codec: Codec<T, In>;
  readonly #decode: ConfigDecoder<T>;
  readonly #writes: CallOrder;
  readonly #check: SchemaCheck | undefined;
  readonly #validate: ValidateChanges | undefined;

  /** Creates an object for a configuration, without sending a request. */
  constructor(context: RecipeContext, name: string, codec: Codec<T, In>, options?: ConfigOptions);
  /** @internal */
  constructor(context: RecipeContext, name: string, codec: Codec<T, In>, options: ConfigOptions, validate: ValidateChanges);
  constructor(context: RecipeContext, name: string, codec: Codec<T, In>, options: ConfigOptions = {}, validate?: ValidateChanges) {
    refuseUnknown("config", options, ["check"]);
    this.#context = context;
    this.#name = name;
    this.#codec = codec;
    this.#decode = configDecoder(name, codec);
    this.#writes = new CallOrder(context.host);
    this.#check = options.check;
    this.#validate = validate;
  }

  /**
   * Publishes a value. @returns the revision of the change @throws QuorateError `preconditionFailed`, `schemaFailed`, `badValue`,
   * `badField`
   */
  set(key: string, value: In, { ifRevision, ...options }: ChangeOptions & ConfigPublishOptions = {}): Promise<number> {
    return this.#publish("config.set", [{ key, set: { value }, ...(ifRevision === undefined ? {} : { ifRevision }) }], options);
  }

  /** Deletes a key. @returns the revision of the change @throws QuorateError `preconditionFailed` */
  delete(key: string, { ifRevision, ...options }: ChangeOptions & ConfigPublishOptions = {}): Promise<number> {
    return this.#publish("config.delete", [{ key, ...(ifRevision === undefined ? {} : { ifRevision }) }], options);
  }

  /**
   * Publishes all changes that `build` makes, at one revision. Subscribers see all of them or none. An async `build` is awaited.
   * @throws QuorateError as `set` does, and what `build` throws; nothing is published then
   */
  async transact(build: (changes: ConfigChanges<In>) => unknown, options: ConfigPublishOptions = {}): Promise<number> {
    const wanted: PendingChange<In>[] = [];
    let isBuilt = false;
    const add = (change: PendingChange<In>, only: ChangeOptions | undefined): void => {
      refuseUnknown("a change of config.transact", only, ["ifRevision"]);
      if (isBuilt) {
        const key = describeConfigKey(this.#name, change.key);
        throw errBadField("changes", `${key} is not changed, because the function of transact has returned: await the change inside it`);
      }
      wanted.push({ ...change, ifRevision: only?.ifRevision });
    };
    const building = build({
      set: (key, value, only) => add({ key, set: { value } }, only),
      delete: (key, only) => add({ key }, only),
    });
    // Awaiting a synchronous function would let a later call overtake this one.
    if (isPromiseLike(building)) await building;
    isBuilt = true;
    return this.#publish("config.transact", wanted, options);
  }

  /** Reads one value, optionally at a past revision; null if the key does not exist. @throws QuorateError `compacted`, `badValue` */
  async get(key: string, options?: CallOptions & { readonly revision?: number }): Promise<ConfigValue<T> | null> {
    refuseUnknown("config.get", options, ["signal", "revision"]);
    const { entry } = await readConfigEntry(this.#context, this.#name, key, options);
    if (entry === undefined) return null;
    const decoded = await this.#decode(key, entry.value);
    if ("error" in decoded) throw decoded.error;
    return { value: decoded.value, revision: entry.revision };
  }

  /**
   * Reads the whole configuration, optionally at a past revision. A value that cannot be decoded throws `badValue` when it is used.
   * @throws QuorateError `compacted`
   */
  async read(options: CallOptions & { readonly revision?: number } = {}): Promise<ConfigView<T>> {
    const snapshot = await readConfig(this.#context, this.#name, options);
    return viewOf(await this.#decodeAll(snapshot), snapshot.revision);
  }

  /** Lists the last publications, newest first. A configuration keeps 20, whatever is compacted. */
  history(options?: CallOptions): Promise<ConfigPublication[]> {
    return configHistory(this.#context, this.#name, options);
  }

  /** Erases the kept publications, as after publishing a secret. Needs `manage`. The store's history has them until it is compacted. */
  eraseHistory(options?: CallOptions): Promise<AsOf> {
    return this.#writes.run(() => eraseConfigHistory(this.#context, this.#name, options), { signal: options?.signal });
  }

  /**
   * Restores the state of revision `to` as a new revision. Without `to`, undoes the last publication.
   * @returns in `changed` the keys whose values have changed, which is empty if they were the same
   * @throws QuorateError `compacted`, `conflict`, `schemaFailed`, `preconditionFailed`
   */
  rollBack(to?: number, options: ConfigPublishOptions = {}): Promise<{ revision: number; changed: readonly string[] }> {
    return this.#writes.run(() => rollBackConfig(this.#context, this.#name, to, { check: this.#check, ...options }), {
      signal: options.signal,
    });
  }

  /** Yields the current state, and then each later one. A value that cannot be decoded is logged, and its key keeps the last valid one. */
  async *subscribe(options: CallOptions & Pick<WatchRequest, "onFollowing"> = {}): AsyncGenerator<ConfigUpdate<T>, void, void> {
    const values = new SubscribedValues(this.#decode);
    for await (const delta of subscribeDeltas(this.#context, this.#name, options)) {
      const changed = delta.isReset ? "reset" : [...delta.entries.keys()];
      yield { entries: await values.update(delta), revision: delta.revision, changed };
    }
  }

  /**
   * Sets the schema that the store checks published values against: a JSON Schema or a Zod object. null removes it.
   * @throws QuorateError `badField`
   */
  setSchema(schema: unknown, options?: CallOptions): Promise<AsOf> {
    return this.#writes.run(() => setConfigSchema(this.#context, this.#name, schema, options), { signal: options?.signal });
  }

  /** Records that a consumer has applied a revision. */
  acknowledge(consumer: string, revision: number, options?: CallOptions & { ttl?: Duration }): Promise<void> {
    return acknowledgeConfig(this.#context, this.#name, consumer, revision, options);
  }

  /**
   * Waits until the consumers have acknowledged a revision.
   * @returns null on timeout
   */
  whenRolledOut(revision: number, options?: CallOptions & { wait?: Duration; atLeast?: number }): Promise<Rollout | null> {
    return whenRolledOut(this.#context, this.#name, revision, options);
  }

  /** Creates a local copy that is kept up to date. */
  near(signal?: AbortSignal | (CallOptions & StaleOptions)): NearConfig {
    const valid = new ValidEntries(this.#decode);
    return new NearConfig(this.#context, this.#name, nearOptions(signal), async (step) =>
      (await valid.update(step)) ? undefined : valid.entries,
    );
  }

  async #publish(call: string, wanted: readonly PendingChange<In>[], options: ConfigPublishOptions): Promise<number> {
    refuseUnknown(call, options, ["signal", "idempotencyKey"]);
    const { signal, idempotencyKey } = options;
    // Encoding starts at once, because the caller may modify a value while this write waits for earlier ones.
    const encoding = Promise.all(wanted.map((change) => this.#encode(change)));
    encoding.catch(() => {}); // it is awaited after those writes
    const send = async (): Promise<AsOf> => {
      const changes = await encoding;
      if (this.#validate) await this.#validate(changes, signal);
      return publishConfig(this.#context, this.#name, changes, { signal, idempotencyKey, check: this.#check });
    };
    // A check of the whole configuration depends on the earlier changes of all keys.
    const order = this.#validate ? { signal } : { scope: new Set(wanted.map(({ key }) => key)), signal };
    const { revision } = await this.#writes.run(send, order);
    return revision;
  }

  async #encode({ key, set, ifRevision }: PendingChange<In>): Promise<ConfigChange> {
    return { key, value: set === undefined ? null : await this.#codec.encode(set.value), ifRevision };
  }

  #decodeAll({ entries }: Pick<ConfigSnapshot, "entries">): Promise<DecodedEntry<T>[]> {
    return Promise.all(
      [...entries].map(async ([key, { value, revision }]) => ({ key, revision, decoded: await this.#decode(key, value) })),
    );
  }
}

/** @internal Converts the argument of `near`. */
export function nearOptions(signal: AbortSignal | (CallOptions & StaleOptions) | undefined): CallOptions & StaleOptions {
  return !signal || "aborted" in signal ? { signal } : signal;
}

function viewOf<T>(entries: readonly DecodedEntry<T>[], asOf: number): ConfigView<T> {
  return { entries: new Map(entries.map(({ key, revision, decoded }) => [key, withValue({ revision }, decoded)])), revision: asOf };
}
