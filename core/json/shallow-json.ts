/** Keeps JSON that a member only passes on as text. Parsed, it would take up to twenty times the memory, and 100 ms per megabyte. */
import { parseExactly } from "../exact-json.ts";
import type { Steps } from "../flow/steps.ts";
import { NESTING_MAX, QUOTE, endOfString, isClosing, isOpening } from "../json-text.ts";
import { STEP_CHARS, shapeOf } from "./dense-json.ts";
import { cacheText, stringify } from "./dense-values.ts";
import { parseUserJson } from "./user-json.ts";

/** A JSON object whose members are cut out. */
export interface Outline {
  /** The object, with `[n]` in place of the member `parts[n]`. */
  readonly text: string;
  readonly parts: readonly string[];
}

/**
 * Cuts the members out of an object that are objects or arrays. It does not notice a syntax error within them.
 * @param kept names of members that stay
 */
export function* outlineOf(text: string, kept: readonly string[]): Steps<Outline> {
  const parts: string[] = [];
  let [outline, copied, depth, opening, name] = ["", 0, 0, 0, ""];
  for (let at = 0, scanned = 1; at < text.length; at++, scanned++) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) {
      const start = at + 1;
      at = endOfString(text, at);
      if (depth === 1) name = text.slice(start, at);
    } else if (isOpening(code)) {
      if (++depth === 2) opening = at;
    } else if (isClosing(code) && --depth === 1 && !kept.includes(nameIn(name))) {
      outline += `${text.slice(copied, opening)}[${parts.push(text.slice(opening, at + 1)) - 1}]`;
      copied = at + 1;
    }
    if (scanned % STEP_CHARS === 0) yield;
  }
  return { text: outline + text.slice(copied), parts };
}

/** Resolves the only escape that can stand for a letter. */
const nameIn = (literal: string): string =>
  literal.replace(/\\u([\da-f]{4})/gi, (_, hex: string) => String.fromCharCode(parseInt(hex, 16)));

/** Completes a parsed outline with stand-ins for its parts: see `unparsed`. */
export function* withParts(parsed: object, parts: Outline["parts"], kept: readonly string[]): Steps<Record<string, unknown>> {
  const members: [string, unknown][] = [];
  for (const [name, value] of Object.entries(parsed))
    yield void members.push([name, Array.isArray(value) && !kept.includes(name) ? unparsed(parts[value[0] as number]!) : value]);
  return Object.fromEntries(members);
}

/**
 * Returns an object or an array that looks empty, but that is serialized as this text. `stringify` of dense-values.ts copies the text.
 * @param text a valid JSON object or array
 */
export function unparsed(text: string): object {
  const standIn = Object.defineProperty(text.startsWith("[") ? [] : {}, "toJSON", { value: (): unknown => parseExactly(text) });
  // An event of a stream is one line, and valid JSON has line breaks only between tokens.
  cacheText(standIn, text.replace(/[\r\n]/g, " "));
  return standIn;
}

/** Returns an object with all of its members that are not objects or arrays. Only one of `unparsed` has to be parsed for that. */
export function* withScalars(object: Readonly<Record<string, unknown>>): Steps<Readonly<Record<string, unknown>>> {
  if (typeof object["toJSON"] !== "function") return object;
  const { text } = yield* outlineOf(stringify(object), []);
  const { long } = yield* shapeOf(text, NESTING_MAX);
  return (yield* parseUserJson(text, [""], long)) as Record<string, unknown>;
}
