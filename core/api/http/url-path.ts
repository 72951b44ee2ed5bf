/** Decodes, cleans and redirects request paths like Go's `ServeMux` (https://pkg.go.dev/net/http#ServeMux). */
import { type Bytes, ascii } from "../../bytes/bytes.ts";
import type { ApiReply, ApiRequest } from "./exchange.ts";

/** @param path as sent @returns the decoded path; undefined if it has an invalid escape */
export function decodePath(path: string): Bytes | undefined {
  return path.includes("%") ? unescape(path, false) : (path as Bytes);
}

/** A quick check for clean paths, without empty segments or segments that begin with a dot. It may report a clean path as unclean. */
function looksClean(path: Bytes): boolean {
  return !path.includes("//") && !path.includes("/.");
}

/** The shortest equivalent path. A slash at the end is kept. */
export function cleanPath(path: Bytes): Bytes {
  const parts: string[] = [];
  for (const part of path.split("/")) {
    if (part === "" || part === ".") continue;
    if (part === "..") parts.pop();
    else parts.push(part);
  }
  const slash = path.endsWith("/") && parts.length > 0 ? "/" : "";
  return ("/" + parts.join("/") + slash) as Bytes;
}

const UNESCAPED = /[A-Za-z0-9\-_.~$&+,/:;=@]/;

/** Percent-encodes the bytes of a path. */
function encodePath(path: Bytes): string {
  let out = "";
  for (const char of path) {
    out += UNESCAPED.test(char) ? char : "%" + char.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0");
  }
  return out;
}

function escapeHtml(text: string): string {
  return text.replace(/[&<>"']/g, (char) => (char === '"' ? "&#34;" : char === "'" ? "&#39;" : HTML[char]!));
}

const HTML: Readonly<Record<string, string>> = { "&": "&amp;", "<": "&lt;", ">": "&gt;" };

/** Redirects a path that is not in its shortest form. @param path decoded @returns undefined if the path is fine */
export function redirectUnclean(path: Bytes, { method, query }: Pick<ApiRequest, "method" | "query">): ApiReply | undefined {
  if (looksClean(path)) return undefined;
  const clean = cleanPath(path);
  return clean === path ? undefined : redirectTo(clean, method, query);
}

/** Redirects to another path. */
export function redirectTo(path: Bytes, method: string, query: string): ApiReply {
  const location = encodePath(path) + (query === "" ? "" : "?" + query.replace(/[^\x21-\x7e]/g, hexEscape));
  const page = `<a href="${escapeHtml(location)}">Moved Permanently</a>.\n\n`;
  if (method !== "GET" && method !== "HEAD") return { status: 301, headers: { location }, body: ascii("") };
  const headers = { "content-type": "text/html; charset=utf-8", location };
  return { status: 301, headers, body: ascii(method === "GET" ? page : "") };
}

function hexEscape(char: string): string {
  return "%" + char.charCodeAt(0).toString(16).padStart(2, "0");
}

/**
 * Percent-decodes text to bytes.
 * @param plus whether `+` means a space (in forms and queries, but not in paths)
 * @returns undefined if an escape does not have two hexadecimal digits
 */
export function unescape(text: string, plus: boolean): Bytes | undefined {
  const spaced = plus && text.includes("+") ? text.replaceAll("+", " ") : text;
  let percent = spaced.indexOf("%");
  if (percent < 0) return spaced as Bytes;
  let out = "";
  let from = 0;
  for (; percent >= 0; percent = spaced.indexOf("%", from)) {
    const high = hexDigit(spaced.charCodeAt(percent + 1));
    const low = hexDigit(spaced.charCodeAt(percent + 2));
    if (high < 0 || low < 0) return undefined;
    out += spaced.slice(from, percent) + String.fromCharCode(high * 16 + low);
    from = percent + 3;
  }
  return (out + spaced.slice(from)) as Bytes;
}

/** Also handles NaN, the code past the end of a string. */
export function hexDigit(code: number): number {
  if (code >= 0x30 && code <= 0x39) return code - 0x30;
  const letter = code | 0x20;
  return letter >= 0x61 && letter <= 0x66 ? letter - 0x57 : -1;
}
