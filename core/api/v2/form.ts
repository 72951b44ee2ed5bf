/**
 * Parses the fields of a v2 request like Go's `Request.ParseForm` (https://pkg.go.dev/net/http#Request.ParseForm): first a form body (PUT
 * and POST only), then the query. If a field occurs twice, the first one counts. Names and values are percent-decoded to bytes, never
 * through UTF-16.
 *
 * Most requests contain neither escapes nor `+`, and are split without decoding.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { hexDigit, unescape } from "../http/url-path.ts";
import { parseMediaType } from "./media-type.ts";

const FORM_TYPE = "application/x-www-form-urlencoded";

/** The fields that v2 supports. Others are parsed and ignored. */
export interface Fields {
  value?: Bytes;
  ttl?: Bytes;
  dir?: Bytes;
  recursive?: Bytes;
  sorted?: Bytes;
  quorum?: Bytes;
  wait?: Bytes;
  waitIndex?: Bytes;
  stream?: Bytes;
  prevValue?: Bytes;
  prevIndex?: Bytes;
  prevExist?: Bytes;
  refresh?: Bytes;
  noValueOnSuccess?: Bytes;
}

const KNOWN: ReadonlySet<string> = new Set<keyof Fields>([
  "value",
  "ttl",
  "dir",
  "recursive",
  "sorted",
  "quorum",
  "wait",
  "waitIndex",
  "stream",
  "prevValue",
  "prevIndex",
  "prevExist",
  "refresh",
  "noValueOnSuccess",
]);

export interface ParsedForm {
  readonly fields: Fields;
  /** The error that ParseForm would report, with its message; null for none. */
  readonly fault: Bytes | null;
}

/** @param contentType undefined if the header is missing */
export function parseForm(method: string, query: string, contentType: string | undefined, body: Bytes): ParsedForm {
  const fields: Fields = {};
  let fault: string | null = null;
  if (method === "PUT" || method === "POST") {
    if (contentType === FORM_TYPE) {
      if (body !== "") fault = addPairs(fields, body);
    } else if (contentType !== undefined && contentType !== "") {
      const media = parseMediaType(contentType);
      fault = media.fault;
      if (media.type === FORM_TYPE) {
        const found = addPairs(fields, body);
        fault ??= found;
      }
    }
  }
  if (query !== "") {
    const found = addPairs(fields, query);
    fault ??= found;
  }
  return { fields, fault: fault as Bytes | null };
}

/** Adds the pairs in `text`; earlier ones take precedence. @returns the first error, with Go's message */
function addPairs(fields: Fields, text: string): string | null {
  let fault: string | null = null;
  for (let at = 0; at <= text.length;) {
    const ampersand = text.indexOf("&", at);
    const end = ampersand < 0 ? text.length : ampersand;
    if (end > at) fault = addPair(fields, text.slice(at, end), fault);
    at = end + 1;
  }
  return fault;
}

function addPair(fields: Fields, pair: string, fault: string | null): string | null {
  if (pair.includes(";")) return "invalid semicolon separator in query"; // replaces an earlier error
  const equals = pair.indexOf("=");
  const rawName = equals < 0 ? pair : pair.slice(0, equals);
  const name = unescape(rawName, true);
  if (name === undefined) return fault ?? badEscape(rawName);
  const rawValue = equals < 0 ? "" : pair.slice(equals + 1);
  const value = unescape(rawValue, true);
  if (value === undefined) return fault ?? badEscape(rawValue);
  if (KNOWN.has(name)) fields[name as keyof Fields] ??= value;
  return fault;
}

/** Reports the first invalid escape: the percent sign and what follows, up to three characters. */
function badEscape(text: string): string {
  for (let at = text.indexOf("%"); at >= 0; at = text.indexOf("%", at + 3)) {
    if (hexDigit(text.charCodeAt(at + 1)) < 0 || hexDigit(text.charCodeAt(at + 2)) < 0) {
      return `invalid URL escape "${quoted(text.slice(at, at + 3))}"`;
    }
  }
  return "invalid URL escape";
}

/** Quotes a few bytes like Go's `strconv.Quote`. */
function quoted(text: string): string {
  let out = "";
  for (const char of text) {
    const code = char.charCodeAt(0);
    if (char === '"' || char === "\\") out += "\\" + char;
    else if (code < 0x20 || code > 0x7e) out += NAMED[char] ?? "\\x" + code.toString(16).padStart(2, "0");
    else out += char;
  }
  return out;
}

const NAMED: Readonly<Record<string, string>> = {
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
  "\b": "\\b",
  "\f": "\\f",
  "\v": "\\v",
  "\x07": "\\a",
};
