/** Converts what a program passes as the schema of a configuration to the JSON Schema that is stored. */
import { errBadField } from "../../errors.ts";
import type { Host } from "../client-port.ts";

/** A schema of a library such as Zod. Source: https://standardschema.dev/json-schema */
interface LibrarySchema {
  readonly "~standard"?: {
    readonly jsonSchema?: { input(options: { target: string; libraryOptions?: object }): object };
  };
}

const TARGET = "draft-2020-12";
/** The keywords through which the schema of an object can restrict a key or its value. */
const KEY_RULES = /^(properties|\w+Properties|propertyNames|dependen\w+|\$\w*[rR]ef|(all|any|one)Of|not|if|enum|const)$/;

/** Returns the JSON Schema to store, and warns if it checks less than the caller expects. @throws QuorateError `badField` */
export function jsonSchemaOf(host: Pick<Host, "warn">, namespace: string, given: unknown): object {
  const subject = `the schema of the configuration ${JSON.stringify(namespace)}`;
  const warn = (problem: string): void => host.warn?.(`${subject} ${problem}`, subject + problem);
  const schema = convertLibrarySchema(given, warn) ?? given;
  const isObject = typeof schema === "object" && schema !== null && !Array.isArray(schema);
  if (!isObject) throw errBadField("schema", "schema: must be an object, or null to remove the schema");
  const keywords = Object.keys(schema);
  const checksNothing = keywords.length > 0 && !keywords.some((keyword) => KEY_RULES.test(keyword));
  if (checksNothing) warn('checks no key: convert it to a JSON Schema with "properties"');
  return schema;
}

/** @returns undefined if it is not the schema of a library that can convert it */
function convertLibrarySchema(given: unknown, warn: (problem: string) => void): object | undefined {
  const converter = (given as LibrarySchema | undefined)?.["~standard"]?.jsonSchema;
  if (converter === undefined) return undefined;
  // The result of `z.toJSONSchema` has a hidden converter too, which would discard the caller's options and edits.
  const isConverted = given!.constructor === Object && !Object.keys(given!).includes("~standard");
  if (isConverted) return undefined;
  try {
    return converter.input({ target: TARGET });
  } catch (error) {
    warn(`is checked only in part: ${(error as Error).message}`);
    return converter.input({ target: TARGET, libraryOptions: { unrepresentable: "any" } });
  }
}
