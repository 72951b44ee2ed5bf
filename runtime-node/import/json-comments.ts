/** Reads JSON with comments and trailing commas, as in the settings of .NET and VS Code. */
import { printParseErrorCode, visit } from "jsonc-parser";

/** What a text is if it is read as one object or list in JSON with comments. */
export type CommentedJson =
  /** `json` has spaces instead of comments and trailing commas, so that positions stay the same. */
  | { readonly kind: "valid"; readonly json: string }
  /** It has a syntax error after a comment. */
  | { readonly kind: "invalid"; readonly line: number; readonly problem: string }
  | { readonly kind: "other" };

/** Converts JSON with comments to JSON. */
export function parseCommentedJson(text: string): CommentedJson {
  const blanks: { readonly offset: number; readonly length: number }[] = [];
  let hasBegun = false;
  let hasComments = false;
  /** The offset of a comma that no value has followed yet. */
  let comma: number | undefined;
  let failure: CommentedJson = { kind: "other" };
  const onBegin = (): void => {
    hasBegun = true;
    comma = undefined;
  };
  const onEnd = (): void => {
    if (comma !== undefined) blanks.push({ offset: comma, length: 1 });
    comma = undefined;
  };
  const visitor: Parameters<typeof visit>[1] = {
    onObjectBegin: onBegin,
    onArrayBegin: onBegin,
    onObjectEnd: onEnd,
    onArrayEnd: onEnd,
    onLiteralValue: () => void (comma = undefined),
    onSeparator: (separator, offset) => void (comma = separator === "," ? offset : undefined),
    onComment: (offset, length) => {
      hasComments = true;
      blanks.push({ offset, length });
    },
    onError: (code, _offset, _length, line) => {
      const problem = printParseErrorCode(code)
        .replaceAll(/\B[A-Z]/g, " $&")
        .toLowerCase();
      if (hasBegun && hasComments) failure = { kind: "invalid", line: line + 1, problem };
      throw new SyntaxError(problem); // the parser would continue to the end of the text
    },
  };
  try {
    visit(text, visitor, { allowTrailingComma: true });
  } catch {
    return failure;
  }
  if (!hasBegun) return { kind: "other" };
  let json = "";
  for (const { offset, length } of blanks.toSorted((a, b) => a.offset - b.offset))
    json += text.slice(json.length, offset) + text.slice(offset, offset + length).replaceAll(/[^\n]/g, " ");
  return { kind: "valid", json: json + text.slice(json.length) };
}
