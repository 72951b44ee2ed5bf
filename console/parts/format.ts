/**
 * Formats JSON and YAML. In JSON, only white space changes, so that large numbers, duplicate names and their order are preserved. In YAML,
 * comments and numbers are preserved. The YAML package is as large as the rest of the console, so it is loaded on first use.
 */
import { format } from "jsonc-parser";

/** @returns the formatted text @throws Error with the position of the syntax error if the text is neither JSON nor YAML */
export async function formatted(text: string): Promise<string> {
  if (isJson(text)) return spacedJson(text);
  // Text that begins like JSON is meant to be JSON, but may also parse as YAML with another meaning.
  if (/^\s*[{[]/.test(text)) JSON.parse(text);
  const { isCollection, parseAllDocuments } = await import("yaml");
  // This schema reads all scalars as strings. As numbers, they would be rounded or written differently.
  const documents = parseAllDocuments(text, { schema: "failsafe" });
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

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
