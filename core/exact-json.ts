/**
 * Parses JSON so that `JSON.stringify` writes its numbers as they were written: IDs with more digits than a number of JavaScript can hold, and
 * versions such as 1.10. Hosts without `JSON.rawJSON` round them.
 */

/** Not yet among TypeScript's own types. Source: https://github.com/tc39/proposal-json-parse-with-source */
interface ExactJson {
  parse(text: string, reviver: (key: string, value: unknown, context?: { readonly source?: string }) => unknown): unknown;
  rawJSON?(text: string): unknown;
}

/** Matches numbers that may not round-trip: many digits, a trailing decimal zero, or an exponent. May also match inside strings. */
const AT_RISK = /\d{16}|\.\d*0(?!\d)|\d[eE]|-0(?![\d.])/;

/**
 * @returns the result of `JSON.parse`, with a `JSON.rawJSON` object for each number that would not round-trip. Only for serialising
 * @throws SyntaxError
 */
export function parseExactly(text: string): unknown {
  const host = JSON as ExactJson;
  if (host.rawJSON === undefined || !AT_RISK.test(text)) return JSON.parse(text);
  return host.parse(text, (_, value, context) => {
    const source = context?.source;
    return typeof value === "number" && source !== undefined && String(value) !== source ? host.rawJSON!(source) : value;
  });
}
