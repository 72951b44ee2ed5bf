/** Converts the values of a configuration between JSON and YAML. The YAML package is loaded on first use. */
import { type ParseError, parseTree, stripComments } from "jsonc-parser";
import { isJson } from "../format.ts";

/** Returns JSON or YAML as JSON, with all digits of its whole numbers. @throws Error with the position of the syntax error if it is neither */
export async function jsonOf(text: string): Promise<string> {
  if (isJson(text)) return text;
  const { parse } = await import("yaml");
  const value: unknown = parse(withoutJsonComments(text), { intAsBigInt: true, merge: true });
  const json = JSON.stringify(value ?? null, (_, part: unknown) => (typeof part === "bigint" ? `${DIGITS}${part}` : part));
  return json.replace(new RegExp(`"${DIGITS}(-?\\d+)"`, "g"), "$1");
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

/** Marks an integer that is temporarily written as a string, because `JSON.stringify` does not support BigInt. */
const DIGITS = "\ue000int:";

/** Converts JSON to YAML. */
export async function asYaml(json: string): Promise<string> {
  const { Document, parse, visit } = await import("yaml");
  const document = new Document(parse(json, { intAsBigInt: true }));
  visit(document, {
    Scalar: (_, node) => {
      // Without quotes, it would be read back as a merge key.
      if (node.value === "<<") node.type = "QUOTE_DOUBLE";
    },
  });
  return document.toString({ lineWidth: 0 });
}
