/**
 * Parses JSON with very many entries in steps. `JSON.parse` needs a tenth of a second for a megabyte of them, so it is given runs of entries
 * that are short together. Only the objects and lists that are long are put together here, and noted (dense-values.ts).
 */
import type { Bytes } from "../bytes/bytes.ts";
import { note } from "./dense-values.ts";
import { QUOTE, endOfString, isClosing, isOpening } from "../json-text.ts";
import type { Steps } from "../flow/steps.ts";
import { JsonScanner } from "./json-scanner.ts";

/** Number of characters that are parsed or looked at without a break. */
export const STEP_CHARS = 4 * 1024;
/** Strings are parsed at the speed of a copy. A text with no more characters outside of them takes a few milliseconds. */
const SPARSE_CHARS = 16 * STEP_CHARS;
const COMMA = 0x2c;

/** What a text is like. It has no meaning for invalid JSON. */
export interface Shape {
  readonly depth: number;
  /** Whether it takes long to parse. */
  readonly isDense: boolean;
  /** Where the objects and lists begin that are too long for a step. */
  readonly long: ReadonlySet<number>;
}

/** @param depthMax it stops at the first level beyond this */
export function* shapeOf(text: string, depthMax: number, stepChars = STEP_CHARS): Steps<Shape> {
  const [open, long]: [number[], Set<number>] = [[], new Set()];
  let [depth, looks] = [0, 0];
  for (let at = 0; at < text.length && depth <= depthMax; at++) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) at = endOfString(text, at);
    else if (isOpening(code)) depth = Math.max(depth, open.push(at));
    else if (isClosing(code)) {
      const start = open.pop() ?? at;
      if (at - start > stepChars) long.add(start);
    }
    if (++looks % stepChars === 0) yield;
  }
  return { depth, isDense: looks > SPARSE_CHARS, long };
}

/** @returns what is wrong with a text; undefined if it is JSON */
export function* faultOf(text: string, stepChars = STEP_CHARS): Steps<string | undefined> {
  const scanner = new JsonScanner();
  for (let from = 0; from < text.length; from += stepChars) {
    const end = scanner.scan(text.slice(from, from + stepChars) as Bytes, 0); // only ASCII has a meaning to it
    if (end === "failed") return `${scanner.error} at position ${from + scanner.failedAt}`;
    if (end !== "more") return /^[ \t\r\n]*$/.test(text.slice(from + end)) ? undefined : `there is more after position ${from + end}`;
    yield;
  }
  return scanner.finish() ? undefined : "it ends too early";
}

/** The same as `JSON.parse` returns. @param text valid JSON @param long see `Shape` */
export function* parseInRuns(text: string, long: Shape["long"], stepChars = STEP_CHARS): Steps<unknown> {
  const start = text.search(/\S/);
  if (!long.has(start)) return JSON.parse(text);
  return (yield* longAt(start)).whole;

  function* longAt(opening: number): Steps<{ readonly whole: Whole; readonly closing: number }> {
    const whole: Whole = text[opening] === "[" ? [] : {};
    const names: string[] = [];
    /** Where the entries begin that are not in `whole` yet, and where the last of them does. */
    let [run, entry] = [opening + 1, opening + 1];
    for (let at = run, depth = 0; ; at++) {
      const code = text.charCodeAt(at);
      if (code === QUOTE) at = endOfString(text, at);
      else if (isOpening(code) && depth === 0 && long.has(at)) {
        addRun(whole, names, text.slice(run, Math.max(run, entry - 1)));
        const inner = yield* longAt(at);
        add(whole, names, Array.isArray(whole) ? "" : (JSON.parse(text.slice(entry, text.lastIndexOf(":", at))) as string), inner.whole);
        at = inner.closing;
        run = at + 1;
      } else if (isOpening(code)) depth++;
      else if (isClosing(code) && depth-- === 0) {
        addRun(whole, names, text.slice(run, at));
        yield* note(whole, names);
        yield;
        return { whole, closing: at };
      } else if (code === COMMA && depth === 0) {
        entry = at + 1;
        if (at - run <= stepChars) continue;
        addRun(whole, names, text.slice(run, at));
        run = entry;
        yield;
      }
    }
  }
}

type Whole = unknown[] | Record<string, unknown>;

/** @param run entries; after a long one, it begins with a comma */
function addRun(whole: Whole, names: string[], run: string): void {
  const entries = run.replace(/^\s*,/, "");
  if (Array.isArray(whole)) for (const value of JSON.parse(`[${entries}]`) as unknown[]) whole.push(value);
  else for (const [name, value] of Object.entries(JSON.parse(`{${entries}}`) as object)) add(whole, names, name, value);
}

/** @param names those of an object so far */
function add(whole: Whole, names: string[], name: string, value: unknown): void {
  if (Array.isArray(whole)) return void whole.push(value);
  if (!Object.hasOwn(whole, name)) names.push(name);
  if (name === "__proto__") Object.defineProperty(whole, name, { value, enumerable: true, writable: true, configurable: true });
  else whole[name] = value;
}
