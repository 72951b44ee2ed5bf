/** The two ways in which the `config` middleware types a configuration: by a schema, or by the types of defaults. */
import type { Client, ConfigSnapshot, StandardSchema } from "../../client/client.ts";
import { checkState } from "../../client/config/config-schema.ts";
import { type StateChoice, chooseState } from "../../client/config/valid-state.ts";
import { warnOnce } from "../../client/warnings.ts";
import { describeConfigKey } from "../../core/recipes/config/values.ts";
import { configValue } from "./config-value.ts";

/** What requests get while one state is published. */
export interface Reading {
  /** undefined: no valid state is available. */
  readonly values: object | undefined;
  readonly invalidKeys: readonly string[];
  /** Only with a schema. */
  readonly choice?: StateChoice<object>;
}

/** Turns stored values into those of `c.var.config`. */
export interface ConfigReader {
  read(q: Client, published: ConfigSnapshot, options: { previous: Reading | undefined; signal: AbortSignal }): Promise<Reading>;
  /** The values without a store; undefined if a required one has no default. */
  defaults(): Promise<object | undefined>;
}

/** Uses the last valid state. */
export function schemaReader(
  namespace: string,
  schema: StandardSchema<unknown, object>,
  { allowsDefaults }: { allowsDefaults: boolean },
): ConfigReader {
  return {
    async read(context, published, { previous, signal }) {
      const choice = await chooseState({ context, namespace, schema }, published, { previous: previous?.choice, allowsDefaults, signal });
      const invalidKeys = new Set(choice.issues.flatMap(({ key }) => key ?? []));
      return { values: choice.state?.values, invalidKeys: [...invalidKeys], choice };
    },
    async defaults() {
      const checked = await checkState(schema, []);
      return checked.issues === undefined ? checked.values : undefined;
    },
  };
}

/** Converts each value to the type of its default, and uses the default if that fails. */
export function defaultsReader(namespace: string, defaults: object, { logsInvalid }: { logsInvalid: boolean }): ConfigReader {
  return {
    async read(_, { entries }) {
      const invalidKeys: string[] = [];
      const values = [...entries].map(([name, { value: written }]): [string, unknown] => {
        const byDefault: unknown = Object.hasOwn(defaults, name) ? defaults[name as keyof object] : undefined;
        const value = configValue(written, byDefault);
        if (value !== undefined) return [name, value];
        invalidKeys.push(name);
        const source = describeConfigKey(namespace, name);
        if (logsInvalid) warnOnce(`ignoring ${source}: the value does not have the type of its default`, source);
        return [name, byDefault];
      });
      return { values: { ...defaults, ...Object.fromEntries(values) }, invalidKeys };
    },
    defaults: async () => defaults,
  };
}
