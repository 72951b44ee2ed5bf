/**
 * Unicode characters that word processors, web pages and Asian keyboards substitute for ASCII. They look the same, so error messages must
 * name them.
 */
import { withoutFullWidth } from "../../core/recipes/durations.ts";

const KINDS: readonly (readonly [pattern: RegExp, name: string, instead: string])[] = [
  [/[“”„‟«»]/, "a typographic quote", '"'],
  [/[‘’‚‛]/, "a typographic quote", "'"],
  [/[\u00a0\u2007\u202f]/, "a no-break space", "a space"],
  [/[\u2000-\u2006\u2008-\u200a\u205f\u3000]/, "a wide or narrow space", "a space"],
  [/[\u200b-\u200f\u202a-\u202e\u2060-\u2064\ufeff]/, "an invisible character", "nothing"],
  [/[‐‑‒–—−]/, "a typographic dash", "-"],
  [/[\uff01-\uff5e]/, "a full-width character", "the plain one"],
];

/** Describes the first look-alike in a text, to complete a message. @returns undefined if there is none */
export function lookAlikeIn(text: string): string | undefined {
  const found = KINDS.flatMap(([pattern, name, instead]) => {
    const at = text.search(pattern);
    return at < 0 ? [] : [{ at, name, instead }];
  }).toSorted((a, b) => a.at - b.at)[0];
  if (found === undefined) return undefined;
  const code = text.charCodeAt(found.at).toString(16).toUpperCase().padStart(4, "0");
  return `it has ${found.name} (U+${code}): type ${found.instead} instead`;
}

/** Whether a text begins or ends with a typographic quote, which was meant to be a plain one and became a part of the text. */
export const hasTypographicQuotes = (text: string): boolean => /^[“”„‟‘’‚‛«»]|[“”„‟‘‚‛«»]$/.test(text);

/**
 * Normalises and trims text with a fixed syntax, such as a number or keyword. Not for names, paths and passwords, in which full-width
 * letters are distinct.
 */
export function plainText(text: string): string {
  return withoutFullWidth(text.trim());
}
