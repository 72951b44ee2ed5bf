/**
 * Reads files of names and values as keys: YAML, JSON (which is YAML without its comments) and `.env`. Such a file is small, so it is held in memory, and
 * all of it is checked before the first key is returned.
 */
import { parseEnv } from "node:util";
import { type Document, LineCounter, type Node, isMap, isScalar, isSeq, parseAllDocuments, visit } from "yaml";
import { CommandError, EXIT } from "../cli/exit-codes.ts";
import { lookAlikeIn } from "../config/look-alikes.ts";
import { adviceAt, problemIn } from "../config/yaml-advice.ts";
import { expandAliases } from "../config/yaml-aliases.ts";
import type { InputFile } from "./input-file.ts";
import { parseCommentedJson } from "./json-comments.ts";
import type { Source } from "./source.ts";
import { jsonOfText } from "./typed-text.ts";

interface NamesOptions {
  /** For a configuration: each top-level name is a key, and its value is JSON. */
  readonly keepsTypes?: boolean;
}

const SPLIT_DOCUMENTS = "If the documents are profiles, split the file at --- and import each part with its own --prefix";

/** Keys with their values and line numbers, so that an error for a duplicate can name both lines. */
class Found {
  readonly #file: InputFile;
  readonly #values = new Map<string, { readonly value: string | Uint8Array; readonly line: number }>();
  /** The first line of each YAML document that has names. */
  readonly #documentLines: number[] = [];

  constructor(file: InputFile) {
    this.#file = file;
  }

  beginDocument(line: number): void {
    this.#documentLines.push(line);
  }

