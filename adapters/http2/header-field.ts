/** Header fields of HTTP/2, and which of them a request may have (RFC 9113 sections 8.2 and 8.3). */

export const KIND = {
  ordinary: 0,
  /** Part of the request line, such as `:path`. */
  pseudo: 1,
  contentLength: 2,
  /** Invalid, or only allowed in HTTP/1.1. A request that has it is malformed. */
  malformed: 3,
} as const;

/** Fields are immutable, because requests of one connection share them. */
export interface Field {
  /** In lower case. */
  readonly name: string;
  readonly value: string;
  /** Determined once for each field, since the same ones come with every request. */
  readonly kind: (typeof KIND)[keyof typeof KIND];
}

/** Overhead per field (RFC 7541 section 4.1). */
export const FIELD_BYTES = 32;

const NAME = /^:?[!#$%&'*+\-.^_`|~0-9a-z]+$/;
const BROKEN_VALUE = /[\0\r\n]/;
const PSEUDO: readonly string[] = [":method", ":scheme", ":authority", ":path"];
const OF_HTTP1: readonly string[] = ["connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade"];

export function fieldOf(name: string, value: string): Field {
  return { name, value, kind: kindOf(name, value) };
}

/** Creates a field with the name of another one, whose name is known to be valid. */
export function fieldLike({ name, kind }: Field, value: string): Field {
  if (kind !== KIND.ordinary || name === "te") return fieldOf(name, value);
  return { name, value, kind: BROKEN_VALUE.test(value) ? KIND.malformed : KIND.ordinary };
}

function kindOf(name: string, value: string): Field["kind"] {
  if (!NAME.test(name) || BROKEN_VALUE.test(value) || OF_HTTP1.includes(name)) return KIND.malformed;
  if (name.startsWith(":")) return PSEUDO.includes(name) ? KIND.pseudo : KIND.malformed;
  if (name === "te" && value.toLowerCase() !== "trailers") return KIND.malformed;
  if (name === "content-length") return /^\d{1,15}$/.test(value) ? KIND.contentLength : KIND.malformed;
  return KIND.ordinary;
}

/** The headers of a request. */
export class RequestHead {
  readonly method: string;
  readonly scheme: string;
  /** With the query. */
  readonly path: string;
  /** Empty if the client sent none. Some Go clients send a URL here, which is not valid. */
  readonly authority: string;
  /** Undefined if the client has not announced it. */
  readonly contentLength: number | undefined;
  /** All fields, in the order in which they were sent. */
  readonly fields: readonly Field[];
  /** Size of all fields, including `FIELD_BYTES` for each. */
  readonly bytes: number;

  private constructor(fields: readonly Field[], [method, scheme, authority, path]: readonly string[], contentLength: number | undefined) {
    this.method = method!;
    this.scheme = scheme!;
    this.authority = authority!;
    this.path = path!;
    this.contentLength = contentLength;
    this.fields = fields;
    this.bytes = fields.reduce((sum, { name, value }) => sum + name.length + value.length + FIELD_BYTES, 0);
  }

  /** @returns undefined if the request is malformed */
  static of(fields: readonly Field[]): RequestHead | undefined {
    const line = ["", "", "", ""];
    let [seen, isLineOver] = [0, false];
    let contentLength: number | undefined;
    for (const { name, value, kind } of fields) {
      if (kind === KIND.ordinary) isLineOver = true;
      else if (kind === KIND.pseudo) {
        const index = PSEUDO.indexOf(name);
        if (isLineOver || (seen & (1 << index)) !== 0) return undefined;
        seen |= 1 << index;
        line[index] = value;
      } else if (kind === KIND.malformed || (contentLength !== undefined && contentLength !== Number(value))) return undefined;
      else {
        isLineOver = true;
        contentLength = Number(value);
      }
    }
    const [method, scheme, , path] = line;
    // Only CONNECT has neither scheme nor path. The routes reject it.
    if (method === "" || ((scheme === "" || path === "") && method !== "CONNECT")) return undefined;
    return new RequestHead(fields, line, contentLength);
  }

  /** The value of the first field with this name. @param name in lower case */
  get(name: string): string | undefined {
    for (const field of this.fields) if (field.name === name) return field.value;
    return undefined;
  }
}
