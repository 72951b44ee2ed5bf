/** The credentials of a v1 request: from the `Authorization` header, or from `?token=` where only a link can be used. */
import { utf8Decode } from "../../../bytes/utf8.ts";
import type { ApiRequest } from "../../http/exchange.ts";
import type { Credentials, RequestSource } from "../../../access/credentials.ts";
import { hasLeft } from "../../../access/requester.ts";
import { decodeBytes } from "./percent.ts";

/** The query without the token, which may have changed by the time a request is repeated. */
export function queryWithoutToken(query: string): string {
  if (!query.includes("token=")) return query;
  return query
    .split("&")
    .filter((part) => !part.startsWith("token="))
    .join("&");
}

/** A class, because V8 creates a hidden class for each object literal with a getter, which retains the request until a full GC. */
export class RequestCredentials implements Credentials {
  readonly #request: ApiRequest;
  readonly #authorization: string | undefined;

  /** @throws QuorateError badField */
  constructor(request: ApiRequest) {
    const parts = request.query.includes("token=") ? request.query.split("&") : [];
    const given = parts.find((part) => part.startsWith("token="))?.slice("token=".length);
    const header = given === undefined ? request.header("authorization") : utf8Decode(decodeBytes(given, "token"));
    this.#request = request;
    this.#authorization = header?.replace(/^bearer +/i, "");
  }

  header(name: string): string | undefined {
    return name === "authorization" ? this.#authorization : this.#request.header(name);
  }

  get original(): Credentials {
    return this.#request;
  }

  get isBearer(): boolean {
    return true;
  }

  get certificateName(): string | undefined {
    return this.#request.certificateName;
  }

  get source(): RequestSource | undefined {
    return this.#request.source;
  }

  isGone(): boolean {
    return this.#request.isGone?.() === true;
  }

  hasLeft(): boolean {
    return hasLeft(this.#request);
  }

  get act(): NonNullable<Credentials["act"]> {
    const { method, path, query } = this.#request;
    const rest = queryWithoutToken(query);
    return { method: method === "HEAD" ? "GET" : method, path: rest === "" ? path : `${path}?${rest}` };
  }
}
