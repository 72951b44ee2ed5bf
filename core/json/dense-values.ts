/**
 * Objects and arrays with very many entries. The engine takes 100 ms to list 150,000 keys, and longer to serialise them. Code that builds
 * such a value incrementally therefore caches its keys and JSON text here. It remains an ordinary value, but must not be mutated.
 */
import type { Steps } from "../flow/steps.ts";

interface CacheEntry {
  /** Empty for a list. */
  readonly names: readonly string[];
  readonly text: string;
  readonly isWritable: boolean;
}

/** Characters serialised per step. */
const STEP_CHARS = 8 * 1024;
/** The highest name that counts as an index. Source: ECMAScript, "array index" */
const INDEX_MAX = 2 ** 32 - 2;

const cache = new WeakMap<object, CacheEntry>();
const cacheEntryOf = (value: unknown): CacheEntry | undefined =>
  typeof value === "object" && value !== null ? cache.get(value) : undefined;

/** Whether a value's JSON text is cached. */
export const hasCachedJson = (value: unknown): value is object => cacheEntryOf(value) !== undefined;

/** Like `Object.keys`, for an object that is not an array. */
export const namesOf = (object: object): readonly string[] => cache.get(object)?.names ?? Object.keys(object);

/** Whether parsed JSON can be serialised again. Only numbers that overflowed to infinity cannot. */
export const isWritable = (json: unknown): boolean =>
  typeof json === "object" && json !== null
    ? (cache.get(json)?.isWritable ?? Object.values(json).every(isWritable))
    : json !== undefined && json !== Infinity && json !== -Infinity;

/** Like `JSON.stringify`, but fast for a cached value, and for a plain object with cached values as fields. */
export function stringify(value: unknown): string {
  const known = cacheEntryOf(value);
  if (known !== undefined) return known.text;
  if (typeof value !== "object" || value === null || Array.isArray(value) || !Object.values(value).some(hasCachedJson))
    return JSON.stringify(value);
  const fields = Object.entries(value).filter(([, field]) => field !== undefined);
  return `{${fields.map(([name, field]) => `${JSON.stringify(name)}:${cacheEntryOf(field)?.text ?? JSON.stringify(field)}`).join()}}`;
}

/** Makes an empty object or array stand for a JSON text. */
export function cacheText(standIn: object, text: string): void {
  cache.set(standIn, { names: [], text, isWritable: true });
}

/**
 * Caches the keys and JSON text of an array or object whose large children are already cached.
 * @param added an object's distinct keys, in insertion order
 */
export function* cacheJson(whole: object, added: readonly string[]): Steps<void> {
  const isList = Array.isArray(whole);
  const names = yield* inPropertyOrder(added);
  const count = isList ? whole.length : names.length;
  let [text, chars, writable] = ["", 0, true];
  let parts: string[] = [];
  for (let at = 0; at < count; at++) {
    const value = (whole as Record<string, unknown>)[isList ? at : names[at]!];
    const known = cacheEntryOf(value);
    const lead = (at === 0 ? "" : ",") + (isList ? "" : `${JSON.stringify(names[at])}:`);
    const part = known === undefined ? lead + JSON.stringify(value) : lead;
    writable &&= isWritable(value);
    parts.push(part);
    if (known === undefined && (chars += part.length) < STEP_CHARS) continue;
    // Join short parts, because deep ropes slow down garbage collection. Concatenate long ones, or each level would copy them.
    text += parts.join("") + (known?.text ?? "");
    [parts, chars] = [[], 0];
    yield;
  }
  text += parts.join("");
  cache.set(whole, { names, text: isList ? `[${text}]` : `{${text}}`, isWritable: writable });
}

/**
 * Adds a field to a small object for each field of `source`. If `source` is large enough to be cached, the result is cached too.
 * @param convert returns the name and the value to add, or undefined to skip the field
 */
export function* addFieldsInSteps<T>(
  target: Record<string, T>,
  source: Readonly<Record<string, unknown>>,
  convert: (name: string, value: unknown) => readonly [string, T] | undefined,
): Steps<void> {
  const own = Object.keys(target);
  const added: string[] = [];
  for (const sourceName of namesOf(source)) {
    yield;
    const field = convert(sourceName, source[sourceName]);
    if (field === undefined) continue;
    const [name, value] = field;
    if (!Object.hasOwn(target, name)) added.push(name);
    target[name] = value;
  }
  if (hasCachedJson(source)) yield* cacheJson(target, own.concat(added));
}

/** JavaScript orders integer keys first, ascending. */
function* inPropertyOrder(added: readonly string[]): Steps<readonly string[]> {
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
