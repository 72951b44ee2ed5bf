/** The local copy of a configuration with a schema. See valid-state.ts for the state that it holds. */
import { type QuorateError, errBadValue } from "../../core/errors.ts";
import type { CallOptions } from "../../core/recipes/client-port.ts";
import { NearConfig } from "../../core/recipes/config/config-changes.ts";
import type { StaleOptions } from "../../core/recipes/watch-supervisor.ts";
import type { TypedSource } from "./config-history.ts";
import { type StateChoice, chooseState } from "./valid-state.ts";

/** A valid state of a configuration. */
export interface TypedConfigView<T> {
  /** The output of the schema, which includes its defaults. */
  values: Readonly<T>;
  /** Revision of the store up to which these values include every change; 1 if the history of an invalid value is unknown. */
  revision: number;
  /** Set if the published state is invalid, so that some of these are not its values. Says why. */
  error: QuorateError | undefined;
}

/** @internal @throws QuorateError `badValue` if no valid state is available */
export function viewOfChoice<T>({ state, error }: StateChoice<T>): TypedConfigView<T> {
  if (state === undefined) throw error!;
  return { values: state.values, revision: state.revision, error };
}

/** A local copy of a configuration, kept up to date. It keeps its values during an outage, and an invalid key keeps its last valid one. */
export class TypedNearConfig<T> {
  readonly #name: string;
  readonly #copy: NearConfig;
  #view: TypedConfigView<T> | undefined;

  /** @internal */
  constructor(source: TypedSource<T>, options: CallOptions & StaleOptions) {
    let previous: StateChoice<T> | undefined;
    this.#name = source.name;
    this.#copy = new NearConfig(source.context, source.name, options, async (step, signal) => {
      // An error would end the updates, so a running copy keeps a default that it already uses. Its view has the `error`.
      const allowsDefaults = this.#view !== undefined;
      const choice = await chooseState(source, step, {
        previous,
        isNext: step.changes !== "reset",
        allowsDefaults,
        signal,
        until: Infinity,
      });
      if (signal.aborted) return undefined;
      previous = choice;
      this.#view = viewOfChoice(choice);
      return choice.error === undefined ? undefined : step.entries; // makes the copy stale
    });
  }

  /** Resolves when a valid state is available. Rejects with `badValue` if there is none, and if the store refuses the subscription. */
  get ready(): Promise<void> {
    return this.#copy.ready;
  }

  /** Whether the values may differ from the published ones, because the watch is interrupted or those are invalid. */
  get stale(): boolean {
    return this.#copy.stale;
  }

  /** All values; undefined until the copy is ready. */
  get current(): TypedConfigView<T> | undefined {
    // Using the copy restarts a watch that the host has stopped.
    return this.#copy.current && this.#view;
  }

  /** Returns a value, or its default. @throws QuorateError `badValue` before the copy is ready */
  get<Key extends keyof T>(key: Key): T[Key] {
    const { current } = this;
    if (current !== undefined) return current.values[key];
    throw errBadValue(`the copy of the configuration ${JSON.stringify(this.#name)} has no values yet: await its "ready" first`);
  }

  /** Stops watching the configuration. */
  close(): void {
    this.#copy.close();
  }
}
