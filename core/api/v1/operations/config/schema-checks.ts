/**
 * Validates configuration values against their JSON Schema. A schema can be invalid, infinitely recursive, or very slow. Most checks finish
 * quickly; a slow one is aborted and rerun in another thread.
 */
import { type OutputUnit, type Schema, type ValidationOptions, Validator } from "@cfworker/json-schema";
import { errSchemaFailed } from "../../../../errors.ts";
import type { BatchedSchemaCheck, SchemaCheck } from "../../../../recipes/config/config.ts";
import { KEY_RULES, SCHEMA_URI } from "../../../../recipes/config/json-schema.ts";
import { type SchemaObject, isObject, subschemasOf } from "../../../../recipes/config/schema-keywords.ts";

/** Time budgets for a request's checks: on the event loop before yielding, and in total in the other thread. */
const INLINE_MS = 20;
const OFF_THREAD_MS = 500;
/** Added for each value of a publication. */
const OFF_THREAD_MS_PER_VALUE = 2;
/** `format` is enforced, because it is the only rule that Zod writes for a URL. */
const OPTIONS: ValidationOptions = { defaultDraft: "2020-12", formatAssertions: true, retrievalURI: SCHEMA_URI };
const URL_FORMAT = /^[a-z][a-z\d+.-]*:\S/i;
/** The validator's own rules for these refuse ordinary values, such as `http://localhost`, `09:00:00` and `PT1.5S`. */
const FORMATS: Validation["formats"] = [
  ["uri", URL_FORMAT],
  ["url", URL_FORMAT],
  ["hostname", /^[\w-]+(\.[\w-]+)*\.?$/],
  ["time", /^([01]\d|2[0-3]):[0-5]\d(:[0-6]\d(\.\d+)?)?(z|[+-]\d\d(:?\d\d)?)?$/i],
  ["duration", /^P(T?\d+([.,]\d+)?[YMWDHS])+$/],
];
const REFERENCE_OUTSIDE_DEFINITIONS = /"\$\w*[rR]ef":(?!"#\/(\$defs|definitions)\/)/;
/** Names of settings that an error lists. */
const LISTED_MAX = 20;

/** The arguments of the validator. */
export interface Validation {
  /** All of the schema that references can lead to. */
  readonly schema: SchemaObject;
  readonly options: ValidationOptions;
  /** Patterns instead of functions, which cannot be sent to a thread. */
  readonly formats: readonly (readonly [name: string, pattern: RegExp])[];
  /** The part of `schema` that a key is checked against. It gets only the property of that key, because the validator visits all. */
  readonly entry: SchemaObject;
  /** Validated in order, up to the first invalid one. */
  readonly checks: readonly { readonly instance: object; readonly properties: object }[];
}

/** The validator's last error, with the subschema that has its keyword; null if the value is valid. */
export type Verdict = (Pick<OutputUnit, "keyword" | "instanceLocation" | "error"> & { readonly rules: unknown }) | null;

/** What is wrong with the value of each key; null if nothing is. */
type Problems = Map<string, string | null>;

/** Provided by hosts that can interrupt a computation. */
export interface SchemaHost {
  /** Starts a time budget. The returned function runs tasks without side effects, and throws `TooSlow` once the budget is spent. */
  readonly timeBudget: (ms: number) => <T>(task: () => T) => T;
  /** Validates in another thread. @throws TooSlow, and what the validator throws */
  readonly validateOffThread: (validation: Validation, msMax: number) => Promise<{ readonly verdicts: Verdict[]; readonly tookMs: number }>;
}

/** A computation exceeded its time budget. */
export class TooSlow extends Error {
  constructor() {
    super("it takes too long");
  }
}

/**
 * Runs work that validates values. The work restarts after each slow check, so it must not write until all checks are done.
 * @param host default: no time limit @throws QuorateError schemaFailed, and what the work throws
 */
export async function withSchemaCheck<T>(host: SchemaHost | undefined, work: (check: SchemaCheck) => T | Promise<T>): Promise<T> {
  /** By the text of the schema, and by key. */
  const verdicts = new Map<string, Problems>();
  let last: { readonly schema: unknown; readonly known: Problems } | undefined;
  const knownFor = (schema: unknown): Problems => {
    if (last !== undefined && last.schema === schema) return last.known;
    const text = JSON.stringify(schema);
    last = { schema, known: verdicts.get(text) ?? new Map<string, string | null>() };
    verdicts.set(text, last.known);
    return last.known;
  };
  for (let leftMs = OFF_THREAD_MS; ;) {
    const run = host?.timeBudget(INLINE_MS) ?? ((task) => task());
    let retry: (() => Promise<void>) | undefined;
    const prepare: NonNullable<BatchedSchemaCheck["prepare"]> = (schema, values) => {
      const known = knownFor(schema);
      const unchecked = values.filter(([key]) => !known.has(key));
      const isRefused = values.some(([key]) => typeof known.get(key) === "string");
      if (unchecked.length === 0 || isRefused) return;
      const validation = validationOf(schema, unchecked);
      const record = (found: readonly Verdict[]): void =>
        found.forEach((verdict, at) => known.set(unchecked[at]![0], verdict && problemOf(verdict, schema as SchemaObject)));
      try {
        record(run(() => validate(validation)));
      } catch (error) {
        if (!(error instanceof TooSlow)) throw errUnusable(error);
        retry = async () => {
          const result = await host!.validateOffThread(validation, leftMs + unchecked.length * OFF_THREAD_MS_PER_VALUE);
          record(result.verdicts);
          leftMs -= result.tookMs;
        };
        throw error;
      }
    };
    const check: SchemaCheck = (schema, key, value) => {
      prepare(schema, [[key, value]]);
      return knownFor(schema).get(key)!;
    };
    try {
      return await work(Object.assign(check, { prepare }));
    } catch (error) {
      if (retry === undefined) throw error;
    }
    await retry().catch((error: unknown) => Promise.reject(errUnusable(error)));
  }
}

/** Prepares the check of values against a stored schema, which need not be valid if a release before 0.11 has stored it. */
function validationOf(stored: unknown, values: readonly (readonly [key: string, value: unknown])[]): Validation {
  const schema = withoutDialects(
    forKeys(
      stored as SchemaObject,
      values.map(([key]) => key),
    ),
  );
  // Keys are checked one at a time, so `required` does not apply.
  const rules = Object.entries(schema).filter(([keyword]) => keyword === "type" || (keyword !== "properties" && KEY_RULES.test(keyword)));
  const entry = Object.fromEntries(rules);
  schema["$defs"] = { ...(schema["$defs"] as object), "quorate-entry": entry };
  const all = (schema["properties"] ?? {}) as SchemaObject;
  const checks = values.map(([key, value]) => ({
    instance: { [key]: value },
    properties: Object.hasOwn(all, key) ? { [key]: all[key] } : {},
  }));
  return { schema, options: OPTIONS, formats: FORMATS, entry, checks };
}

/** Leaves out the properties of other keys, which the validator would index, unless a reference may lead to them. */
function forKeys(schema: SchemaObject, keys: readonly string[]): SchemaObject {
  const all = schema["properties"];
  if (!isObject(all)) return schema;
  const part = { ...schema, properties: Object.fromEntries(keys.filter((key) => Object.hasOwn(all, key)).map((key) => [key, all[key]])) };
  return REFERENCE_OUTSIDE_DEFINITIONS.test(JSON.stringify(part)) ? schema : part;
}

/** Every schema is read as draft 2020-12, whichever it declares. @returns a copy, which may share its subschemas */
function withoutDialects({ $schema: _, ...schema }: SchemaObject): SchemaObject {
  const text = JSON.stringify(schema);
  if (!text.includes('"$schema":')) return schema;
  const parts = [JSON.parse(text) as SchemaObject];
  for (const part of parts) {
    delete part["$schema"];
    for (const [, , subschema] of subschemasOf(part)) if (isObject(subschema)) parts.push(subschema);
  }
  return parts[0]!;
}

/** The validator interprets the schema instead of compiling it to code, so it also runs where `eval` is forbidden. */
function validate({ schema, options, formats, entry, checks }: Validation): Verdict[] {
  const tests = Object.fromEntries(formats.map(([name, pattern]) => [name, (text: string) => pattern.test(text)]));
  const validator = new Validator(schema, { ...options, formats: tests });
  const verdicts: Verdict[] = [];
  for (const { instance, properties } of checks) {
    const error = validator.validateAt(instance, Object.assign(entry, { properties }) as Schema).errors.at(-1);
    // The same subschema within `schema`, without the keyword.
    const at = error?.absoluteKeywordLocation?.replace(/\/\$defs\/quorate-entry|\/[^/]*$/g, "");
    verdicts.push(error === undefined ? null : { ...error, rules: at && validator.resolve(at) });
    if (error !== undefined) break;
  }
  return verdicts;
}

/** The validator names neither the allowed values, nor the allowed names, as with `additionalProperties: false`. */
function problemOf({ keyword, instanceLocation, error, rules }: NonNullable<Verdict>, schema: SchemaObject): string {
  const allowed = isObject(rules) ? JSON.stringify(rules[keyword]) : undefined;
  if (allowed !== undefined && keyword === "enum") return `must be one of ${allowed}`;
  if (allowed !== undefined && keyword === "const") return `must be ${allowed}`;
  if (keyword !== "false") return error;
  const [, , ...within] = instanceLocation.split("/");
  if (within.length > 0) return `the schema does not allow the field ${decodeURI(within.join("/"))}: correct its name, or remove it`;
  const names = Object.entries(schema["properties"] ?? {}).flatMap(([name, property]) => (property === false ? [] : [name]));
  const listed = names.length > LISTED_MAX ? [...names.slice(0, LISTED_MAX), "…"] : names;
  const choice = names.length === 0 ? "" : `use one of ${listed.join(", ")}, or `;
  return `the schema does not allow this setting: ${choice}add it to the schema`;
}

/** The validator only computes, so whatever it throws is due to the schema. */
const errUnusable = (error: unknown): Error =>
  errSchemaFailed(`the schema cannot be applied: ${error instanceof Error ? error.message : String(error)}`);
