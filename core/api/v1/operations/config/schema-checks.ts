/**
 * Validates configuration values against their JSON Schema. A schema can be invalid, infinitely recursive, or very slow. Most checks finish
 * quickly; a slow one is aborted and rerun in another thread.
 */
import { type OutputUnit, type Schema, dereference, validate as validateInstance } from "@cfworker/json-schema";
import { errSchemaFailed } from "../../../../errors.ts";
import type { BatchedSchemaCheck, SchemaCheck } from "../../../../recipes/config/config.ts";

/** Time budgets for a request's checks: on the event loop before yielding, and in total in the other thread. */
const INLINE_MS = 20;
const OFF_THREAD_MS = 500;
/** Added for each value of a publication. */
const OFF_THREAD_MS_PER_VALUE = 2;
const DRAFT = "2020-12";
/** Names of settings that an error lists. */
const LISTED_MAX = 20;

/** The arguments of the validator. */
export interface Validation {
  readonly schema: Schema;
  readonly draft: typeof DRAFT;
  /** Validated in order, up to the first invalid one. */
  readonly instances: readonly object[];
}

/** The validator's last error; null if the value is valid. */
export type Verdict = Pick<OutputUnit, "keyword" | "instanceLocation" | "error"> | null;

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
      // Keys are checked one at a time, so `required`, which a schema stored before 0.11 may have, does not apply.
      const { required: _, ...rest } = schema as Schema;
      const validation = { schema: rest, draft: DRAFT, instances: unchecked.map(([key, value]) => ({ [key]: value })) } as const;
      const record = (found: readonly Verdict[]): void =>
        found.forEach((verdict, at) => known.set(unchecked[at]![0], verdict && problemOf(verdict, rest)));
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

/** The validator interprets the schema instead of compiling it to code, so it also runs where `eval` is forbidden. */
function validate({ schema, draft, instances }: Validation): Verdict[] {
  const lookup = dereference(schema);
  const verdicts: Verdict[] = [];
  for (const instance of instances) {
    const { valid, errors } = validateInstance(instance, narrowed(schema, instance), draft, lookup);
    verdicts.push(valid ? null : errors.at(-1)!);
    if (!valid) break;
  }
  return verdicts;
}

/** The validator has no useful text for a name that the schema forbids, as with `additionalProperties: false`. */
function problemOf({ keyword, instanceLocation, error }: NonNullable<Verdict>, { properties }: Schema): string {
  if (keyword !== "false") return error;
  const [, , ...within] = instanceLocation.split("/");
  if (within.length > 0) return `the schema does not allow the field ${decodeURI(within.join("/"))}: correct its name, or remove it`;
  const names = Object.keys(properties ?? {}).filter((name) => properties![name] !== false);
  const listed = names.length > LISTED_MAX ? [...names.slice(0, LISTED_MAX), "…"] : names;
  const choice = names.length === 0 ? "" : `use one of ${listed.join(", ")}, or `;
  return `the schema does not allow this setting: ${choice}add it to the schema`;
}

/** The schema without the properties of other keys, all of which the validator would visit. References still lead to the whole schema. */
function narrowed(schema: Schema, instance: object): Schema {
  const { properties, $recursiveAnchor } = schema;
  if (!properties || $recursiveAnchor === true) return schema;
  const keys = Object.keys(instance).filter((key) => Object.hasOwn(properties, key));
  // A copy would lack the hidden fields that `dereference` has added.
  return Object.create(schema, { properties: { value: Object.fromEntries(keys.map((key) => [key, properties[key]])) } }) as Schema;
}

/** The validator only computes, so whatever it throws is due to the schema. */
const errUnusable = (error: unknown): Error =>
  errSchemaFailed(`the schema cannot be applied: ${error instanceof Error ? error.message : String(error)}`);
