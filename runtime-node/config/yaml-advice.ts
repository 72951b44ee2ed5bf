/** Diagnoses common YAML typos, for which the parser only reports the violated grammar rule. */
import { lookAlikeIn } from "./look-alikes.ts";

/** Plain explanation of a parser error code. */
function causeOf(code: string, line: string): string | undefined {
  if (code === "MULTIPLE_DOCS") return "there are several documents in it: remove the line --- between them";
  if (code !== "BLOCK_AS_IMPLICIT_KEY") return undefined;
  const hasTwoColons = /:\s.*:(\s|$)/.test(line);
  return hasTwoColons ? "the value has a colon: put it in quotes" : "the next line is indented, although this one already has a value";
}

/** Describes a parser error for the author of the file. @param text the whole file @param number of the line */
export function problemIn(text: string, number: number, { code, message }: { readonly code: string; readonly message: string }): string {
  const cause = causeOf(code, text.split("\n")[number - 1] ?? "");
  const advice = adviceAt(text, number);
  return cause ?? `${message}${advice === undefined ? "" : ` (${advice})`}`;
}

/** @returns advice to add to a message about a line; undefined if nothing is known */
export function adviceAt(text: string, number: number): string | undefined {
  const lines = text.split("\n");
  const own = whatIsWrongIn(lines[number - 1] ?? "");
  if (own !== undefined) return own;
  // The parser reports a stray heading only on the following line.
  const before = lines.findLastIndex((line, at) => at < number - 1 && line.trim() !== "");
  return before >= 0 && isTitle(lines[before]!) ? `line ${before + 1} ${TITLE}` : undefined;
}

const TITLE = "has no name with a colon: begin it with # if it is a title or a comment";

/** Whether a line is plain text, or a heading in brackets. */
const isTitle = (line: string): boolean => /^\s*(\[[\w .-]+\]\s*$|(?![-#"'[{]\s*)[^:]*\p{L}[^:]*$|[-=*#]{2,}[^:]*\p{L}[^:]*$)/u.test(line);

function whatIsWrongIn(line: string): string | undefined {
  if (/^\s*(```|~~~)/.test(line)) return "this line is a code fence of Markdown: remove it, and the one at the end";
  if (/^\s*(\/\/|;|--\s)/.test(line)) return "comments begin with #";
  if (/^\s*\t/.test(line)) return "indent with spaces instead of tabs";
  const alike = lookAlikeIn(line);
  if (alike !== undefined) return alike;
  const [, name, sign, value] = /^\s*([\w.-]+)(:|\s*=\s*)(\S.*)$/.exec(line) ?? [];
  if (name !== undefined) return sign === ":" && value!.startsWith("//") ? undefined : `write ${name}: ${value}`;
  const [, special] = /:\s+([*&!%@`][^\s#]*)\s*(#.*)?$/.exec(line) ?? [];
  if (special !== undefined) return `put the value in quotes: "${special}"`;
  return isTitle(line) ? `this line ${TITLE}` : undefined;
}
