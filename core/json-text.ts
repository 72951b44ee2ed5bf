/** Scans JSON text without parsing it, which is many times faster than traversing the parsed value. */

/** Maximum nesting of objects and arrays. Schemas and encoders are recursive, and would overflow the stack. */
export const NESTING_MAX = 500;

export const QUOTE = 0x22;
const BACKSLASH = 0x5c;
/** `[` and `{` differ in this bit only, as `]` and `}` do. */
const CURLY = 0x20;

export const isOpening = (code: number): boolean => (code | CURLY) === 0x7b;
export const isClosing = (code: number): boolean => (code | CURLY) === 0x7d;

/** Whether a JSON text has more levels than `max`. The result for invalid JSON has no meaning. */
export function isNestedDeeper(text: string, max: number): boolean {
  if (text.length <= 2 * max) return false; // each level takes two brackets
  let depth = 0;
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) at = endOfString(text, at);
    else if (isOpening(code)) {
      if (++depth > max) return true;
    } else if (isClosing(code)) depth--;
  }
  return false;
}

/** @param from index of the opening quote @returns the index of the closing one, or of the end of the text */
export function endOfString(text: string, from: number): number {
  for (let at = text.indexOf('"', from + 1); at >= 0; at = text.indexOf('"', at + 1)) {
    let escapes = at;
    while (text.charCodeAt(escapes - 1) === BACKSLASH) escapes--;
    if ((at - escapes) % 2 === 0) return at;
  }
  return text.length;
}
