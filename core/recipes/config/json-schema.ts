/**
 * Checks what a program passes as the JSON Schema of a configuration. The schema of a library such as Zod is not converted: the result can
 * refuse values that the library accepts, as after `coerce` or `trim`.
 */
import { errBadField } from "../../errors.ts";

/** The keywords through which the schema of an object can restrict a key or its value. */
const KEY_RULES = /^(properties|\w+Properties|propertyNames|dependen\w+|\$\w*[rR]ef|(all|any|one)Of|not|if|enum|const)$/;
/** These concern the whole configuration, but the store checks each value by itself. */
const RULES_ACROSS_KEYS = ["required", "dependentRequired", "minProperties", "maxProperties"];

const EXAMPLE = 'For a Zod object, pass z.toJSONSchema(object.partial(), { io: "input" })';

/** Returns the schema as it is stored. @throws QuorateError `badField` if the store would not enforce it */
export function jsonSchemaOf(given: unknown): object {
  const schema: unknown = JSON.parse(JSON.stringify(given) ?? "null");
  const isObject = typeof schema === "object" && schema !== null && !Array.isArray(schema);
  if (!isObject) throw errBadField("schema", "schema: must be an object, or null to remove the schema");
  const keywords = Object.keys(schema);
  if (keywords.length > 0 && !keywords.some((keyword) => KEY_RULES.test(keyword)))
    throw errBadField("schema", `schema: checks no key. Describe the keys in "properties". ${EXAMPLE}`);
  const rule = RULES_ACROSS_KEYS.find((keyword) => keywords.includes(keyword));
  if (rule !== undefined)
    throw errBadField("schema", `schema: "${rule}" cannot be enforced, because each key is checked by itself. Remove it. ${EXAMPLE}`);
  return schema;
}
