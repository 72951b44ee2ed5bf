/** Extracts values from JSON text, so that they are stored as written: parsing would round numbers and reorder keys. */
import { endOfString } from "../../../json-text.ts";
import type { Steps } from "../../../flow/steps.ts";

/** Characters scanned per step. */
const STEP_CHARS = 4_096;

/**
 * The members of an object, without white space or unnecessary escapes. The last duplicate name wins.
 * @param text a valid JSON object
 */
export function* membersOf(text: string): Steps<Map<string, string>> {
  const members = new Map<string, string>();
  let [depth, name, output, from, yieldAt] = [0, "", "", 0, STEP_CHARS];
  /** Appends the text before `at` to the output, and resumes at `next`. */
  const cut = (at: number, next: number): void => {
    output += text.slice(from, at);
    from = next;
  };
  const take = (at: number): string => {
    cut(at, at + 1);
    const taken = output;
    output = "";
    return taken;
  };
  for (let at = 0; at < text.length; at++) {
    if (at >= yieldAt) yield void (yieldAt = at + STEP_CHARS);
    const char = text[at]!;
    if (char === '"') {
      const literal = text.slice(at, endOfString(text, at) + 1);
      if (literal.includes("\\")) {
        cut(at, at + literal.length);
        output += JSON.stringify(JSON.parse(literal));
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
