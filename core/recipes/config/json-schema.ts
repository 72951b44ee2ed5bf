/**
 * Checks the schema of a configuration before it is stored: it must be valid in draft 2020-12, and mean the same when each key is checked
 * by itself. This runs in the client too, and so without a validator.
 */
import { type QuorateError, errBadField } from "../../errors.ts";
import type { Steps } from "../../flow/steps.ts";
import { type SchemaObject, expectedOf, expectedOfPattern, isObject, subschemasOf } from "./schema-keywords.ts";
import { convertedSchema } from "./standard-schema.ts";

/** The keywords through which the schema of an object can restrict a key or its value, other than `required`. */
export const KEY_RULES = /^(properties|\w+Properties|propertyNames|dependen\w+|\$\w*[rR]ef|(all|any|one)Of|not|if|then|else|enum|const)$/;
/** These concern the whole configuration. */
const RULES_ACROSS_KEYS = /^(required|dependen(cies|tRequired|tSchemas)|(min|max)Properties|(any|one)Of|not|if|enum|const)$/;
/** The subschemas of these apply to the same value as their parent. */
const IN_PLACE = /^((all|any|one)Of|not|if|then|else|dependentSchemas|dependencies)$/;
/** The base of references in a schema without `$id`. */
export const SCHEMA_URI = "https://quorate.invalid/schema";
/** Each publication parses the schema without a pause. Counted by commas and opening brackets. */
const VALUES_MAX = 20_000;
const STRING = /"[^"\\]*(?:\\.[^"\\]*)*"/g;

interface Place {
  /** For messages. */
  readonly path: string;
  readonly base: URL;
  /** The schemas that apply to the same value, with the target of `$ref`. */
  readonly inPlace: SchemaObject[];
}

type Places = ReadonlyMap<SchemaObject, Place>;

const refuse = (why: string): QuorateError => errBadField("schema", `schema: ${why}`);

/** Returns the JSON Schema to store. @param given one, or a Standard Schema @throws QuorateError `badField` if it would not be enforced */
export function* jsonSchemaOf(given: unknown): Steps<object> {
  const converted = convertedSchema(given);
  const text = JSON.stringify(converted ?? given) ?? "null";
  if (text.replace(STRING, "").split(/[,{[]/, VALUES_MAX + 1).length > VALUES_MAX)
    throw refuse(`must have at most ${VALUES_MAX} JSON values. Put repeated parts in "$defs", or split the configuration`);
  yield;
  const schema: unknown = JSON.parse(text);
  if (!isObject(schema)) throw refuse("must be an object, or null to remove the schema");
  const keywords = Object.keys(schema);
  if (keywords.length > 0 && !keywords.some((keyword) => KEY_RULES.test(keyword)))
    throw refuse('checks no key. Describe the keys in "properties"');
  const places = yield* placesIn(schema);
  yield* refuseCycles(places);
  const forWhole = new Set([schema]);
  for (const part of forWhole) {
    if (converted !== undefined) delete part["required"]; // readers still require those keys
    // Generators write an empty `required` if all keys are optional.
    const requiresNothing = (part["required"] as unknown[] | undefined)?.length === 0;
    const rule = Object.keys(part).find((keyword) => RULES_ACROSS_KEYS.test(keyword) && !(keyword === "required" && requiresNothing));
    const advice = rule === "required" ? "Remove it, or pass a Zod object to setSchema" : 'Describe each key in "properties"';
    if (rule !== undefined) throw refuse(`"${rule}" cannot be enforced, because each key is checked by itself. ${advice}`);
    if (![part["type"] ?? "object"].flat().includes("object")) throw refuse('must have the type "object", with a property for each key');
    for (const next of places.get(part)!.inPlace) yield void forWhole.add(next);
  }
  return schema;
}

/** Checks the keywords of all subschemas, and resolves their references. */
function* placesIn(root: SchemaObject): Steps<Places> {
  const places = new Map<SchemaObject, Place>();
  const byUri = new Map<string, SchemaObject>();
  const identify = (uri: string, schema: SchemaObject, path: string): void => {
    if ((byUri.get(uri) ?? schema) !== schema) throw refuse(`${path} has the same identifier as another subschema: rename one`);
    byUri.set(uri, schema);
  };
  /** A queue instead of recursion, because each step of a nested generator takes as long as the nesting is deep. */
  function* visit(start: unknown, startPath: string, startBase: URL): Steps {
    const queue = [{ schema: start, path: startPath, outer: startBase }];
    for (const { schema, path, outer } of queue) {
      if (typeof schema === "boolean") continue;
      if (!isObject(schema)) throw refuse(`${path} must be a schema, such as {"type":"integer"}`);
      if (places.has(schema)) continue;
      for (const keyword of Object.keys(schema)) yield requireValid(`${path}/${keyword}`, expectedOf(keyword, schema[keyword]));
      for (const pattern of Object.keys(schema["patternProperties"] ?? {}))
        yield requireValid(`each name in ${path}/patternProperties`, expectedOfPattern(pattern));
      const { $id, $anchor, $dynamicAnchor } = schema as Partial<Record<string, string>>;
      const base = $id === undefined ? outer : uriOf($id.replace(/#$/, ""), outer, `${path}/$id`);
      if ($id !== undefined || schema === root) identify(base.href, schema, path);
      for (const name of [$anchor, $dynamicAnchor]) if (name !== undefined) identify(`${base.href}#${name}`, schema, path);
      const inPlace: SchemaObject[] = [];
      places.set(schema, { path, base, inPlace });
      for (const [keyword, step, part] of subschemasOf(schema)) {
        if (IN_PLACE.test(keyword) && isObject(part)) inPlace.push(part);
        yield void queue.push({ schema: part, path: `${path}/${step}`, outer: base });
      }
    }
  }
  yield* visit(root, "#", new URL(SCHEMA_URI));
  for (const [{ $ref }, { path, base, inPlace }] of places) {
    if (typeof $ref !== "string") continue;
    const [document, fragment = ""] = uriOf($ref, base, `${path}/$ref`).href.split("#") as [string, string?];
    const resource = byUri.get(document);
    const target = /^(\/|$)/.test(fragment) ? pointedAt(resource, fragment) : byUri.get(`${document}#${fragment}`);
    // The target may be below an unknown keyword, as in OpenAPI's `components`, but the validator finds none within data.
    const isData = isObject(target) && !places.has(target) && /\/(\d+|default|const)(\/|$)/.test(fragment);
    if (target === undefined || isData)
      throw refuse(`${path}/$ref refers to ${JSON.stringify($ref)}, which is not in this schema: add it to "$defs"`);
    yield* visit(target, $ref, places.get(resource!)!.base);
    if (isObject(target)) inPlace.push(target);
    yield;
  }
  return places;
}

function requireValid(path: string, expected: string | undefined): void {
  if (expected !== undefined) throw refuse(`${path} must be ${expected}`);
}

function uriOf(reference: string, base: URL, path: string): URL {
  requireValid(path, URL.canParse(reference, base) ? undefined : "a URI");
  return new URL(reference, base);
}

/** Follows a JSON Pointer in a URI. Source: RFC 6901 */
function pointedAt(document: unknown, fragment: string): unknown {
  try {
    const names = decodeURIComponent(fragment).split("/").slice(1);
    return names
      .map((name) => name.replaceAll("~1", "/").replaceAll("~0", "~"))
      .reduce((at, name) => (Object.hasOwn(at ?? {}, name) ? (at as SchemaObject)[name] : undefined), document);
  } catch {
    return undefined; // an invalid escape
  }
}

/** A reference that returns to its schema with the same value would never end. Source: Kahn's topological sort */
function* refuseCycles(places: Places): Steps {
  const referrers = new Map<SchemaObject, number>();
  for (const { inPlace } of places.values()) for (const next of inPlace) yield void referrers.set(next, (referrers.get(next) ?? 0) + 1);
  const free = [...places.keys()].filter((schema) => !referrers.has(schema));
  for (const schema of free) {
    for (const next of places.get(schema)!.inPlace) {
      const left = referrers.get(next)! - 1;
      yield void referrers.set(next, left);
      if (left === 0) free.push(next);
    }
  }
  const looping = [...referrers].find(([schema, left]) => left > 0 && "$ref" in schema);
  if (looping !== undefined) throw refuse(`a $ref leads back to itself, at or before ${places.get(looping[0])!.path}: remove it`);
}
