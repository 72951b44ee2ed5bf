/** Cuts values out of a JSON text, so that they are stored as they were written: a parser would round numbers, and reorder names. */
import { endOfString } from "../../../json-text.ts";
import type { Steps } from "../../../flow/steps.ts";

/** Number of characters that are looked at without a break. */
const STEP_CHARS = 4_096;

/**
 * The members of an object, without white space, and with only those escapes that JSON requires. Of equal names, the last one counts.
 * @param text a valid JSON object
 */
export function* membersOf(text: string): Steps<Map<string, string>> {
  const members = new Map<string, string>();
  let [depth, name, kept, from, breakAt] = [0, "", "", 0, STEP_CHARS];
  /** Keeps the text before `at`, and goes on at `next`. */
  const cut = (at: number, next: number): void => {
    kept += text.slice(from, at);
    from = next;
  };
  const take = (at: number): string => {
    cut(at, at + 1);
    const taken = kept;
    kept = "";
    return taken;
  };
  for (let at = 0; at < text.length; at++) {
    if (at >= breakAt) yield void (breakAt = at + STEP_CHARS);
    const char = text[at]!;
    if (char === '"') {
      const literal = text.slice(at, endOfString(text, at) + 1);
      if (literal.includes("\\")) {
        cut(at, at + literal.length);
        kept += JSON.stringify(JSON.parse(literal));
      }
      at += literal.length - 1;
    } else if (char <= " ") cut(at, at + 1);
    else if (char === "{" || char === "[") {
      if (depth++ === 0) take(at);
    } else if (char === ":" && depth === 1) name = JSON.parse(take(at)) as string;
    else if (char === "," ? depth === 1 : (char === "}" || char === "]") && --depth === 0) {
      const value = take(at);
      if (value !== "") members.set(name, value);
    }
  }
  return members;
}
