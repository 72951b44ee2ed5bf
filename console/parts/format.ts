/**
 * Formats JSON and YAML. In JSON, only white space changes, so that large numbers, duplicate names and their order are preserved. In YAML,
 * comments are preserved. The YAML package is as large as the rest of the console, so it is loaded on first use.
 */
import { type ParseError, format, parseTree, stripComments } from "jsonc-parser";

/** @returns the formatted text @throws Error with the position of the syntax error if the text is neither JSON nor YAML */
export async function formatted(text: string): Promise<string> {
  if (isJson(text)) return spacedJson(text);
  // Text that begins like JSON is meant to be JSON, but may also parse as YAML with another meaning.
  if (/^\s*[{[]/.test(text)) JSON.parse(text);
  const { isCollection, parseAllDocuments } = await import("yaml");
  const documents = parseAllDocuments(text);
  if (!Array.isArray(documents)) return text; // empty
  for (const { errors } of documents) if (errors[0] !== undefined) throw errors[0];
  // Plain text is a valid YAML scalar, but formatting it would remove its line breaks.
  if (!documents.some(({ contents }) => isCollection(contents))) throw new Error("This is plain text, so there is nothing to format.");
  return documents.map((document) => document.toString({ lineWidth: 0 })).join("");
}

/** Applies all edits in one pass. The package's own function copies the whole text for each edit, and a value may have a megabyte. */
export function spacedJson(text: string): string {
  const parts: string[] = [];
  let at = 0;
  for (const { offset, length, content } of format(text, undefined, { insertSpaces: true, tabSize: 2, eol: "\n" })) {
    parts.push(text.slice(at, offset), content);
    at = offset + length;
  }
  return parts.join("") + text.slice(at);
}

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

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
