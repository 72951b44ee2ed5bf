/**
 * Parses JSON in which some members are the user's own, such as `meta`. The store only passes those on, so their numbers stay as they were
 * written. All other numbers are ordinary ones, which schemas and recipes can use.
 */
import { isRawNumber, mayChangeNumbers, parseExactly } from "../exact-json.ts";
import type { Steps } from "../flow/steps.ts";
import { STEP_CHARS, type Shape, parseInRuns } from "./dense-json.ts";
import { hasCachedJson, namesOf } from "./dense-values.ts";

/** The names of the user's own members, at any level. The empty name is the whole value. */
export type UserMembers = readonly string[];

/** Whether a text needs `parseUserJson`, which is several times slower than `JSON.parse`. */
export function hasNumbersToKeep(text: string, members: UserMembers): boolean {
  return members.some((name) => name === "" || text.includes(`"${name}"`)) && mayChangeNumbers(text);
}

/** @param long see `Shape`. If it is given, the text must be valid, and is parsed incrementally @throws SyntaxError */
export function* parseUserJson(text: string, members: UserMembers, long: Shape["long"] = new Set()): Steps<unknown> {
  if (!hasNumbersToKeep(text, members)) return yield* parseInRuns(text, long);
  const root = { "": yield* parseInRuns(text, long, STEP_CHARS, parseExactly) };
  yield* convertOtherNumbers(root, members);
  return root[""];
}

function* convertOtherNumbers(container: object, members: UserMembers): Steps<void> {
  const parts = container as Record<string | number, unknown>;
  const isLong = hasCachedJson(container);
  for (const name of Array.isArray(parts) ? parts.keys() : namesOf(parts)) {
    if (isLong) yield;
    if (typeof name === "string" && members.includes(name)) continue;
    const part = parts[name];
    if (isRawNumber(part)) parts[name] = Number(part.rawJSON);
    else if (typeof part === "object" && part !== null) yield* convertOtherNumbers(part, members);
  }
}
