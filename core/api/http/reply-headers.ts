/** Completes the headers of a reply: CORS, the request ID, and the namespace prefix of a `Location`. */
import type { Access } from "./access.ts";
import { type ApiReply, type ApiRequest, REQUEST_ID } from "./exchange.ts";

/** Alternating lower-case names and values. A frozen list is shared by many replies, so transports can cache its encoding. */
export type HeaderList = readonly string[];

type RequestHead = Pick<ApiRequest, "method" | "path" | "header"> & { readonly base: string };

/** Characters that could end a header value and start another header. */
const INVALID_VALUE = /[^\t\x20-\x7e\x80-\xff]/;

export class ReplyHeaders {
  readonly #access: Access;
  /** Lists for frozen header objects. The v1 API has its own CORS headers. */
  readonly #cache = { v1: new WeakMap<object, HeaderList>(), other: new WeakMap<object, HeaderList>() };

  constructor(access: Access) {
    this.#access = access;
  }

  /** @throws TypeError for a header value that is not one line of text */
  of(request: RequestHead, { headers }: ApiReply): HeaderList {
    const isShared = this.#access.openToAll && request.base === "" && request.method !== "OPTIONS";
    const cache = request.path.startsWith("/v1/") ? this.#cache.v1 : this.#cache.other;
    let list = isShared ? cache.get(headers) : undefined;
    if (list === undefined) {
      list = this.#build(request, headers);
      if (isShared && Object.isFrozen(headers)) cache.set(headers, Object.freeze(list));
    }
    const id = request.header(REQUEST_ID);
    return id === undefined || INVALID_VALUE.test(id) ? list : [...list, REQUEST_ID, id];
  }

  #build(request: RequestHead, headers: ApiReply["headers"]): HeaderList {
    const list: string[] = [];
    // Caches can store v1 replies, whose CORS headers depend on the origin unless every origin is allowed.
    const variesByOrigin = !this.#access.openToAll && request.path.startsWith("/v1/");
    for (const name in headers) {
      const value = headers[name]!;
      if (INVALID_VALUE.test(value)) throw new TypeError(`invalid character in the header ${name}`);
      if (name === "location" && value.startsWith("/")) list.push(name, request.base + value);
      else if (name === "vary" && variesByOrigin) list.push(name, `${value}, origin`);
      else if (!name.startsWith("access-control-allow-")) list.push(name, value);
    }
    if (variesByOrigin && headers["vary"] === undefined) list.push("vary", "origin");
    const cors = this.#access.corsFor(request.header("origin"), request.path, request.method === "OPTIONS");
    for (const name in cors) list.push(name, cors[name]!);
    return list;
  }
}
