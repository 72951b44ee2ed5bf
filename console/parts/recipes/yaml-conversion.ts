/** Converts the values of a configuration between JSON and YAML. The YAML package is loaded on first use. */
import { type ParseError, parseTree, stripComments } from "jsonc-parser";
import type { Node } from "yaml";
import { INEXACT_YAML_NUMBER, isExactYamlNumber } from "../../../core/recipes/config/yaml-numbers.ts";
import { isJson } from "../format.ts";

/** YAML reads a missing value as null. In an edit, it is more often a slip. */
const MISSING = "a value is missing. Put a space after each colon, and write null if you mean null";

/** Returns JSON or YAML as JSON, with its numbers as they are written. @throws Error with the position of the problem if it is neither */
export async function jsonOf(text: string): Promise<string> {
  if (isJson(text)) return text;
  const { LineCounter, parseDocument, visit } = await import("yaml");
  const lineCounter = new LineCounter();
  const document = parseDocument(withoutJsonComments(text), { lineCounter, merge: true });
  if (document.errors[0] !== undefined) throw document.errors[0];
  const refuse = (node: unknown, why: string): never => {
    throw new SyntaxError(`Line ${lineCounter.linePos((node as Node | null)?.range?.[0] ?? 0).line}: ${why}.`);
  };
  if (document.contents === null) refuse(null, MISSING);
  visit(document, {
    Pair: (_, { key, value }) => void (value === null && refuse(key, MISSING)),
    Scalar: (role, node) => {
      const { source = "", tag } = node;
      if (node.value === null && source === "") refuse(node, MISSING);
      if (typeof node.value !== "number") return;
      if (role !== "key" && !isExactYamlNumber(source, tag !== undefined)) refuse(node, INEXACT_YAML_NUMBER);
      node.value = role === "key" ? source : `${NUMBER}${source}`;
    },
  });
  return JSON.stringify(document.toJS()).replaceAll(new RegExp(`"${NUMBER}([^"]+)"`, "g"), "$1");
}

/** YAML would read the comments of JSON as parts of names and values. @throws SyntaxError for invalid JSON with comments */
function withoutJsonComments(text: string): string {
  const errors: ParseError[] = [];
  const isCollection = parseTree(text, errors, { allowTrailingComma: true })?.children !== undefined;
  if (!isCollection) return text;
  if (errors[0] === undefined) return stripComments(text);
  const validPart = text.slice(0, errors[0].offset);
  const stripped = stripComments(validPart);
  const isCommentedJson = stripped !== validPart && stripped.includes('"');
  if (isCommentedJson) throw new SyntaxError(`Invalid JSON in line ${validPart.split("\n").length}.`);
  return text;
}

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
