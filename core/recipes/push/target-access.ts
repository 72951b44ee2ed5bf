/** The credentials with which a target reaches its destination: headers, and the query of its address. They are stored with its secrets. */
import { errBadField } from "../../errors.ts";
import type { TargetSettings } from "./target-settings.ts";

export interface TargetAccess {
  /** Begins with the question mark. */
  readonly query?: string | undefined;
  readonly headers?: Readonly<Record<string, string>> | undefined;
}

const QUERY = /\?.*/s;
const HEADERS_CHARS_MAX = 8_192;
const RESERVED = /^(?:(?:webhook|quorate|content)-.*|host|connection|keep-alive|transfer-encoding|upgrade|te|trailer|expect)$/;

/** Replaces the query, if the address has one. */
export function withQuery(settings: TargetSettings, query: string | undefined): TargetSettings {
  if (query === undefined) return settings;
  return { ...settings, url: settings.url?.replace(QUERY, () => query), path: settings.path?.replace(QUERY, () => query) };
}

/** The settings as readers of the queue see them. */
export const redacted = (settings: TargetSettings): TargetSettings => withQuery(settings, "?redacted");

/**
 * Collects the credentials of a declaration.
 * @returns undefined if it has none
 * @throws QuorateError `badField`, without a header's value in its message
 */
export function declaredAccess({ url, path }: TargetSettings, given: TargetAccess["headers"] = {}): TargetAccess | undefined {
  const query = QUERY.exec(url ?? path ?? "")?.[0];
  const headers = Object.entries(given).map(([name, value]) => [name.toLowerCase(), value.trim()] as const);
  for (const [name, value] of headers) checkHeader(name, value);
  if (headers.flat().join("").length > HEADERS_CHARS_MAX) throw errHeaders(`must have at most ${HEADERS_CHARS_MAX} characters in all`);
  if (query === undefined && headers.length === 0) return undefined;
  return { query, headers: Object.fromEntries(headers.toSorted(([a], [b]) => (a < b ? -1 : 1))) };
}

/** Checks a header of a target. @param name in lower case @throws QuorateError `badField`, which never quotes the value */
export function checkHeader(name: string, value: string): void {
  if (!/^[\w!#$%&'*+.^`|~-]+$/.test(name)) throw errHeaders("a name is empty, or has a character that HTTP does not allow");
  if (RESERVED.test(name)) throw errHeaders(`${name} is reserved${name === "content-type" ? ": use contentType" : ""}`);
  if (!/^[\x20-\x7e]+$/.test(value)) throw errHeaders(`the value of ${name} must be printable ASCII, and not empty`);
}

const errHeaders = (why: string): Error => errBadField("headers", `headers: ${why}`);
