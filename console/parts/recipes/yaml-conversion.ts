/** Converts the values of a configuration between JSON and YAML. The YAML package is loaded on first use. */
import { type ParseError, parseTree, stripComments } from "jsonc-parser";
import type { Node } from "yaml";
import { INEXACT_YAML_NUMBER, isExactYamlNumber } from "../../../core/recipes/config/yaml-numbers.ts";
import { isJson } from "../format.ts";

/** YAML reads a missing value as null. In an edit, it is more often a slip. */
const MISSING = "a value is missing. Put a space after each colon, and write null if you mean null";

/** Other tags would be dropped, or turn into objects. */
const JSON_TAGS = /^tag:yaml\.org,2002:(?:str|int|float|bool|null|map|seq)$/;
const NOT_JSON = "JSON has no type for this tag. To store the text, put it in quotes";

/** In JSON, the keys `1` and `'1'` are the same. */
const isSameKey = (a: object, b: object): boolean => "source" in a && "source" in b && a.source !== "<<" && a.source === b.source;

/** Returns JSON or YAML as JSON, with its numbers as they are written. @throws Error with the position of the problem if it is neither */
export async function jsonOf(text: string): Promise<string> {
  if (isJson(text)) return text;
  const { LineCounter, parseDocument, visit } = await import("yaml");
  const lineCounter = new LineCounter();
  const document = parseDocument(withoutJsonComments(text), { lineCounter, merge: true, uniqueKeys: isSameKey });
  const [error] = document.errors;
  if (error?.code === "MULTIPLE_DOCS") throw new SyntaxError(`Line ${error.linePos?.[0].line}: a value is one document. Remove the ---.`);
  if (error !== undefined) throw error;
  const refuse = (node: unknown, why: string): never => {
    throw new SyntaxError(`Line ${lineCounter.linePos((node as Node | null)?.range?.[0] ?? 0).line}: ${why}.`);
  };
  if (document.contents === null) refuse(null, MISSING);
  visit(document, {
    Node: (_, node) => void (node.tag === undefined || JSON_TAGS.test(node.tag) || refuse(node, NOT_JSON)),
  });
  visit(document, {
    Pair: (_, { key, value }) => void (value === null && refuse(key, MISSING)),
    Scalar: (role, node) => {
      const { source = "", tag } = node;
      if (node.value === null && source === "") refuse(node, MISSING);
      if (role === "key") {
        const name = typeof node.value === "number" ? source : node.value;
        node.value = typeof name === "string" && /^\d+$/.test(name) ? KEY + name : name;
      } else if (typeof node.value === "number") {
        if (!isExactYamlNumber(source, tag !== undefined)) refuse(node, INEXACT_YAML_NUMBER);
        node.value = NUMBER + source;
      }
    },
  });
  return JSON.stringify(document.toJS())
    .replaceAll(KEY, "")
    .replaceAll(new RegExp(`"${NUMBER}([^"]+)"`, "g"), "$1");
}

/**
 * Text that begins like JSON must be JSON, because YAML reads most typing errors in it as strings, and its comments as parts of values.
 * @throws SyntaxError
 */
function withoutJsonComments(text: string): string {
  const stripped = stripComments(text);
  if (!/^\s*[{[]/.test(stripped)) return text;
  const errors: ParseError[] = [];
  parseTree(text, errors, { allowTrailingComma: true });
  if (errors[0] !== undefined) throw new SyntaxError(`Invalid JSON in line ${text.slice(0, errors[0].offset).split("\n").length}.`);
  return stripped;
}

/** Marks a key, because an object would move one that is a number to the front. */
const KEY = "\ue000key:";

/** Marks a number that is temporarily a string, because both serialisers would change its text. */
const NUMBER = "\ue000number:";

/** Converts JSON to YAML. A number such as 1.50 gets a tag, without which `jsonOf` would refuse it. */
export async function asYaml(json: string): Promise<string> {
  const { parseDocument, visit } = await import("yaml");
  const document = parseDocument(json);
  if (document.errors[0] !== undefined) throw document.errors[0];
  visit(document, {
    Collection: (_, node) => void (node.flow = false),
    Scalar: (_, node) => {
      const { value, source = "" } = node;
      if (typeof value === "number") node.value = `${NUMBER}${source}`;
      // Without quotes, it would be read back as a merge key.
      if (value !== "<<") delete node.type;
    },
  });
  return document.toString({ lineWidth: 0 }).replaceAll(new RegExp(`${NUMBER}([-+.\\deE]+)`, "g"), (_, source: string) => {
    if (isExactYamlNumber(source, false)) return source;
    return `${/[.eE]/.test(source) ? "!!float" : "!!int"} ${source}`;
  });
}
