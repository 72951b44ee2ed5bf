/** Checks a whole configuration against a Standard Schema of an object, which has a property for each key. */
import { type Bytes, toUint8Array } from "../../core/bytes/bytes.ts";
import { type QuorateError, errBadValue } from "../../core/errors.ts";
import type { ConfigChange } from "../../core/recipes/config/config.ts";
import { parseConfigValue } from "../../core/recipes/config/values.ts";
import type { StandardSchema } from "../keys/values.ts";
import { chooseIntegerForms } from "../keys/integer-forms.ts";

/** A reason why a state is invalid. */
export interface ConfigIssue {
  /** undefined: it concerns the state as a whole. */
  readonly key: string | undefined;
  /** The key, followed by the names within its value. */
  readonly path?: readonly string[];
  /** Begins with the path of the value. */
  readonly message: string;
  /** The schema has no such key, and therefore no default for it. */
  readonly isUnknownKey?: boolean;
}

type Entries = Iterable<readonly [string, { readonly value: Bytes }]>;

/** The output of a schema, or why it refuses a state. */
export type Checked<T> = { readonly values: T; readonly issues?: undefined } | { readonly issues: readonly ConfigIssue[] };

/** The properties that tell a schema from a codec. `in` is the first schema of a Zod pipe. */
interface SchemaOrCodec extends Partial<StandardSchema> {
  readonly decode?: unknown;
  readonly type?: string;
  readonly in?: SchemaOrCodec;
}

/** Whether an argument is the schema of a whole configuration, and not a codec, options or defaults. */
export function isConfigSchema(given: object): given is StandardSchema<object, object> {
  const candidate = given as SchemaOrCodec | undefined;
  if (typeof candidate?.["~standard"]?.validate !== "function") return false;
  if (candidate.decode === undefined) return true;
  // Every Zod schema has `encode` and `decode`, but works as a codec only if its input is text.
  return candidate["~standard"].vendor === "zod" && !takesText(candidate);
}

function takesText(schema: SchemaOrCodec): boolean {
  return schema.in === undefined ? /^(string|enum|custom)$/.test(schema.type ?? "") : takesText(schema.in);
}

/** Applies a schema to stored values, and never throws. See integer-forms.ts for long integers. */
export async function checkState<T>(schema: StandardSchema<unknown, T>, entries: Entries): Promise<Checked<T>> {
  const all = [...entries];
  return chooseIntegerForms(
    () => Object.fromEntries(all.map(([key, { value }]) => [key, inputOf(value)])),
    (input) => validate(schema, input),
  );
}

async function validate<T>(schema: StandardSchema<unknown, T>, input: unknown): Promise<Checked<T>> {
  try {
    const result = await schema["~standard"].validate(input);
    if (result.issues === undefined) return { values: result.value };
    return { issues: result.issues.flatMap(issuesOf) };
  } catch (error) {
    // A transform such as `new URL(text)` refuses a value by throwing.
    return { issues: [{ key: undefined, message: error instanceof Error ? error.message : String(error) }] };
  }
}

function issuesOf({ message, path = [], keys }: { message: string; path?: readonly unknown[] | undefined; keys?: unknown }): ConfigIssue[] {
  // A strict Zod object lists its unknown keys in one issue without a path.
  if (path.length === 0 && Array.isArray(keys))
    return keys.map((key) => ({ key: String(key), path: [String(key)], message, isUnknownKey: true }));
  const names = Array.from(path, (step) => String((step as { key?: unknown } | null)?.key ?? step));
  return [{ key: names[0], path: names, message: names.length === 0 ? message : `${names.join(".")}: ${message}` }];
}

/** A binary value is passed on, because a default would otherwise replace it unnoticed. */
function inputOf(stored: Bytes): unknown {
  const value = parseConfigValue(stored);
  return value === undefined ? toUint8Array(stored) : value;
}

/** Returns the issues that changes would cause. In an invalid state only the changed keys count, so that it can be repaired key by key. */
export async function issuesOfChanges(
  schema: StandardSchema,
  before: Entries,
  changes: readonly ConfigChange[],
): Promise<readonly ConfigIssue[]> {
  const after = new Map(before);
  for (const { key, value } of changes) {
    if (value === null) after.delete(key);
    else after.set(key, { value });
  }
  const { issues } = await checkState(schema, after);
  if (issues === undefined) return [];
  const wasValid = (await checkState(schema, before)).issues === undefined;
  return wasValid ? issues : issues.filter((issue) => changes.some(({ key }) => key === issue.key));
}

/** The `badValue` error for a state that is invalid, or would be after a change. */
export function errInvalidConfig(name: string, issues: readonly ConfigIssue[], verb: "does" | "would" = "does"): QuorateError {
  const reasons = [...new Set(issues.map(({ message }) => message))].join("; ");
  const key = issues[0]?.key;
  const message = `the configuration ${JSON.stringify(name)} ${verb} not match its schema: ${reasons}`;
  return errBadValue(message, undefined, key === undefined ? {} : { key });
}
