/**
 * Parses JSON to a tree whose scalars are the original text, because etcd's gateway distinguishes `1.0`, which it refuses, from `1`, and
 * reads numbers beyond 2^53 exactly. Slower than JSON.parse, which the fast path uses.
 */
import type { Bytes } from "../../../bytes/bytes.ts";
import { utf8Decode } from "../../../bytes/utf8.ts";
import { isSpace } from "../../../json/json-scanner.ts";

/**
 * Strings are scalars as sent: `"text"` with its quotes, `12`, `true`, `null`. If an object has the same name twice, the last one counts.
 */
export type JsonTree = string | JsonTree[] | Map<string, JsonTree>;

/** @param text begins with a complete and well-formed value, as checked by JsonScanner; white space may precede it */
export function jsonTree(text: Bytes): JsonTree {
  const open: (JsonTree[] | Map<string, JsonTree>)[] = [];
  const names: (string | null)[] = []; // for each open object, the name whose value comes next
  let at = 0;
  for (;;) {
    const code = text.charCodeAt(at);
    if (isSpace(code) || code === 0x2c || code === 0x3a) {
      at++;
      continue;
    }
    let done: JsonTree;
    if (code === 0x7b || code === 0x5b) {
      open.push(code === 0x7b ? new Map() : []);
      names.push(null);
      at++;
      continue;
    } else if (code === 0x7d || code === 0x5d) {
      done = open.pop()!; // well-formed, so there is an open one
      names.pop();
      at++;
    } else {
      const end = scalarEnd(text, at);
      done = text.slice(at, end);
      at = end;
    }
    const parent = open[open.length - 1];
    if (parent === undefined) return done;
    if (Array.isArray(parent)) parent.push(done);
    else {
      const name = names[names.length - 1]!;
      if (name === null) names[names.length - 1] = decodeJsonString(done as string);
      else {
        parent.set(name, done);
        names[names.length - 1] = null;
      }
    }
  }
}

const NOT_PLAIN = /[\\\x80-\xff]/;

/** Decodes a quoted scalar. Lone surrogates and invalid UTF-8 become U+FFFD, as in Go. */
export function decodeJsonString(scalar: string): string {
  if (!NOT_PLAIN.test(scalar)) return scalar.slice(1, -1);
  const text = JSON.parse(utf8Decode(scalar as Bytes)) as string;
  return text.replace(/\p{Surrogate}/gu, "\ufffd");
}

function scalarEnd(text: Bytes, from: number): number {
  let at = from + 1;
  if (text.charCodeAt(from) === 0x22) {
    while (text.charCodeAt(at) !== 0x22) at += text.charCodeAt(at) === 0x5c ? 2 : 1;
    return at + 1;
  }
  DELIMITER.lastIndex = at;
  return DELIMITER.exec(text)?.index ?? text.length;
}

const DELIMITER = /[ \t\r\n,:\]}]/g;
