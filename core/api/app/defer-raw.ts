/**
 * Lets Hono handle a `DeferredRequest`. The method, the URL and single headers are answered from it, and `c.req.raw` builds a real
 * `Request`. An imitation would not do, because `fetch` and `new Request` reject it.
 */
import type { HonoRequest } from "hono";
import { type DeferredRequest, isDeferred } from "../http/deferred-request.ts";

const SOURCE = Symbol("source");
type Deferring = HonoRequest & { [SOURCE]: Request | DeferredRequest };

const ACCESSORS: Record<string, PropertyDescriptor & ThisType<Deferring>> = {
  raw: {
    get() {
      const source = this[SOURCE];
      return isDeferred(source) ? (this[SOURCE] = source.toRequest()) : source;
    },
    set(request: Request) {
      this[SOURCE] = request;
    },
  },
  method: {
    configurable: true,
    get() {
      return this[SOURCE].method;
    },
  },
  url: {
    configurable: true,
    get() {
      return this[SOURCE].url;
    },
  },
};

function header(this: Deferring, name?: string): unknown {
  const source = this[SOURCE];
  if (name && isDeferred(source)) {
    const wanted = name.toLowerCase();
    const values = source.fields.filter((_, at, fields) => at % 2 === 1 && fields[at - 1] === wanted);
    if (values.length <= 1) return values[0];
  }
  return Reflect.apply((Object.getPrototypeOf(this) as HonoRequest).header, this, [name]);
}

/** Must run before any handler of the user. Does nothing for an ordinary request. */
export function deferRaw(request: HonoRequest): void {
  if (isDeferred(request.raw)) Object.defineProperties(Object.assign(request, { [SOURCE]: request.raw, header }), ACCESSORS);
}

/** Returns the deferred request, unless `raw` has been accessed and may have changed. */
export function stillDeferred(request: HonoRequest): DeferredRequest | undefined {
  const source = (request as Partial<Deferring>)[SOURCE];
  return source !== undefined && isDeferred(source) ? source : undefined;
}
