/** Escapes control characters and bidirectional marks, which could alter or reorder terminal output. The escapes are also valid in JSON. */

/** A carriage return without a line feed could overwrite the start of its line. */
const HIDDEN = /\r(?!\n)|(?![\t\r\n])[\p{Cc}\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/gu;

/** Escapes text, except for line feeds and tabs. */
export const visible = (text: string): string => text.replaceAll(HIDDEN, escaped);

/** Escapes text that must stay on one line, such as a table cell. */
export const inOneLine = (text: string): string => visible(text).replaceAll(/[\t\r\n]/g, (one) => JSON.stringify(one).slice(1, -1));

function escaped(one: string): string {
  const code = one.charCodeAt(0).toString(16);
  return one < " " ? `\\x${code.padStart(2, "0")}` : `\\u${code.padStart(4, "0")}`;
}

/** Prints an escaped line to standard error. */
export function printError(line: string): void {
  console.error(process.stderr.isTTY ? visible(line) : line);
}
