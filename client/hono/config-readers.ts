/** The two ways in which the `config` middleware types a configuration: by a schema, or by the types of defaults. */
import type { ConfigSnapshot, RecipeContext, StandardSchema } from "../tiny.ts";
import { type ConfigEntries, ConfigHistory, type ConfigState } from "../config/config-history.ts";
import { type Checked, type ConfigIssue, checkState } from "../config/config-schema.ts";
import { replaceInvalidValues } from "../config/invalid-keys.ts";
import { type StateChoice, chooseState } from "../config/valid-state.ts";
import { warnOnce } from "../warnings.ts";
import { type ConfigEntry, readConfig } from "../../core/recipes/config/config.ts";
import { describeConfigKey, parseConfigValue } from "../../core/recipes/config/values.ts";
import { configValue } from "./config-value.ts";

const WRONG_TYPE = "the value does not have the type of its default";

/** What requests get while one state is published. */
export interface Reading {
  /** undefined: no valid state is available. */
  readonly values: object | undefined;
  readonly invalidKeys: readonly string[];
  /** Only with a schema. */
  readonly choice?: StateChoice<object>;
  /** Only with defaults: the stored form of the values. */
  readonly inUse?: ConfigState;
}

/** Turns stored values into those of `c.var.config`. */
export interface ConfigReader {
  read(q: RecipeContext, published: ConfigSnapshot, options: { previous: Reading | undefined; signal: AbortSignal }): Promise<Reading>;
  /** The valid ones of these values, and the defaults of all others; undefined if the result is invalid. Needs no store. */
  withDefaults(entries: ConfigEntries): Promise<object | undefined>;
}

/** Uses the output of a schema. See valid-state.ts for invalid values. */
export function schemaReader(
  name: string,
  schema: StandardSchema<unknown, object>,
  { allowsDefaults }: { allowsDefaults: boolean },
): ConfigReader {
  const check = (entries: ConfigEntries): Promise<Checked<object>> => checkState(schema, entries);
  return {
    async read(context, published, { previous, signal }) {
      const choice = await chooseState({ context, name, check }, published, { previous: previous?.choice, allowsDefaults, signal });
      const invalidKeys = new Set(choice.published.issues.flatMap(({ key }) => key ?? []));
      return { values: choice.state?.values, invalidKeys: [...invalidKeys], choice };
    },
    withDefaults: (entries) => withoutInvalid(check, entries),
  };
}

/** Converts each value to the type of its default, or else uses the last value of its key that can be converted. */
export function defaultsReader(
  name: string,
  defaults: object,
  { logsInvalid, allowsDefaults }: { logsInvalid: boolean; allowsDefaults: boolean },
): ConfigReader {
  const convert = (entries: ConfigEntries): { values: object; issues: (ConfigIssue & { key: string })[] } => {
    const values = [...entries].map(([key, { value: stored }]) => {
      const value = configValue(stored, Object.hasOwn(defaults, key) ? defaults[key as keyof object] : undefined);
      return [key, value] as const;
    });
    const issues = values.filter(([, value]) => value === undefined).map(([key]) => ({ key, message: WRONG_TYPE }));
    return { values: { ...defaults, ...Object.fromEntries(values) }, issues };
  };
  const check = async (entries: ConfigEntries): Promise<Checked<object>> => {
    const { values, issues } = convert(entries);
    return issues.length === 0 ? { values } : { issues };
  };
  const isJsonAsText = ([key, { value }]: readonly [string, ConfigEntry]): boolean =>
    typeof defaults[key as keyof object] === "string" && typeof parseConfigValue(value) !== "string";
  return {
    async read(context, listed, { previous, signal }) {
      // The store lists JSON without its line breaks, which a reader of its text must get.
      const published = [...listed.entries].some(isJsonAsText) ? await readConfig(context, name, { signal }) : listed;
      const { values, issues } = convert(published.entries);
      const invalidKeys = issues.map(({ key }) => key);
      if (issues.length === 0) return { values, invalidKeys, inUse: published };
      for (const key of logsInvalid ? invalidKeys : []) {
        const source = describeConfigKey(name, key);
        warnOnce(`cannot use ${source}: ${WRONG_TYPE}`, source);
      }
      const history = new ConfigHistory({ context, name, check }, { ...published, issues }, { known: new Map(), signal });
      const inUse = await replaceInvalidValues({ check, history, inUse: previous?.inUse });
      const usesDefault = invalidKeys.some((key) => Object.hasOwn(defaults, key) && !inUse.entries.has(key));
      return { values: usesDefault && !allowsDefaults ? undefined : convert(inUse.entries).values, invalidKeys, inUse };
    },
    withDefaults: (entries) => withoutInvalid(check, entries),
  };
}

async function withoutInvalid(
  check: (entries: ConfigEntries) => Promise<Checked<object>>,
  entries: ConfigEntries,
): Promise<object | undefined> {
  const all = await check(entries);
  const invalidKeys = new Set(all.issues?.map(({ key }) => key));
  const checked = invalidKeys.size === 0 ? all : await check(new Map([...entries].filter(([key]) => !invalidKeys.has(key))));
  return checked.issues === undefined ? checked.values : undefined;
}
