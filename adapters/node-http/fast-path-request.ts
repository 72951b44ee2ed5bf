/**
 * Parses common HTTP/1.1 requests. Everything that Node's parser might read differently is left to it: other methods, unusual headers
 * and values, and invalid requests.
 */
import type { RequestHead } from "./http1-exchange.ts";
import { HEADER_LINES_MAX } from "./limits.ts";

export interface FastPathHead extends RequestHead {
  /** Size of the body in bytes. */
  readonly length: number;
}

const LINE = /(GET|PUT|POST|DELETE) (\/[!-~]*) HTTP\/1\.1\r\n/y;
const FIELD = /([!#$%&'*+\-.^_`|~0-9A-Za-z]+):([\t -~]*)\r\n/y;
const LENGTH = /^\d{1,9}$/;

/** Headers that change how the connection or the body is read. */
const UNUSUAL = new Set(["transfer-encoding", "upgrade", "expect", "trailer", "http2-settings"]);

/**
 * Reads the request that begins at `from`.
 * @param to where its headers end: at the line break before the empty line
 * @returns undefined if it does not qualify for the fast path
 */
export function parseHead(text: string, from: number, to: number): FastPathHead | undefined {
  LINE.lastIndex = from;
  const line = LINE.exec(text);
  if (line === null) return undefined;
  const fields: string[] = [];
  let [length, hosts, lengths] = [0, 0, 0];
  for (let at = LINE.lastIndex; at < to + 2; at = FIELD.lastIndex) {
    FIELD.lastIndex = at;
    const field = FIELD.exec(text);
    if (field === null) return undefined;
    const name = field[1]!.toLowerCase();
    const value = field[2]!.trim();
    if (UNUSUAL.has(name) || (name === "connection" && value.toLowerCase() !== "keep-alive")) return undefined;
    if (name === "host") hosts++;
    if (name === "content-length") {
      if (!LENGTH.test(value)) return undefined;
      length = Number(value);
      lengths++;
    }
    fields.push(name, value);
  }
  if (hosts !== 1 || lengths > 1 || fields.length > 2 * HEADER_LINES_MAX) return undefined;
  return { method: line[1]!, target: line[2]!, fields, length };
}

/**
 * Converts a head with bare LF endings to CRLF, since Go's servers accept such handwritten requests (RFC 9112 section 2.2). Mixed endings
 * are left for Node to reject: a proxy may have treated the LF as part of a value, which would allow request smuggling.
 * @returns undefined if the head is incomplete or has mixed endings
 */
export function withCrlf(text: string): string | undefined {
  const end = text.indexOf("\n\n");
  const head = text.slice(0, Math.max(0, end));
  if (end < 0 || head.includes("\r")) return undefined;
  return `${head.replaceAll("\n", "\r\n")}\r\n\r\n${text.slice(end + 2)}`;
}
