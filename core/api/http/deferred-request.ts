/** A request whose `Request` object is built on demand. On Node, its headers, stream and signal cost more than most operations do. */
import type { Bytes } from "../../bytes/bytes.ts";

/** Every member has the value that the `Request` would have, so that middleware and the store agree on what was asked. */
export interface DeferredRequest {
  readonly method: string;
  readonly url: string;
  /** Alternating lower-case names and values, including `host`. */
  readonly fields: readonly string[];
  readonly body: Bytes;
  /** Not the signal itself, which Node creates when it is first read. */
  readonly hungUp: Pick<AbortController, "signal">;
  /** Returns the same object each time. */
  toRequest(): Request;
}

/** Tells the two forms of a request apart. */
export const isDeferred = (request: Request | DeferredRequest): request is DeferredRequest => "toRequest" in request;
