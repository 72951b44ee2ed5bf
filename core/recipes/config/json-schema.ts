/**
 * Checks what a program passes as the JSON Schema of a configuration. The schema of a library such as Zod is not converted: the result can
 * refuse values that the library accepts, as after `coerce` or `trim`, and so break a program that works.
 */
import { errBadField } from "../../errors.ts";
import type { Host } from "../client-port.ts";

/** The keywords through which the schema of an object can restrict a key or its value. */
const KEY_RULES = /^(properties|\w+Properties|propertyNames|dependen\w+|\$\w*[rR]ef|(all|any|one)Of|not|if|enum|const)$/;

/** Returns the schema as it is stored, and warns if it checks nothing. @throws QuorateError `badField` */
export function jsonSchemaOf(host: Pick<Host, "warn">, namespace: string, given: unknown): object {
  const schema: unknown = JSON.parse(JSON.stringify(given) ?? "null");
  const isObject = typeof schema === "object" && schema !== null && !Array.isArray(schema);
  if (!isObject) throw errBadField("schema", "schema: must be an object, or null to remove the schema");
  const keywords = Object.keys(schema);
  const checksNothing = keywords.length > 0 && !keywords.some((keyword) => KEY_RULES.test(keyword));
  const subject = `the schema of the configuration ${JSON.stringify(namespace)}`;
  if (checksNothing) host.warn?.(`${subject} checks no key: pass a JSON Schema with "properties", as from z.toJSONSchema`, subject);
  return schema;
}
