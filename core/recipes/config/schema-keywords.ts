/**
 * The keywords of JSON Schema 2020-12, and the value that each takes. Unknown keywords and annotations take any value.
 * Source: https://json-schema.org/draft/2020-12/schema
 */

/** A schema other than `true` and `false`. */
export type SchemaObject = Record<string, unknown>;

export const isObject = (value: unknown): value is SchemaObject => typeof value === "object" && value !== null && !Array.isArray(value);

const ONE_SCHEMA = /^(items|contains|(additional|unevaluated)(Items|Properties)|propertyNames|not|if|then|else|contentSchema)$/;
const LIST_OF_SCHEMAS = /^(prefixItems|(all|any|one)Of)$/;
const SCHEMAS_BY_NAME = /^(\$defs|definitions|properties|patternProperties|dependentSchemas|dependencies)$/;

/** What stands where a schema expects other schemas, each with its keyword and its path. It need not be valid. */
export function* subschemasOf(schema: SchemaObject): Generator<[keyword: string, path: string, subschema: unknown], void, void> {
  for (const [keyword, value] of Object.entries(schema)) {
    const hasSeveral = Array.isArray(value) ? LIST_OF_SCHEMAS.test(keyword) || keyword === "items" : SCHEMAS_BY_NAME.test(keyword);
    if (hasSeveral) {
      for (const [name, one] of Object.entries(value ?? {}))
        if (keyword !== "dependencies" || !isNames(one)) yield [keyword, `${keyword}/${name}`, one];
    } else if (ONE_SCHEMA.test(keyword)) yield [keyword, keyword, value];
  }
}

/** A pattern is compiled without a pause. */
const PATTERN_MAX = 10_000;
const PATTERN = `a regular expression of at most ${PATTERN_MAX} characters that JavaScript accepts with the flag u`;
const TYPES = ["string", "number", "integer", "boolean", "object", "array", "null"];

const isText = (value: unknown): value is string => typeof value === "string";
const isNames = (value: unknown): boolean => Array.isArray(value) && value.every(isText);
const isList = (value: unknown): value is unknown[] => Array.isArray(value) && value.length > 0;
const isType = (value: unknown): boolean => TYPES.includes(value as string);

const KEYWORDS = /* @__PURE__ */ listKeywords();

/** A function, so that bundlers can drop the list. */
function listKeywords(): readonly (readonly [keywords: RegExp, isValid: (value: unknown) => boolean, expected: string])[] {
  return [
    [/^type$/, (value) => (isList(value) ? value.every(isType) : isType(value)), `one of ${TYPES.join(", ")}, or a list of them`],
    [/^(minimum|maximum|exclusive(Minimum|Maximum))$/, (value) => typeof value === "number", "a number"],
    [/^multipleOf$/, (value) => typeof value === "number" && value > 0, "a number above 0"],
    [/^(min|max)(Length|Items|Contains|Properties)$/, (value) => Number.isInteger(value) && Number(value) >= 0, "a whole number from 0"],
    [/^uniqueItems$/, (value) => typeof value === "boolean", "true or false"],
    [/^enum$/, Array.isArray, "a list"],
    [/^required$/, isNames, 'a list of names, next to "properties"'],
    [/^dependentRequired$/, (value) => isObject(value) && Object.values(value).every(isNames), "an object with lists of names"],
    [/^items$/, (value) => !Array.isArray(value), 'one schema. For a tuple, use "prefixItems"'],
    [LIST_OF_SCHEMAS, isList, "a list of one or more schemas"],
    [SCHEMAS_BY_NAME, isObject, "an object with a schema for each name"],
    [/^(\$ref|format)$/, isText, "a string"],
    [/^\$id$/, (value) => isText(value) && !/#./.test(value), 'a URI without a fragment. For a name, use "$anchor"'],
    [/^\$(anchor|dynamicAnchor)$/, (value) => isText(value) && /^[A-Za-z_][\w.-]*$/.test(value), "a name such as port"],
    // Generators declare older drafts. What those define differently is refused above.
    [/^\$schema$/, (value) => /^https?:\/\/json-schema\.org\//.test(String(value)), '"https://json-schema.org/draft/2020-12/schema"'],
    [/^\$(dynamic|recursive)Ref$/, () => false, "removed, because it is not supported: use $ref"],
    [/^pattern$/, (value) => expectedOfPattern(value) === undefined, PATTERN],
  ];
}

/** What a keyword must be instead of this value; undefined if the value is valid. Its subschemas are not checked. */
export function expectedOf(keyword: string, value: unknown): string | undefined {
  return KEYWORDS.find(([keywords, isValid]) => keywords.test(keyword) && !isValid(value))?.[2];
}

/** Like `expectedOf`, for a pattern, which may also be a name in `patternProperties`. */
export function expectedOfPattern(pattern: unknown): string | undefined {
  try {
    return isText(pattern) && pattern.length <= PATTERN_MAX && new RegExp(pattern, "u").unicode ? undefined : PATTERN;
  } catch {
    return PATTERN;
  }
}
