/**
 * The sender of a command, stored with its revision to show who changed what. The store never interprets it, and permissions do not depend
 * on it.
 *
 * Since state-machine version 4. It is stored as delimited text, so that later releases can append fields.
 */
import { type Bytes, EMPTY } from "../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../bytes/utf8.ts";

export interface Author {
  /** Empty while authentication is off. */
  readonly user: string;
  /** ID of the scoped token, or the subject of a platform identity; empty without either. */
  readonly token: string;
  /** Address of the client, without the port. */
  readonly address: string;
  /** `X-Request-Id` as sent by the client. */
  readonly request: string;
}

/** Maximum number of characters of each field, in their order. Whatever clients send, history stays small. */
const LENGTHS_MAX = [100, 64, 45, 64] as const;
const SEPARATOR = "\0";
/** Maximum length of the text, which is UTF-8. */
export const AUTHOR_BYTES_MAX = 1_024;

/** @returns empty if nothing is known */
export function formatAuthor({ user, token, address, request }: Author): Bytes {
  const text = [user, token, address, request].map((field, at) => shortened(field, LENGTHS_MAX[at]!)).join(SEPARATOR);
  return text.length === LENGTHS_MAX.length - 1 ? EMPTY : utf8Encode(text);
}

function shortened(text: string, lengthMax: number): string {
  const cut = text.length > lengthMax ? `${text.slice(0, lengthMax - 1)}…` : text;
  return cut.includes(SEPARATOR) ? cut.replaceAll(SEPARATOR, " ") : cut;
}

/** @returns null if nothing is known: the store made the change by itself, or a release before 0.2 did */
export function parseAuthor(text: Bytes): Author | null {
  if (text === EMPTY) return null;
  const [user = "", token = "", address = "", request = ""] = utf8Decode(text).split(SEPARATOR);
  return { user, token, address, request };
}
