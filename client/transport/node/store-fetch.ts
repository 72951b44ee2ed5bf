/**
 * The default `fetch` of a client. Where it can, it uses `node:http`, and does the little else of `fetch` that calls to the store need.
 * It avoids `Response` and `Headers`, whose first use makes Node load all of `fetch`.
 */
import type { StoreFetch } from "../requests.ts";
import type { StoreResponse } from "../process-batches.ts";
import { followRedirect, isRedirect } from "../redirects.ts";
import { type Encoding, encodingsOf } from "./decompression.ts";
import { type Received, exchange } from "./exchange.ts";
import { builtIn } from "./modules.ts";
import { mayBypassFetch } from "./untouched-fetch.ts";

/** What `fetch` would add for `cache: "no-store"`. Caches, firewalls and compressing proxies in front of the store depend on them. */
const DEFAULT_HEADERS = {
  accept: "*/*",
  "accept-encoding": "gzip",
  "cache-control": "no-cache",
  pragma: "no-cache",
  "user-agent": "node",
};

const decoder = /* @__PURE__ */ new TextDecoder();

/** Takes headers as a plain object, and a body as text or bytes. */
export const storeFetch: StoreFetch = (url, init) => (mayBypassFetch() ? nodeFetch(new URL(url), init) : fetch(url, init));

async function nodeFetch(url: URL, init: RequestInit): Promise<StoreResponse> {
  const { method = "GET", signal } = init;
  const headers: Record<string, string> = { ...DEFAULT_HEADERS };
  // A token from a file often ends with a line break.
  for (const [name, value] of Object.entries(init.headers ?? {})) headers[name.toLowerCase()] = String(value).trim();
  const body = typeof init.body === "string" ? builtIn("buffer").Buffer.from(init.body) : (init.body as Uint8Array | undefined);
  const received = await exchange(url, { method, headers, body, signal });
  const { statusCode, headers: fields } = received.message;
  if (!isRedirect(statusCode) || fields["location"] === undefined) return new NodeResponse(received);
  received.body.close();
  return followRedirect(url, new URL(fields["location"], url), statusCode, { ...init, headers });
}

class NodeResponse implements StoreResponse {
  readonly status: number;
  readonly ok: boolean;
  readonly headers: StoreResponse["headers"];
  readonly #received: Received["body"];
  readonly #encodings: readonly Encoding[];
  #body: ReadableStream<Uint8Array<ArrayBuffer>> | undefined;

  constructor({ message: { statusCode: status, headers }, body }: Received) {
    this.status = status;
    this.ok = status < 300;
    this.headers = { get: (name) => headers[name.toLowerCase()] ?? null, has: (name) => name.toLowerCase() in headers };
    this.#received = body;
    this.#encodings = encodingsOf(headers["content-encoding"]);
  }

  get body(): ReadableStream<Uint8Array<ArrayBuffer>> {
    return (this.#body ??= this.#received.stream(this.#encodings));
  }

  async text(): Promise<string> {
    return decoder.decode(await this.#received.bytes(this.#encodings));
  }
}
