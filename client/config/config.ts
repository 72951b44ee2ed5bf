/** A configuration namespace with typed values: publish one or several at once, read them as of a revision, and subscribe to changes. */
import type { AsOf, CallOptions, RecipeContext, WatchRequest } from "../../core/recipes/client-port.ts";
import {
  type ConfigChange,
  type ConfigSnapshot,
  NearConfig,
  type PublishOptions,
  type SchemaCheck,
  readConfig,
  setConfigSchema,
  subscribeConfig,
} from "../../core/recipes/config/config.ts";
import { type Rollout, whenRolledOut } from "../../core/recipes/config/rollout.ts";
import type { Duration } from "../../core/recipes/durations.ts";
import { acknowledgeConfig, publishConfig, rollBackConfig } from "./config-operations.ts";
import type { Codec } from "../keys/values.ts";

/** Options of a `Config`. */
export interface ConfigOptions {
  /** Validates values against the schema in the client. Required with etcd, which does not validate. */
  check?: SchemaCheck;
}

/** Options for the change of one key. @interface */
export type ChangeOptions = Pick<ConfigChange, "ifRevision">;

/** Options for publishing changes. @interface */
export type ConfigPublishOptions = Omit<PublishOptions, "check">;

/** A configuration value with its revision. */
export interface ConfigValue<T> {
  /** The decoded value. */
  value: T;
  /** Revision of the last change. */
  revision: number;
}

/** A namespace as of one revision. */
export interface ConfigView<T> {
  /** The values by key. */
  entries: ReadonlyMap<string, ConfigValue<T>>;
  /** Revision of the store as of which this is correct. */
  revision: number;
}

/** The state of a namespace after a change, and the keys that changed. */
export interface ConfigUpdate<T> extends ConfigView<T> {
  /** Keys that changed. `reset`: the namespace was reloaded, so any key may have changed. */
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

/** A configuration namespace whose values have type `T`. */
export class Config<T, In = T> {
  readonly #context: RecipeContext;
  readonly #namespace: string;
  readonly #codec: Codec<T, In>;
  readonly #check: SchemaCheck | undefined;

  /** Creates an object for a configuration namespace, without sending a request. */
  constructor(context: RecipeContext, namespace: string, codec: Codec<T, In>, { check }: ConfigOptions = {}) {
    this.#context = context;
    this.#namespace = namespace;
    this.#codec = codec;
    this.#check = check;
  }

  /**
   * Publishes a value. @returns the revision of the change @throws QuorateError `preconditionFailed`, `schemaFailed`, `badValue`,
   * `badField`
   */
  set(key: string, value: In, { ifRevision, ...options }: ChangeOptions & ConfigPublishOptions = {}): Promise<number> {
    return this.#publish([{ key, set: { value }, ...(ifRevision === undefined ? {} : { ifRevision }) }], options);
  }

  /** Deletes a key. @returns the revision of the change @throws QuorateError `preconditionFailed` */
  delete(key: string, { ifRevision, ...options }: ChangeOptions & ConfigPublishOptions = {}): Promise<number> {
    return this.#publish([{ key, ...(ifRevision === undefined ? {} : { ifRevision }) }], options);
  }

  /**
   * Publishes all changes that `build` makes, at one revision. Subscribers see all of them or none.
   * @throws QuorateError as `set` does; nothing is published then
   */
  transact(build: (changes: ConfigChanges<In>) => void, options: ConfigPublishOptions = {}): Promise<number> {
    const wanted: PendingChange<In>[] = [];
    build({
      set: (key, value, only) => void wanted.push({ key, set: { value }, ...only }),
      delete: (key, only) => void wanted.push({ key, ...only }),
    });
    return this.#publish(wanted, options);
  }

  /** Reads one value; null if the key does not exist. */
  async get(key: string, options?: CallOptions): Promise<ConfigValue<T> | null> {
    return (await this.read(options)).entries.get(key) ?? null;
  }

  /** Reads the whole namespace, optionally at a past revision. @throws QuorateError `compacted`, `badValue` */
  async read(options: CallOptions & { readonly revision?: number } = {}): Promise<ConfigView<T>> {
    return this.#viewOf(await readConfig(this.#context, this.#namespace, options));
  }

  /** Restores the state of revision `to` as a new revision. @throws QuorateError `compacted`, `schemaFailed`, `preconditionFailed` */
  rollBack(to: number, options: ConfigPublishOptions = {}) {
    return rollBackConfig(this.#context, this.#namespace, to, { ...options, check: this.#check });
  }

  /** Yields the current state, and then each later one. @throws QuorateError `badValue` */
  async *subscribe(options: CallOptions & Pick<WatchRequest, "onFollowing"> = {}): AsyncGenerator<ConfigUpdate<T>, void, void> {
    for await (const step of subscribeConfig(this.#context, this.#namespace, options)) {
      const changed = step.changes === "reset" ? step.changes : [...step.changes.keys()];
      yield { ...(await this.#viewOf(step)), changed };
    }
  }

  /** Sets the JSON Schema that the store checks published values against. */
  setSchema(schema: unknown, options?: CallOptions): Promise<AsOf> {
    return setConfigSchema(this.#context, this.#namespace, schema, options);
  }

  /** Records that a consumer has applied a revision. */
  acknowledge(consumer: string, revision: number, options?: CallOptions & { ttl?: Duration }): Promise<void> {
    return acknowledgeConfig(this.#context, this.#namespace, consumer, revision, options);
  }

  /**
   * Waits until the consumers have acknowledged a revision.
   * @returns null on timeout
   */
  whenRolledOut(revision: number, options?: CallOptions & { wait?: Duration; atLeast?: number }): Promise<Rollout | null> {
    return whenRolledOut(this.#context, this.#namespace, revision, options);
  }

  /** Creates a local copy that is kept up to date. */
  near(signal?: AbortSignal): NearConfig {
    return new NearConfig(this.#context, this.#namespace, { signal });
  }

  async #publish(wanted: readonly PendingChange<In>[], options: ConfigPublishOptions): Promise<number> {
    const changes = wanted.map(async ({ key, set, ifRevision }): Promise<ConfigChange> => ({
      key,
      value: set === undefined ? null : await this.#codec.encode(set.value),
      ifRevision,
    }));
    const all = await Promise.all(changes);
    return (await publishConfig(this.#context, this.#namespace, all, { ...options, check: this.#check })).revision;
  }

  async #viewOf({ entries, revision }: ConfigSnapshot): Promise<ConfigView<T>> {
    const decoded = [...entries].map(
      async ([key, entry]) => [key, { value: await this.#codec.decode(entry.value), revision: entry.revision }] as const,
    );
    return { entries: new Map(await Promise.all(decoded)), revision };
  }
}
