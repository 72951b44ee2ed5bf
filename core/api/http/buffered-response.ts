/**
 * A `Response` with a complete body, which fills its headers and creates its stream only if middleware asks for them. It is only for the
 * server's own listeners: other hosts may read a response's internal state, and would find it empty.
 */
import { type Bytes, EMPTY, toUint8Array } from "../../bytes/bytes.ts";
import type { HeaderList } from "./reply-headers.ts";

export class BufferedResponse extends Response {
  readonly #bytes: Bytes;
  #list: HeaderList | undefined;
  /** Holds the body once that has been accessed. */
  #holder: Response | undefined;

  constructor(bytes: Bytes, status: number, headers: HeaderList) {
    super(null, { status });
    this.#bytes = bytes;
    this.#list = headers;
  }

  /** False once the program has replaced the global `Response`, as `@hono/node-server` does. Its class does not work with this one. */
  static get isUsable(): boolean {
    return Object.getPrototypeOf(Response.prototype) === Object.prototype && Object.getPrototypeOf(BufferedResponse) === Response;
  }

  /** The headers, unless they have been accessed and may have changed. */
  get untouchedHeaders(): HeaderList | undefined {
    return this.#list;
  }

  /** The body, unless it has been accessed. */
  get untouchedBody(): Bytes | undefined {
    return this.#holder === undefined ? this.#bytes : undefined;
  }

  override get headers(): Headers {
    const headers = super.headers;
    const list = this.#list ?? [];
    this.#list = undefined;
    for (let at = 0; at < list.length; at += 2) headers.set(list[at]!, list[at + 1]!);
    return headers;
  }

  override get body(): Response["body"] {
    return this.#withBody().body;
  }

  override get bodyUsed(): boolean {
    return this.#holder?.bodyUsed === true;
  }

  override clone(): Response {
    return new Response(this.#withBody().clone().body, { status: this.status, headers: this.headers });
  }

  #withBody(): Response {
    return (this.#holder ??= new Response(this.#bytes === EMPTY ? null : toUint8Array(this.#bytes)));
  }

  static {
    for (const reader of ["arrayBuffer", "blob", "bytes", "formData", "json", "text"] as const) {
      async function value(this: Response): Promise<unknown> {
        // With the current headers, because `blob` and `formData` depend on the content type.
        return new Response(this.body, { headers: this.headers })[reader]();
      }
      Object.defineProperty(this.prototype, reader, { value, writable: true, configurable: true });
    }
  }
}