  /** @throws CommandError for a key that occurs twice */
  add(key: string, value: string | Uint8Array, line: number): void {
    const before = this.#values.get(key);
    if (before !== undefined) {
      const isInOtherDocument = before.line < (this.#documentLines.at(-1) ?? 0);
      const advice = isInOtherDocument ? `, in another document. ${SPLIT_DOCUMENTS}` : "; remove one of them";
      throw this.refuse(line, `the key ${JSON.stringify(key)} is already in line ${before.line}${advice}`);
    }
    this.#values.set(key, { value, line });
  }

  refuse(line: number, why: string): CommandError {
    return new CommandError(`${this.#file.name}, line ${line}: ${why}`, EXIT.input);
  }

  source(): Source {
    const base64 = (value: string | Uint8Array): string => Buffer.from(value as string).toString("base64");
    const pairs = [...this.#values].map(([key, { value }]) => ({ key: base64(key), value: base64(value) }));
    const lines = this.#documentLines;
    const warning = `${this.#file.name} has ${lines.length} documents (lines ${lines.join(", ")}), whose keys are merged. ${SPLIT_DOCUMENTS}`;
    return { isNamed: true, entries: () => pairs, ...(lines.length > 1 && { warning }) };
  }
}

/**
 * Reads YAML or JSON. Nested names are joined to a path. A list is one value, written as JSON, so that importing a shorter list again leaves
 * nothing of the longer one. Numbers keep their spelling, and null is an empty value.
 * @throws CommandError with the line for what cannot be a key
 */
export function readYaml(file: InputFile, separator: string, { keepsTypes = false }: NamesOptions = {}): Source {
  const written = file.text();
  const commented = parseCommentedJson(written);
  const text = commented.kind === "valid" ? commented.json : written;
  const lines = new LineCounter();
  const found = new Found(file);
  const lineOf = (node: unknown): number => lines.linePos((node as Node | null)?.range?.[0] ?? 0).line;
  const documents = parseAllDocuments(text, { lineCounter: lines, prettyErrors: false });
  for (const document of documents as Document[]) {
    const isFurtherProfile = keepsTypes && document !== documents[0] && isMap(document.contents);
    if (isFurtherProfile) throw found.refuse(lineOf(document.contents), "a configuration is one document: split the file at ---");
    const comment = misreadCommentIn(document);
    if (comment !== undefined) {
      if (commented.kind === "invalid") throw found.refuse(commented.line, `invalid JSON: ${commented.problem}`);
      throw found.refuse(
        lineOf(comment),
        "this is not valid JSON, and in YAML comments begin with #. If // or /* is text, put it in quotes",
      );
    }
    const problem = document.errors[0] ?? document.warnings[0];
    if (problem !== undefined) {
      const { line } = lines.linePos(problem.pos[0]);
      throw found.refuse(line, problemIn(text, line, problem));
    }
  }
  const take = (node: unknown, path: string, line: number): void => {
    if (keepsTypes && path !== "") {
      if (hasNonJsonNumber(node)) throw found.refuse(line, `${path} has a number that JSON cannot hold. If it is text, put it in quotes`);
      const isBinary = isScalar(node) && node.value instanceof Uint8Array;
      found.add(path, isBinary ? valueOf(node) : jsonOf(node), line);
    } else if (isMap(node) && node.items.length > 0) {
      for (const { key, value } of node.items) {
        const name = nameOf(key);
        const at = lineOf(key);
        if (name === "") throw found.refuse(at, "expected a name that is not empty");
        take(value, path === "" ? name : `${path}${separator}${name}`, at);
      }
    } else if (path !== "") found.add(path, valueOf(node), line);
    else if (node !== null && !(isScalar(node) && node.value === null) && !isMap(node))
      throw found.refuse(lineOf(node), `expected names with values, such as color: blue${adviceFor(text, lineOf(node))}`);
  };
  const refuse = (offset: number, why: string): Error => found.refuse(lines.linePos(offset).line, why);
  for (const contents of expandAliases(documents, refuse)) {
    if (isMap(contents) && contents.items.length > 0) found.beginDocument(lineOf(contents));
    take(contents, "", 1);
  }
  return found.source();
}

/** `//` or `/*` after a space, before several words, or right after a JSON literal. URLs and paths do not match. */
const JSON_COMMENT = /\s\/[/*]|^\/[/*].*\s|^(-?[\d.]+|true|false|null)\/[/*]/;

/** Finds a name or value without quotes that has absorbed a comment in the style of JSON. */
function misreadCommentIn(document: Document): Node | undefined {
  const isInBraces = isMap(document.contents) && document.contents.flow === true;
  let misread: Node | undefined;
  visit(document, {
    Scalar: (role, node) => {
      if (node.type !== "PLAIN") return;
      const { source = "" } = node;
      const isCommentLine = role === "key" && /^\/[/*]\s/.test(source);
      if (isInBraces ? JSON_COMMENT.test(source) : isCommentLine) misread ??= node;
    },
  });
  return misread;
}

function adviceFor(text: string, line: number): string {
  const advice = adviceAt(text, line);
  return advice === undefined ? "" : ` (${advice})`;
}

/** The value of a key: the text of a single value, and the JSON of a list or an empty object. */
function valueOf(node: unknown): string | Uint8Array {
  if (isMap(node) || isSeq(node)) return jsonOf(node);
  if (!isScalar(node) || node.value === null) return "";
  const { value } = node;
  return typeof value === "string" || value instanceof Uint8Array ? value : (node.source ?? String(value));
}

/** Infinity, NaN, or leading zeros, which may mean a postal code or an octal number. */
function hasNonJsonNumber(node: unknown): boolean {
  if (isSeq(node)) return node.items.some(hasNonJsonNumber);
  if (isMap(node)) return node.items.some(({ value }) => hasNonJsonNumber(value));
  if (!isScalar(node) || typeof node.value !== "number") return false;
  return !Number.isFinite(node.value) || /^0\d/.test(node.source ?? "");
}

/** A number as JSON writes it. Others, such as 0x1F, have to be converted. Source: RFC 8259 section 6 */
const JSON_NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?([eE][-+]?\d+)?$/;
/** The other spellings of an integer in YAML. */
const OTHER_INTEGER = /^(\+[1-9]\d*|0x[\da-fA-F]+|0o[0-7]+)$/;

/** Writes a part of a document as JSON, with all digits of its numbers. */
function jsonOf(node: unknown): string {
  if (isSeq(node)) return `[${node.items.map((item) => jsonOf(item)).join()}]`;
  if (isMap(node)) return `{${node.items.map(({ key, value }) => `${JSON.stringify(nameOf(key))}:${jsonOf(value)}`).join()}}`;
  if (!isScalar(node)) return "null";
  const { value, source = "" } = node;
  if (value instanceof Uint8Array) return JSON.stringify(Buffer.from(value).toString("base64"));
  if (typeof value !== "number") return JSON.stringify(value);
  if (JSON_NUMBER.test(source)) return source;
  return OTHER_INTEGER.test(source) ? String(BigInt(source)) : JSON.stringify(value);
}

/** The name before a colon; empty if there is none. */
function nameOf(key: unknown): string {
  if (!isScalar(key) || key.value === null) return "";
  return typeof key.value === "string" ? key.value : key.source!;
}

const BASE64_LINE = /^\s*[A-Za-z\d+/]+={0,2}\s*(-----END.*)?$/;

/**
 * Reads a `.env` file as `node --env-file` does, but refuses what other programs read differently.
 * Source: https://nodejs.org/api/environment_variables.html#dotenv
 * @throws CommandError with the line
 */
export function readEnv(file: InputFile, { keepsTypes = false }: NamesOptions = {}): Source {
  const found = new Found(file);
  const lines = file.text().split("\n");
  for (let at = 0; at < lines.length; at++) {
    const number = at + 1;
    let line = lines[at]!;
    if (/^\s*(#|$)/.test(line)) continue;
    const [, name, begin] = /^\s*(?:export\s+)?([^\s=#"'`]+)\s*=\s*(.*)$/.exec(line) ?? [];
    if (name === undefined) {
      const alike = lookAlikeIn(line);
      throw found.refuse(number, `expected NAME=VALUE${alike === undefined ? "" : ` (${alike})`}`);
    }
    const quote = /^["'`]/.exec(begin!)?.[0];
    if (quote === undefined) {
      // A line of base64 with padding would be read as a name.
      const opensPem = begin!.includes("-----BEGIN") && !begin!.includes("-----END");
      const isContinued = opensPem && BASE64_LINE.test(lines.slice(at + 1).find((next) => next.trim() !== "") ?? "");
      if (isContinued) throw found.refuse(number, `the value of ${name} has several lines: put it in quotes`);
      if (/^#|\S#/.test(begin!))
        throw found.refuse(number, `is # a part of ${name} or a comment? Put the value in quotes, or a space before the #`);
    } else {
      // The value may have several lines.
      while (line.indexOf(quote, line.indexOf(quote) + 1) < 0) {
        if (++at === lines.length) throw found.refuse(number, `the value of ${name} has no ${quote} at its end`);
        line += `\n${lines[at]}`;
      }
      const end = line.indexOf(quote, line.indexOf(quote) + 1);
      if (line[end - 1] === "\\" || !/^\s*(#.*)?$/.test(line.slice(end + 1)))
        throw found.refuse(number, `the value of ${name} has a ${quote} within its quotes: use another kind of quotes around it`);
    }
    const value = parseEnv(line)[name] ?? "";
    if (keepsTypes) found.add(name, quote === undefined ? jsonOfText(value) : JSON.stringify(value), number);
    else found.add(name, value, number);
  }
  return found.source();
}
