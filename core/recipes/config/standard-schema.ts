/** Converts the schema of a library such as Zod to JSON Schema. Source: https://standardschema.dev/json-schema */
import { errBadField } from "../../errors.ts";
import type { SchemaObject } from "./schema-keywords.ts";

const TARGET = { target: "draft-2020-12" };

type Converters = Record<"input" | "output", (options: object) => SchemaObject>;

interface Convertible extends SchemaObject {
  readonly "~standard"?: { readonly vendor: string; readonly jsonSchema?: Converters };
}

/** The parts of a Zod schema that decide whether its conversion is exact. */
interface ZodSchema {
  readonly _zod: {
    readonly def: {
      readonly type?: string;
      readonly coerce?: boolean;
      readonly in?: ZodSchema;
      readonly checks?: readonly ZodSchema[];
      readonly check?: string;
      readonly pattern?: RegExp;
    };
  };
}

/**
 * Describes the input of a schema, because that is what the store holds.
 * @returns undefined if it needs no conversion
 * @throws QuorateError `badField` if it cannot be converted
 */
export function convertedSchema(given: unknown): SchemaObject | undefined {
  const schema = (given ?? {}) as Convertible;
  const standard = schema["~standard"];
  if (standard === undefined) return undefined;
  // The result of z.toJSONSchema describes the output, but still knows its source. It stays as it is only if the caller has adapted it.
  const isJsonSchema = typeof schema["$schema"] === "string";
  if (isJsonSchema && !isDefaultConversion(schema, standard.jsonSchema)) return undefined;
  const refuse = (why: string): Error =>
    errBadField("schema", `schema: ${why}. Pass a JSON Schema of its input instead, without a top-level "required"`);
  if (standard.jsonSchema === undefined) throw refuse(`this schema of ${standard.vendor} cannot convert itself to JSON Schema`);
  const libraryOptions = standard.vendor === "zod" ? { unrepresentable: "any", override: removeInexactRules } : {};
  try {
    const input = standard.jsonSchema.input({ ...TARGET, libraryOptions });
    return isJsonSchema && schema["additionalProperties"] === false ? { ...input, additionalProperties: false } : input;
  } catch (error) {
    throw refuse(`it cannot be converted to JSON Schema (${error instanceof Error ? error.message : String(error)})`);
  }
}

function isDefaultConversion(schema: SchemaObject, converters: Converters | undefined): boolean {
  return (["input", "output"] as const).some((side) => {
    try {
      return JSON.stringify(converters?.[side](TARGET)) === JSON.stringify(schema);
    } catch {
      return false; // this side cannot be converted without options
    }
  });
}

/** Zod describes a value as it is after `coerce` or `trim`, and omits the flags of a pattern. Such rules would refuse valid input. */
function removeInexactRules({ zodSchema, jsonSchema }: { zodSchema: ZodSchema; jsonSchema: SchemaObject }): void {
  const { type, coerce, in: first, checks = [] } = zodSchema._zod.def;
  const takesAnyType = coerce === true || type === "catch" || first?._zod.def.type === "transform";
  const isInexact = [zodSchema, ...checks].some(
    ({ _zod: { def } }) => def.check === "overwrite" || /[imsv]/.test(def.pattern?.flags ?? ""),
  );
  const kept = takesAnyType ? /^(title|description|default|\$defs)$/ : /^(title|description|default|\$defs|type)$/;
  if (takesAnyType || isInexact) for (const keyword of Object.keys(jsonSchema)) if (!kept.test(keyword)) delete jsonSchema[keyword];
}
