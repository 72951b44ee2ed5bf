/**
 * Objects and lists with very many entries. The engine needs a tenth of a second to list the names of 150,000 fields, and longer to write them.
 * So whoever builds such a value in steps also notes its names and its text, which all later users share. It remains an ordinary value, but must
 * not be changed.
 */
import type { Steps } from "../flow/steps.ts";

interface Notes {
  /** Empty for a list. */
  readonly names: readonly string[];
  readonly text: string;
  readonly isWritable: boolean;
}

/** Number of characters that are written without a break. */
const STEP_CHARS = 8 * 1024;
/** The highest name that counts as an index. Source: ECMAScript, "array index" */
const INDEX_MAX = 2 ** 32 - 2;

const notes = new WeakMap<object, Notes>();
const notesOf = (value: unknown): Notes | undefined => (typeof value === "object" && value !== null ? notes.get(value) : undefined);

/** Whether the text of a value is known. */
export const isNoted = (value: unknown): value is object => notesOf(value) !== undefined;

/** The same as `Object.keys`, for an object that is no list. */
export const namesOf = (object: object): readonly string[] => notes.get(object)?.names ?? Object.keys(object);

/** Of what a parser returns, only a number that is too large cannot be written again. */
export const isWritable = (json: unknown): boolean =>
  typeof json === "object" && json !== null
    ? (notes.get(json)?.isWritable ?? Object.values(json).every(isWritable))
    : json !== undefined && json !== Infinity && json !== -Infinity;

/** The same as `JSON.stringify`, but quick for a noted value, and for a plain object that has such values as its fields. */
export function stringify(value: unknown): string {
  const known = notesOf(value);
  if (known !== undefined) return known.text;
  if (typeof value !== "object" || value === null || Array.isArray(value) || !Object.values(value).some(isNoted))
    return JSON.stringify(value);
  const fields = Object.entries(value).filter(([, field]) => field !== undefined);
  return `{${fields.map(([name, field]) => `${JSON.stringify(name)}:${notesOf(field)?.text ?? JSON.stringify(field)}`).join()}}`;
}

/**
 * Notes a list or an object of JSON values, of which the long ones are noted already.
 * @param added the names of an object, each once, in the order in which they were added
 */
export function* note(whole: object, added: readonly string[]): Steps<void> {
  const isList = Array.isArray(whole);
  const names = yield* inOwnOrder(added);
  const count = isList ? whole.length : names.length;
  let [text, chars, writable] = ["", 0, true];
  let parts: string[] = [];
  for (let at = 0; at < count; at++) {
    const value = (whole as Record<string, unknown>)[isList ? at : names[at]!];
    const known = notesOf(value);
    const lead = (at === 0 ? "" : ",") + (isList ? "" : `${JSON.stringify(names[at])}:`);
    const part = known === undefined ? lead + JSON.stringify(value) : lead;
    writable &&= isWritable(value);
    parts.push(part);
    if (known === undefined && (chars += part.length) < STEP_CHARS) continue;
    // Short parts are copied, as very many linked ones keep the garbage collector busy. Long ones are linked, or each level would copy them.
    text += parts.join("") + (known?.text ?? "");
    [parts, chars] = [[], 0];
    yield;
  }
  text += parts.join("");
  notes.set(whole, { names, text: isList ? `[${text}]` : `{${text}}`, isWritable: writable });
}

/** An object has the names that are indexes first, in ascending order. */
function* inOwnOrder(added: readonly string[]): Steps<readonly string[]> {
  const [indexes, others]: [number[], string[]] = [[], []];
  for (const name of added) {
    if (/^(?:0|[1-9]\d*)$/.test(name) && Number(name) <= INDEX_MAX) indexes.push(Number(name));
    else others.push(name);
    if ((indexes.length + others.length) % 1_024 === 0) yield;
  }
  const first: string[] = [];
  for (const index of new Uint32Array(indexes).sort()) if (first.push(String(index)) % 1_024 === 0) yield;
  return first.concat(others);
}
