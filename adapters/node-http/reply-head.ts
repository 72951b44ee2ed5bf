/** Encodes the head of a reply. */
import { STATUS_CODES } from "node:http";
import type { HeaderList } from "../../core/api/http/reply-headers.ts";
import { FAILOVER } from "../../core/api/v1/framework/reply.ts";

/** On these paths, HTTP/1 header names are capitalised as in etcd, because scripts search replies for `X-Etcd-Index` as plain text. */
const ETCD_PATH = /^\/(?:v2|v3|v3beta|version|health|metrics)(?:\/|$)/;
/** Bounded, because header names come from code. */
const capitalisedNames = new Map<string, string>();
/** Encodings of frozen header lists. */
const cachedLines = { etcd: new WeakMap<HeaderList, string>(), other: new WeakMap<HeaderList, string>() };

function capitalise(name: string): string {
  let found = capitalisedNames.get(name);
  if (found === undefined) capitalisedNames.set(name, (found = name.replace(/(^|-)[a-z]/g, (first) => first.toUpperCase())));
  return found;
}

/** Copies headers, with their names in the letter case that HTTP/1 uses for a path. */
export function casedHeaders(headers: HeaderList, path: string): string[] {
  return ETCD_PATH.test(path) ? headers.map((text, at) => (at % 2 === 0 ? capitalise(text) : text)) : [...headers];
}

/** The HTTP/1 status line and header lines, without the framing headers and the empty line. */
export function encodeHead(status: number, headers: HeaderList, path: string): string {
  const isEtcd = ETCD_PATH.test(path);
  const cache = isEtcd ? cachedLines.etcd : cachedLines.other;
  let lines = cache.get(headers);
  if (lines === undefined) {
    lines = "";
    for (let at = 0; at < headers.length; at += 2) lines += `${isEtcd ? capitalise(headers[at]!) : headers[at]}: ${headers[at + 1]}\r\n`;
    if (Object.isFrozen(headers)) cache.set(headers, lines);
  }
  return `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? "Unknown"}\r\n${lines}Date: ${httpDate()}\r\n`;
}

/** Whether a reply says that this member cannot serve. A TCP load balancer can choose another member only for a new connection. */
export function sendsClientElsewhere(status: number, headers: HeaderList): boolean {
  return status === 503 && headers.includes(FAILOVER);
}

let dateAtMs = 0;
let date = "";

/** The value of `Date`: the same string for all replies of a second. */
export function httpDate(): string {
  const now = Date.now();
  if (now - dateAtMs >= 1_000 || now < dateAtMs) {
    dateAtMs = now - (now % 1_000);
    date = new Date(now).toUTCString();
  }
  return date;
}
