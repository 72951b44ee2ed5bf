/**
 * Parses JSON so that `JSON.stringify` writes its numbers as they were written: IDs with more digits than a number of JavaScript can hold, and
 * versions such as 1.10. Hosts without `JSON.rawJSON` round them.
 */

/** Not yet among TypeScript's own types. Source: https://github.com/tc39/proposal-json-parse-with-source */
interface ExactJson {
  parse(text: string, reviver: (key: string, value: unknown, context?: { readonly source?: string }) => unknown): unknown;
  rawJSON?(text: string): unknown;
  isRawJSON?(value: unknown): boolean;
}

/** The start of a number with many digits, a trailing decimal zero, an exponent or a need for one, or of -0. May also match in a string. */
const AT_RISK = /(?:^|[:,[])\s*(?:-0(?![\d.])|-?(?:[\d.]{16}|\d+\.\d*0(?!\d)|[\d.]+[eE]|0\.0{6}))/;

/** Whether `JSON.stringify(JSON.parse(text))` may write a number differently. */
export const mayChangeNumbers = (text: string): boolean => AT_RISK.test(text);

/** A value that `JSON.stringify` writes as this number. */
export const rawNumber = (text: string): unknown => (JSON as ExactJson).rawJSON?.(text) ?? Number(text);

/** Whether a value is a number that `parseExactly` has kept as text. */
export const isRawNumber = (value: unknown): value is { readonly rawJSON: string } => (JSON as ExactJson).isRawJSON?.(value) === true;

/**
 * @returns the result of `JSON.parse`, with a `JSON.rawJSON` object for each number that would not round-trip. Only for serialising
 * @throws SyntaxError
 */
export function parseExactly(text: string): unknown {
  const host = JSON as ExactJson;
  if (host.rawJSON === undefined || !mayChangeNumbers(text)) return JSON.parse(text);
  return host.parse(text, (_, value, context) => {
    const source = context?.source;
    return typeof value === "number" && source !== undefined && String(value) !== source ? rawNumber(source) : value;
  });
}
