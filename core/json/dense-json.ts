/**
 * Parses JSON with very many entries incrementally. `JSON.parse` takes 100 ms per megabyte of such input, so it is called on short runs of
 * entries. Only large objects and arrays are assembled here, and their keys and JSON are cached (dense-values.ts).
 */
import type { Bytes } from "../bytes/bytes.ts";
import { cacheJson } from "./dense-values.ts";
import { QUOTE, endOfString, isClosing, isOpening } from "../json-text.ts";
import type { Steps } from "../flow/steps.ts";
import { JsonScanner } from "./json-scanner.ts";

/** Characters parsed or scanned per step. */
export const STEP_CHARS = 4 * 1024;
/** Strings parse as fast as a copy. A text with at most this many characters outside strings takes a few milliseconds. */
const SPARSE_CHARS = 16 * STEP_CHARS;
const COMMA = 0x2c;

/** The structure of a JSON text. Meaningless for invalid JSON. */
export interface Shape {
  readonly depth: number;
  /** Whether it takes long to parse. */
  readonly isDense: boolean;
  /** Start offsets of objects and arrays that are too long for one step. */
  readonly long: ReadonlySet<number>;
}

/** @param depthMax scanning stops at the first deeper level */
export function* shapeOf(text: string, depthMax: number, stepChars = STEP_CHARS): Steps<Shape> {
  const [open, long]: [number[], Set<number>] = [[], new Set()];
  let [depth, scanned] = [0, 0];
  for (let at = 0; at < text.length && depth <= depthMax; at++) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) at = endOfString(text, at);
    else if (isOpening(code)) depth = Math.max(depth, open.push(at));
    else if (isClosing(code)) {
      const start = open.pop() ?? at;
      if (at - start > stepChars) long.add(start);
    }
    if (++scanned % stepChars === 0) yield;
  }
  return { depth, isDense: scanned > SPARSE_CHARS, long };
}

/** @returns the syntax error; undefined for valid JSON */
export function* syntaxErrorOf(text: string, stepChars = STEP_CHARS): Steps<string | undefined> {
  const scanner = new JsonScanner();
  for (let from = 0; from < text.length; from += stepChars) {
    const end = scanner.scan(text.slice(from, from + stepChars) as Bytes, 0); // the scanner only interprets ASCII
    if (end === "failed") return `${scanner.error} at position ${from + scanner.failedAt}`;
    if (end !== "more") return /^[ \t\r\n]*$/.test(text.slice(from + end)) ? undefined : `there is more after position ${from + end}`;
    yield;
  }
  return scanner.finish() ? undefined : "it ends too early";
}

/** Incremental `JSON.parse`. @param text valid JSON @param long see `Shape` */
export function* parseInRuns(text: string, long: Shape["long"], stepChars = STEP_CHARS, parse: Parse = JSON.parse): Steps<unknown> {
  const start = text.search(/\S/);
  if (!long.has(start)) return parse(text);
  return (yield* longAt(start)).whole;

  function* longAt(opening: number): Steps<{ readonly whole: Container; readonly closing: number }> {
    const whole: Container = text[opening] === "[" ? [] : {};
    const names: string[] = [];
    /** Start offsets of the first and the last entry not yet added to `whole`. */
    let [run, entry] = [opening + 1, opening + 1];
    for (let at = run, depth = 0; ; at++) {
      const code = text.charCodeAt(at);
      if (code === QUOTE) at = endOfString(text, at);
      else if (isOpening(code) && depth === 0 && long.has(at)) {
        addRun(whole, names, text.slice(run, Math.max(run, entry - 1)), parse);
        const inner = yield* longAt(at);
        add(whole, names, Array.isArray(whole) ? "" : (JSON.parse(text.slice(entry, text.lastIndexOf(":", at))) as string), inner.whole);
        at = inner.closing;
        run = at + 1;
      } else if (isOpening(code)) depth++;
      else if (isClosing(code) && depth-- === 0) {
        addRun(whole, names, text.slice(run, at), parse);
        yield* cacheJson(whole, names);
        yield;
        return { whole, closing: at };
      } else if (code === COMMA && depth === 0) {
        entry = at + 1;
        if (at - run <= stepChars) continue;
        addRun(whole, names, text.slice(run, at), parse);
        run = entry;
        yield;
      }
    }
  }
}

type Parse = (text: string) => unknown;
type Container = unknown[] | Record<string, unknown>;

/** @param run entries; after a long one, it begins with a comma */
function addRun(whole: Container, names: string[], run: string, parse: Parse): void {
  const entries = run.replace(/^\s*,/, "");
  if (Array.isArray(whole)) for (const value of parse(`[${entries}]`) as unknown[]) whole.push(value);
  else for (const [name, value] of Object.entries(parse(`{${entries}}`) as object)) add(whole, names, name, value);
}

/** @param names the object's keys so far */
function add(whole: Container, names: string[], name: string, value: unknown): void {
  if (Array.isArray(whole)) return void whole.push(value);
  if (!Object.hasOwn(whole, name)) names.push(name);
  if (name === "__proto__") Object.defineProperty(whole, name, { value, enumerable: true, writable: true, configurable: true });
  else whole[name] = value;
}
