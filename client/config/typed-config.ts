/** A configuration whose keys are typed by one schema. See valid-state.ts for what readers get while the published state is invalid. */
import type { AsOf, CallOptions, RecipeContext, WatchRequest } from "../../core/recipes/client-port.ts";
import type { StaleOptions } from "../../core/recipes/watch-supervisor.ts";
import { readConfig } from "../../core/recipes/config/config.ts";
import { subscribeConfig } from "../../core/recipes/config/config-changes.ts";
import { differences } from "../../core/recipes/config/rollback.ts";
import type { Rollout } from "../../core/recipes/config/rollout.ts";
import type { Duration } from "../../core/recipes/durations.ts";
import { type StandardSchema, json } from "../keys/values.ts";
import type { TypedSource } from "./config-history.ts";
import type { ConfigPublication } from "./config-operations.ts";
import { checkState, errInvalidConfig, issuesOfChanges } from "./config-schema.ts";
import { type ChangeOptions, Config, type ConfigOptions, type ConfigPublishOptions, type ConfigValue, nearOptions } from "./config.ts";
import { type TypedConfigView, TypedNearConfig, viewOfChoice } from "./typed-near-config.ts";
import { type StateChoice, chooseState } from "./valid-state.ts";

/** A valid state after a change. */
export interface TypedConfigUpdate<T> extends TypedConfigView<T> {
  /** Keys that differ from the previous update. `reset`: the configuration was reloaded, so any key may have changed. */
  changed: readonly string[] | "reset";
}

/** Collects changes that are checked and published together. */
export interface TypedConfigChanges<In> {
  /** Sets the value of a key. */
  set<Key extends keyof In & string>(key: Key, value: Exclude<In[Key], undefined>, options?: ChangeOptions): void;
  /** Deletes a key, so that its default applies. */
  delete(key: keyof In & string, options?: ChangeOptions): void;
}

/**
 * A configuration with a Standard Schema that has a property for each key. Reads return the output of the schema. `set`, `delete` and
 * `transact` take its input, and read the configuration first to check the result.
 */
export class TypedConfig<T, In = T> {
  readonly #source: TypedSource<T>;
  readonly #untyped: Config<unknown>;
  #lastRead: StateChoice<T> | undefined;

  /** Creates an object for a configuration, without sending a request. */
  constructor(context: RecipeContext, name: string, schema: StandardSchema<In, T>, options: ConfigOptions = {}) {
    this.#source = { context, name, check: (entries) => checkState(schema, entries) };
    this.#untyped = new Config(context, name, json(), options, async (changes, signal) => {
      const { entries } = await readConfig(context, name, { signal });
      const issues = await issuesOfChanges(schema, entries, changes);
      if (issues.length > 0) throw errInvalidConfig(name, issues, "would");
    });
  }

  /** Publishes a value. @returns the revision of the change @throws QuorateError `badValue`, `preconditionFailed`, `schemaFailed` */
  set<Key extends keyof In & string>(
    key: Key,
    value: Exclude<In[Key], undefined>,
    options?: ChangeOptions & ConfigPublishOptions,
  ): Promise<number> {
    return this.#untyped.set(key, value, options);
  }

  /** Deletes a key, so that its default applies. @returns the revision of the change @throws QuorateError as `set` does */
  delete(key: keyof In & string, options?: ChangeOptions & ConfigPublishOptions): Promise<number> {
    return this.#untyped.delete(key, options);
  }

  /** Publishes all changes that `build` makes, at one revision. @throws QuorateError as `set` does, and what `build` throws */
  transact(build: (changes: TypedConfigChanges<In>) => unknown, options?: ConfigPublishOptions): Promise<number> {
    return this.#untyped.transact(build, options);
  }

  /** Reads one value of the state that `read` returns. A default has revision 0. @throws QuorateError as `read` does */
  async get<Key extends keyof T & string>(
    key: Key,
    options: CallOptions & { readonly revision?: number } = {},
  ): Promise<ConfigValue<T[Key]>> {
    const choice = await this.#read(options);
    return { value: viewOfChoice(choice).values[key], revision: choice.state?.entries.get(key)?.revision ?? 0 };
  }

  /**
   * Reads the current values, with earlier ones in place of invalid ones, or exactly the state at `revision`.
   * @throws QuorateError `badValue` if an invalid value has no known valid predecessor, or the result does not match the schema; `compacted`
   */
  async read(options: CallOptions & { readonly revision?: number } = {}): Promise<TypedConfigView<T>> {
    return viewOfChoice(await this.#read(options));
  }

  /** Yields the values that `read` returns, now and after each change. @throws QuorateError `badValue` if there are none to begin with */
  async *subscribe(options: CallOptions & Pick<WatchRequest, "onFollowing"> = {}): AsyncGenerator<TypedConfigUpdate<T>, void, void> {
    const { context, name } = this.#source;
    const { signal } = options;
    let choice: StateChoice<T> | undefined;
    try {
      for await (const step of subscribeConfig(context, name, options)) {
        const before = choice?.state;
        const isNext = step.changes !== "reset";
        // An error would end the subscription, so a subscriber keeps a default that it already uses. The update has the `error`.
        choice = await chooseState(this.#source, step, {
          previous: choice,
          isNext,
          allowsDefaults: before !== undefined,
          signal,
          until: Infinity,
        });
        const view = viewOfChoice(choice);
        const changed = before && differences(before, choice.state!).map(({ key }) => key);
        if (choice.error !== undefined && changed?.length === 0) continue;
        yield { ...view, changed: isNext && changed ? changed : "reset" };
      }
    } catch (error) {
      if (!signal?.aborted) throw error;
    }
  }

  /** Creates a local copy that is kept up to date. */
  near(signal?: AbortSignal | (CallOptions & StaleOptions)): TypedNearConfig<T> {
    return new TypedNearConfig(this.#source, nearOptions(signal));
  }

  /** Lists the last publications, newest first. A configuration keeps 20, whatever is compacted. */
  history(options?: CallOptions): Promise<ConfigPublication[]> {
    return this.#untyped.history(options);
  }

  /** Erases the kept publications, as after publishing a secret. Needs `manage`. The store's history has them until it is compacted. */
  eraseHistory(options?: CallOptions): Promise<AsOf> {
    return this.#untyped.eraseHistory(options);
  }

  /**
   * Restores the state of revision `to`, even if only an earlier schema accepts it. Without `to`, undoes the last publication.
   * @throws QuorateError as `Config.rollBack` does
   */
  rollBack(to?: number, options?: ConfigPublishOptions): Promise<{ revision: number; changed: readonly string[] }> {
    return this.#untyped.rollBack(to, options);
  }

  /**
   * Sets the schema that the store checks the values of every publisher against: a JSON Schema or a Zod object. null removes it.
   * @throws QuorateError `badField`
   */
  setSchema(schema: unknown, options?: CallOptions): Promise<AsOf> {
    return this.#untyped.setSchema(schema, options);
  }

  /** Records that a consumer has applied a revision. */
  acknowledge(consumer: string, revision: number, options?: CallOptions & { ttl?: Duration }): Promise<void> {
    return this.#untyped.acknowledge(consumer, revision, options);
  }

  /** Waits until the consumers have acknowledged a revision. @returns null on timeout */
  whenRolledOut(revision: number, options?: CallOptions & { wait?: Duration; atLeast?: number }): Promise<Rollout | null> {
    return this.#untyped.whenRolledOut(revision, options);
  }

  async #read(options: CallOptions & { readonly revision?: number }): Promise<StateChoice<T>> {
    const { context, name, check } = this.#source;
    const snapshot = await readConfig(context, name, options);
    if (!options.revision) {
      this.#lastRead = await chooseState(this.#source, snapshot, { previous: this.#lastRead, signal: options.signal });
      return this.#lastRead;
    }
    const checked = await check(snapshot.entries);
    if (checked.issues !== undefined) throw errInvalidConfig(name, checked.issues);
    return { state: { ...snapshot, values: checked.values }, error: undefined, published: { ...snapshot, issues: [] } };
  }
}
